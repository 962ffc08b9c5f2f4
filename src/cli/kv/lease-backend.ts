import type { ClusterClient } from '../../client/cluster-client.ts';
import { type ByteString, toBuffer } from '../../common/codec/byte-string.ts';
import { keepLeasesAlive } from '../../gateway/kv/keep-alive.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { ClientSession, ItemBody } from '../../sdk/client/transport.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { type Gateway, unlessRejected } from '../support/gateway.ts';
import { runQuery } from '../support/run-query.ts';
import { withQuery } from '../support/url-path.ts';
import { type Backends, createGrpcSession } from '../support/with-backend.ts';

/** A lease as `--json` prints it. */
export type Lease = {
  readonly id: number;
  readonly ttl_ms: number;
  readonly remaining_ms: number | null;
  readonly private: boolean;
};
type Attached = { readonly keys: string[]; readonly locks: string[] };
/** `ttlMs` is 0 if the lease has ended. */
export type Renewal = { readonly lease: number; readonly ttlMs: number };

export type LeaseBackend = {
  readonly session: ClientSession;
  /** Returns undefined if the lease has ended. */
  get(id: number): Promise<(Lease & Attached) | undefined>;
  /** Yields the active leases, ordered by ID. */
  list(): AsyncIterable<Lease>;
  renew(ids: readonly number[]): Promise<readonly Renewal[]>;
};

const limit = 1000;

export const leaseBackends: Backends<LeaseBackend> = {
  grpc: client => ({
    session: createGrpcSession(client),
    async get(lease) {
      const { found } = await runQuery(client, 'leases.get', { lease });
      return found && { ...fromQuery(found), ...(await queryAttached(client, lease)) };
    },
    async *list() {
      for (let start: number | undefined = 1; start !== undefined; ) {
        const page: QueryResult<'leases.list'> = await runQuery(client, 'leases.list', {
          start,
          limit,
        });
        yield* page.leases.map(fromQuery);
        start = page.next;
      }
    },
    renew: async ids => (await keepLeasesAlive(client, ids, commandTimeoutMs)).answer.leases,
  }),
  gateway: gateway => ({
    session: gateway.session,
    get: id => unlessRejected('leaseNotFound', fetchLease(gateway, id)),
    async *list() {
      const leases = gateway.readPages<LeaseBody>('/v1/leases', 'leases', { limit });
      for await (const lease of leases) yield fromBody(lease);
    },
    async renew(ids) {
      const body = JSON.stringify({ leases: ids });
      const { leases } = await gateway.write<{ readonly leases: readonly LeaseBody[] }>(
        { method: 'POST', path: '/v1/leases/keepalive', body, expects: 'leases' },
        { isRepeatable: true },
      );
      return leases.map(({ lease, ttl_ms: ttlMs }) => ({ lease, ttlMs }));
    },
  }),
};

const fromQuery = (info: NonNullable<QueryResult<'leases.get'>['found']>): Lease => ({
  id: info.lease,
  ttl_ms: info.ttlMs,
  remaining_ms: info.remainingMs ?? null,
  private: info.isPrivate,
});

async function queryAttached(client: ClusterClient, lease: number): Promise<Attached> {
  const attached: Attached = { keys: [], locks: [] };
  for (let start: ByteString | undefined = '' as ByteString; start !== undefined; ) {
    const page: QueryResult<'keys.attached'> = await runQuery(client, 'keys.attached', {
      lease,
      start,
      limit,
    });
    attached.keys.push(...page.keys.map(key => toBuffer(key).toString()));
    attached.locks.push(...page.locks);
    start = page.next;
  }
  return attached;
}

type LeaseBody = Omit<Lease, 'id'> & { readonly lease: number };
type LeasePage = LeaseBody & {
  readonly keys: readonly Pick<ItemBody, 'key' | 'key_base64'>[];
  readonly locks: readonly string[];
  readonly cursor: string | null;
};

const fromBody = (body: LeaseBody): Lease => ({
  id: body.lease,
  ttl_ms: body.ttl_ms,
  remaining_ms: body.remaining_ms,
  private: body.private,
});

async function fetchLease(gateway: Gateway, id: number): Promise<Lease & Attached> {
  const attached: Attached = { keys: [], locks: [] };
  for (let cursor: string | undefined; ; ) {
    const path = withQuery(`/v1/leases/${id}`, { cursor, limit });
    const page: LeasePage = await gateway.read(path, 'locks');
    for (const { key, key_base64: base64 = '' } of page.keys)
      attached.keys.push(key ?? Buffer.from(base64, 'base64').toString());
    attached.locks.push(...page.locks);
    if (page.cursor === null) return { ...fromBody(page), ...attached };
    cursor = page.cursor;
  }
}
