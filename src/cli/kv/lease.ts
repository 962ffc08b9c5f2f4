import type { ResponseBody } from '../../api/calls/route-request.ts';
import { unlessRejected } from '../../api/core/problem.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { onAbort } from '../../common/platform/abort.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { msPerSecond } from '../../common/units.ts';
import { LeaseKeeper } from '../../sdk/client/leases/lease-keeper.ts';
import type { ClientSession } from '../../sdk/client/transport/transport.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { printResult } from '../support/print.ts';
import { quoteBytes } from './escaped-bytes.ts';
import { toTextItem } from './read-keys.ts';
import { getSession } from './session.ts';
import { withKeys, writeKeys } from './with-keys.ts';

const limit = 1000;

/** A lease as `--json` prints it. */
type Lease = ReturnType<typeof toLease>;
type Renewal = ResponseBody<'POST /v1/leases/keepalive'>['leases'][number];

const toLease = (body: ResponseBody<'GET /v1/leases'>['leases'][number]) => ({
  id: body.lease,
  ttl_ms: body.ttl_ms,
  remaining_ms: body.remaining_ms,
  private: body.private,
});

/** A longer lease is renewed as if it had this TTL, because a timer cannot wait for a year. */
const keptTtlMaxMs = 86_400_000;

/** `gossip-raft lease grant SECONDS`: grants a lease and prints its ID. */
export const grantLease = (seconds: number, options: ClientOptions): Promise<void> =>
  withKeys(options, async api => {
    const ttlMs = msPerSecond * seconds;
    const { lease: id } = await writeKeys<{ readonly lease: number }>(api, { op: 'grant', ttlMs });
    printResult(options, { id, ttl_ms: ttlMs }, String(id));
  });

/** `gossip-raft lease revoke ID...`: revokes the leases and prints how many were still active. */
export const revokeLeases = (leases: readonly number[], options: ClientOptions): Promise<void> =>
  withKeys(options, async api => {
    const { ended } = await writeKeys<{ readonly ended: number }>(api, { op: 'revoke', leases });
    printResult(options, { revoked: ended }, String(ended));
  });

/** `gossip-raft lease show ID`: prints the remaining time and the attached keys and locks. */
export const showLease = (id: number, options: ClientOptions): Promise<void> =>
  withKeys(options, async api => {
    const lease = await unlessRejected('leaseNotFound', fetchLease(api, id));
    if (lease === undefined) throw leaseEndedError(id);
    printResult(options, lease, [
      formatLease(lease),
      ...lease.keys.map(key => `key ${quoteBytes(key)}`),
      ...lease.locks.map(lock => `lock ${quoteToken(lock)}`),
    ]);
  });

async function fetchLease(api: Api, id: number) {
  const [keys, locks]: [string[], string[]] = [[], []];
  const call = { params: { id }, query: { limit }, expects: 'locks' } as const;
  let lease: Lease | undefined;
  for await (const page of api.readPages('GET /v1/leases/{id}', call)) {
    lease = toLease(page);
    keys.push(...page.keys.map(item => toTextItem(item).key));
    locks.push(...page.locks);
  }
  return lease && { ...lease, keys, locks };
}

/** `gossip-raft lease list`: prints the active leases, ordered by ID. */
export const listLeases = (options: ClientOptions): Promise<void> =>
  withKeys(options, async api => {
    for await (const { leases } of api.readPages('GET /v1/leases', {
      query: { limit },
      expects: 'leases',
    }))
      for (const lease of leases.map(toLease)) printResult(options, lease, formatLease(lease));
  });

/**
 * `gossip-raft lease keep-alive ID...`: renews the leases until interrupted or until one of them
 * ends. With `--once`, renews them a single time.
 */
export const renewLeases = (
  ids: readonly number[],
  options: ClientOptions & { readonly once?: boolean },
): Promise<void> =>
  withKeys(options, async api => {
    const sentAtMs = performance.now();
    const { leases: renewals } = await api.call(
      'POST /v1/leases/keepalive',
      { body: { leases: ids }, expects: 'leases' },
      { isRepeatable: true },
    );
    for (const { lease, ttl_ms: ttlMs } of renewals) {
      if (ttlMs === 0) throw leaseEndedError(lease);
      printResult(
        options,
        { id: lease, ttl_ms: ttlMs },
        `lease ${lease} renewed for ${formatSeconds(ttlMs)}`,
      );
    }
    if (options.once !== true) await renewUntilStopped(getSession(api.target), renewals, sentAtMs);
  });

/** The leases outlive the command: they are not revoked, but expire unless another client renews. */
function renewUntilStopped(
  session: ClientSession,
  renewals: readonly Renewal[],
  sentAtMs: number,
): Promise<void> {
  const keepers = renewals.map(
    ({ lease: id, ttl_ms: ttlMs }) =>
      new LeaseKeeper(session, {
        id,
        ttlMs: Math.min(ttlMs, keptTtlMaxMs),
        sentAtMs,
        description: `lease ${id}`,
      }),
  );
  return new Promise<void>((resolve, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => resolve());
    for (const keeper of keepers) {
      const reportLoss = (): void => reject(leaseEndedError(keeper.id));
      onAbort(keeper.signal, reportLoss);
      keeper.guard({}).catch(reportLoss);
    }
  }).finally(() => {
    for (const keeper of keepers) keeper.abandon();
  });
}

const leaseEndedError = (lease: number): StartupError =>
  new StartupError(`lease ${lease} has expired, was revoked or never existed`);

const formatSeconds = (ms: number): string => `${ms / msPerSecond} s`;

function formatLease({ id, ttl_ms: ttlMs, remaining_ms: remainingMs, ...lease }: Lease): string {
  const remainingSuffix = remainingMs === null ? '' : `, ${formatSeconds(remainingMs)} left`;
  const privateSuffix = lease.private ? ', private to one key or lock' : '';
  return `lease ${id} of ${formatSeconds(ttlMs)}${remainingSuffix}${privateSuffix}`;
}
