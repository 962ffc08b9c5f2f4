import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Read } from '../../client/read/query.ts';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { toBuffer } from '../../common/codec/byte-string.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { keepLeasesAlive } from '../../gateway/kv/keep-alive.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import type { ClientOptions } from '../support/access.ts';
import { printResult } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';
import { keepAlive } from './keep-alive.ts';

const msPerSecond = 1000;
const pageLimit = 1000;
/**
 * Read options that send a query to the leader, the only server that knows when each lease expires.
 */
const leaseReadOptions = { consistency: 'lease' } as const;

/** `gossip-raft lease grant SECONDS`: grants a lease and prints its ID. */
export const grantLease = (seconds: number, options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const ttlMs = msPerSecond * seconds;
    const { lease } = await runOperation(client, { op: 'leases.grant', ttlMs });
    printResult(options, { id: lease, ttl_ms: ttlMs }, String(lease));
  });

/** `gossip-raft lease revoke ID...`: revokes the leases and prints how many were still active. */
export const revokeLeases = (leases: readonly number[], options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const { ended } = await runOperation(client, { op: 'leases.revoke', leases });
    printResult(options, { revoked: ended }, String(ended));
  });

/** `gossip-raft lease show ID`: prints the remaining time and the attached keys and locks. */
export const showLease = (lease: number, options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const { answer } = await client.query(
      'leases.get',
      { lease },
      leaseReadOptions,
      commandTimeoutMs,
    );
    if (answer.found === undefined) throw leaseEndedError(lease);
    const { keys, locks } = await listAttached(client, lease);
    printResult(options, { ...toLeaseBody(answer.found), keys, locks }, [
      formatLease(answer.found),
      ...keys.map(key => `key ${quoteToken(key)}`),
      ...locks.map(lock => `lock ${quoteToken(lock)}`),
    ]);
  });

async function listAttached(client: ClusterClient, lease: number) {
  const attached = { keys: [] as string[], locks: [] as string[] };
  for (let start: ByteString | undefined = '' as ByteString; start !== undefined; ) {
    const query: QueryFields<'keys.attached'> = { lease, start, limit: pageLimit };
    const page: Read<'keys.attached'> = await client.query(
      'keys.attached',
      query,
      leaseReadOptions,
      commandTimeoutMs,
    );
    attached.keys.push(...page.answer.keys.map(key => toBuffer(key).toString()));
    attached.locks.push(...page.answer.locks);
    start = page.answer.next;
  }
  return attached;
}

/** `gossip-raft lease list`: prints the active leases, ordered by ID. */
export const listLeases = (options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    for (let start: number | undefined = 1; start !== undefined; ) {
      const query: QueryFields<'leases.list'> = { start, limit: pageLimit };
      const page: Read<'leases.list'> = await client.query(
        'leases.list',
        query,
        leaseReadOptions,
        commandTimeoutMs,
      );
      for (const lease of page.answer.leases)
        printResult(options, toLeaseBody(lease), formatLease(lease));
      start = page.answer.next;
    }
  });

/**
 * `gossip-raft lease keep-alive ID...`: renews the leases until interrupted or until one of them
 * ends. With `--once`, renews them a single time.
 */
export const renewLeases = (
  leases: readonly number[],
  options: ClientOptions & { readonly once?: boolean },
): Promise<void> =>
  withClient(options, async client => {
    const { answer } = await keepLeasesAlive(client, leases, commandTimeoutMs);
    for (const { lease, ttlMs } of answer.leases) {
      if (ttlMs === 0) throw leaseEndedError(lease);
      printResult(
        options,
        { id: lease, ttl_ms: ttlMs },
        `lease ${lease} renewed for ${formatSeconds(ttlMs)}`,
      );
    }
    if (options.once !== true) await renewUntilStopped(client, answer.leases);
  });

function renewUntilStopped(
  client: ClusterClient,
  leases: readonly { readonly lease: number; readonly ttlMs: number }[],
): Promise<void> {
  return new Promise((resolve, reject) => {
    const stopCallbacks = leases.map(entry =>
      keepAlive(client, entry, () => stopRenewing(entry.lease)),
    );
    const stopRenewing = (lostLeaseId?: number): void => {
      for (const stop of stopCallbacks) stop();
      if (lostLeaseId === undefined) resolve();
      else reject(leaseEndedError(lostLeaseId));
    };
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stopRenewing());
  });
}

const leaseEndedError = (lease: number): StartupError =>
  new StartupError(`lease ${lease} has expired, was revoked or never existed`);

const formatSeconds = (ms: number): string => `${ms / msPerSecond} s`;

type LeaseInfo = {
  readonly lease: number;
  readonly ttlMs: number;
  readonly remainingMs?: number | undefined;
  readonly isPrivate: boolean;
};

const toLeaseBody = ({ lease, ttlMs, remainingMs, isPrivate }: LeaseInfo) => ({
  id: lease,
  ttl_ms: ttlMs,
  remaining_ms: remainingMs ?? null,
  private: isPrivate,
});

const formatLease = ({ lease, ttlMs, remainingMs, isPrivate }: LeaseInfo): string => {
  const remainingSuffix = remainingMs === undefined ? '' : `, ${formatSeconds(remainingMs)} left`;
  const privateSuffix = isPrivate ? ', private to one key or lock' : '';
  return `lease ${lease} of ${formatSeconds(ttlMs)}${remainingSuffix}${privateSuffix}`;
};
