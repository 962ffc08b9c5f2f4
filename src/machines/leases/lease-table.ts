import { count } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { Draft, Slot } from '../contract/draft.ts';
import { Aborted } from '../contract/draft.ts';
import { type AliasTable, emptyAliasTable, findAlias, isChosenId } from './aliases.ts';

/**
 * A lease that its holder keeps alive. Attached keys and locks are deleted when it ends.
 *
 * The leader tracks its exact deadline, and restarts the TTL whenever this object is replaced. The
 * replicated state holds only an upper bound, from which the next leader continues. So a lease may
 * end late but never early, and most keep-alives need no log entry.
 */
export type Lease = {
  readonly ttlMs: number;
  /** A private lease belongs to one key or lock and ends with it. No other key can attach to it. */
  readonly isPrivate: boolean;
  /** Number of renewals in the log. An `expire` operation with an outdated count is ignored. */
  readonly renewals: number;
};

export type LeasesState = {
  /** Live leases, keyed by `leaseKey`. */
  readonly granted: PersistentMap<Lease>;
  /**
   * The deadline of each lease on the replicated clock, keyed by `leaseKey`. No holder relies on
   * the lease after that time.
   */
  readonly deadlines: PersistentMap<{ readonly atMs: number }>;
  /**
   * Time of the first `checkpoint` operation on the replicated clock. No deadlines are stored
   * before it, so that the state matches that of older servers, which do not support checkpoints.
   */
  readonly firstCheckpointMs: number | undefined;
  /** The lease IDs that etcd clients have chosen. */
  readonly aliases: AliasTable;
};

/**
 * Extra time that a checkpoint adds to a lease's replicated deadline, so that keep-alives within
 * that time need no log entry. It affects the replicated state and must be the same on all servers.
 */
export const keepAliveMarginMs = 120_000;

export const leasesSlot: Slot<LeasesState, 'leases'> = {
  name: 'leases',
  create: () => ({
    granted: PersistentMap.empty(),
    deadlines: PersistentMap.empty(),
    firstCheckpointMs: undefined,
    aliases: emptyAliasTable,
  }),
};

export const ttlMaxMs = 100 * 365 * 24 * 60 * 60 * 1000;
export const ttlCodec = count({ min: 1, max: ttlMaxMs });
/** A remaining TTL. 0 means that the lease has expired. */
export const remainingTtlCodec = count({ max: ttlMaxMs });

/** Encodes a lease ID as a string that sorts in numeric order. */
export const leaseKey = (lease: number): string => lease.toString(16).padStart(14, '0');
export const parseLeaseKey = (key: string): number => Number.parseInt(key, 16);

export const getLease = (draft: Draft, lease: number): Lease | undefined =>
  draft.get(leasesSlot).granted.get(leaseKey(lease));

/**
 * Returns a lease's deadline on the replicated clock; undefined until the leader has committed its
 * first `checkpoint` operation.
 */
export function readDeadlineMs(state: LeasesState, lease: number): number | undefined {
  const { granted: liveLeases, deadlines, firstCheckpointMs } = state;
  if (firstCheckpointMs === undefined) return undefined;
  const key = leaseKey(lease);
  return deadlines.get(key)?.atMs ?? firstCheckpointMs + (liveLeases.get(key)?.ttlMs ?? 0);
}

/**
 * Applies a checkpoint: extends the replicated deadlines of the `keptAliveLeaseIds` leases. The
 * first checkpoint also turns on the storing of deadlines.
 */
export function checkpointLeases(draft: Draft, keptAliveLeaseIds: readonly number[]): void {
  const state = draft.get(leasesSlot);
  const { granted: liveLeases, firstCheckpointMs = draft.at.nowMs, aliases } = state;
  let { deadlines } = state;
  for (const key of keptAliveLeaseIds.map(leaseKey)) {
    const existingLease = liveLeases.get(key);
    if (existingLease === undefined) continue;
    deadlines = deadlines.with(key, {
      atMs: draft.at.nowMs + existingLease.ttlMs + keepAliveMarginMs,
    });
  }
  draft.set(leasesSlot, { granted: liveLeases, deadlines, firstCheckpointMs, aliases });
}

function saveLease(draft: Draft, lease: number, value: Lease, deadlineMinMs = 0): void {
  const { granted: liveLeases, deadlines, firstCheckpointMs, aliases } = draft.get(leasesSlot);
  const key = leaseKey(lease);
  const deadlineMs = Math.max(deadlineMinMs, draft.at.nowMs + value.ttlMs);
  draft.set(leasesSlot, {
    granted: liveLeases.with(key, value),
    deadlines:
      firstCheckpointMs === undefined ? deadlines : deadlines.with(key, { atMs: deadlineMs }),
    firstCheckpointMs,
    aliases,
  });
}

function removeLeases(draft: Draft, sortedKeys: readonly string[]): void {
  const { granted: liveLeases, deadlines, firstCheckpointMs, aliases } = draft.get(leasesSlot);
  draft.set(leasesSlot, {
    granted: liveLeases.withoutAll(sortedKeys),
    deadlines: deadlines.withoutAll(sortedKeys),
    firstCheckpointMs,
    aliases,
  });
}

/** Grants a lease and returns its ID, which is greater than all earlier IDs with the same `base`. */
export function grantLease(
  draft: Draft,
  { ttlMs, isPrivate }: { readonly ttlMs: number; readonly isPrivate: boolean },
  base = 0,
): number {
  let lease = base + draft.nextToken();
  // An etcd client would otherwise see two leases with one ID.
  while (isChosenId(draft.get(leasesSlot).aliases, lease)) lease = base + draft.nextToken();
  saveLease(draft, lease, { ttlMs, isPrivate, renewals: 0 });
  return lease;
}

/** Restarts a lease's TTL, optionally with a new duration. Aborts if the lease does not exist. */
export function renewLease(draft: Draft, lease: number, ttlMs?: number): void {
  const existingLease = getLease(draft, lease);
  if (existingLease === undefined) throw new Aborted('leaseNotFound');
  const renewedLease = {
    ...existingLease,
    ttlMs: ttlMs ?? existingLease.ttlMs,
    renewals: existingLease.renewals + 1,
  };
  // While this entry was in flight, the leader may have confirmed a keep-alive that relies on the
  // previous deadline. Only a shorter TTL overrides it.
  const previousDeadlineMs = readDeadlineMs(draft.get(leasesSlot), lease);
  saveLease(
    draft,
    lease,
    renewedLease,
    renewedLease.ttlMs < existingLease.ttlMs ? 0 : previousDeadlineMs,
  );
}

/** Returns a lease that a client wants to attach to. Aborts if it is missing or private. */
export function requireSharedLease(draft: Draft, lease: number): Lease {
  const existingLease = getLease(draft, lease);
  if (existingLease === undefined) throw new Aborted('leaseNotFound');
  draft.require(!existingLease.isPrivate, 'leaseIsPrivate');
  return existingLease;
}

/** Ends the leases and deletes everything attached to them. Returns how many existed. */
export function endLeases(draft: Draft, leases: readonly number[]): number {
  const { granted: liveLeases, aliases } = draft.get(leasesSlot);
  const leasesToEnd = [...new Set(leases)]
    .filter(lease => liveLeases.has(leaseKey(lease)))
    .sort((a, b) => a - b);
  if (leasesToEnd.length === 0) return 0;
  // Remove all the leases before running any hook. Otherwise a freed lock could pass to a waiter
  // whose own lease ends in this same operation.
  removeLeases(draft, leasesToEnd.map(leaseKey));
  // Whether an alias is retained depends on the deletions of the leases before it (see `endAlias`).
  const hasAlias = leasesToEnd.some(lease => findAlias(aliases, lease) !== undefined);
  const batches = hasAlias ? leasesToEnd.map(lease => [lease]) : [leasesToEnd];
  for (const batch of batches) draft.notifyLeasesEnded(batch);
  return leasesToEnd.length;
}

/**
 * Removes those of `leases` that were created for a single key, after that key was detached. The
 * `leasesEnded` hooks are not called.
 */
export function dropPrivateLeases(draft: Draft, leases: readonly number[]): void {
  const { granted: liveLeases } = draft.get(leasesSlot);
  const keys: string[] = [];
  for (const lease of leases) {
    const key = lease === 0 ? '' : leaseKey(lease);
    if (lease !== 0 && liveLeases.get(key)?.isPrivate) keys.push(key);
  }
  if (keys.length === 0) return;
  keys.sort((a, b) => (a < b ? -1 : 1));
  removeLeases(draft, keys);
}
