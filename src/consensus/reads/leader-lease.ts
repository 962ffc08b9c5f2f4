import type { Replica } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import { addMs } from '../state/time.ts';
import type { LogIndex, MonotonicMs, Term, Timings } from '../state/types.ts';

/*
 * Leader leases, modelled on YugabyteDB's. For a limited time after starting a heartbeat round that
 * a quorum has seen, the leader can serve reads without contacting other servers.
 *
 * Voters do not promise to withhold votes. Instead, each vote reports how long an earlier leader
 * may still hold a lease, and the new leader commits nothing until then, so the old leader's reads
 * cannot be stale. Servers exchange only monotonic durations; network delay can only lengthen the
 * wait.
 */

/** Adds a clock drift margin, so that waiting this long covers `durationMs` on every clock. */
export const extendForDrift = ({ clockDriftMax }: Timings, durationMs: number): number =>
  (durationMs * (1 + clockDriftMax)) / (1 - clockDriftMax);

/** Subtracts a clock drift margin, so that the result elapses before `durationMs` on any clock. */
const shortenForDrift = ({ clockDriftMax }: Timings, durationMs: number): number =>
  (durationMs * (1 - clockDriftMax)) / (1 + clockDriftMax);

/**
 * Returns how much longer this server may serve lease reads, in milliseconds; 0 without a lease.
 */
export function leaseRemainingMs(replica: Replica, now: MonotonicMs): number {
  const { leadership, timings } = replica;
  if (leadership === undefined || leadership.isLeaseReleased) return 0;
  if (leadership.confirmedRound < leadership.leaseFromRound) return 0;
  // Until an entry of our term commits, our commit index may lag behind an earlier leader's.
  if (replica.commit.term !== replica.term) return 0;
  // The lease runs from the start of the heartbeat round, which is before any voter saw it (rule
  // 11).
  const leaseEndsAt = addMs(leadership.confirmedAt, shortenForDrift(timings, timings.leaseMs));
  return Math.max(0, leaseEndsAt - now);
}

/** A read under the lease of `term`. It can be served once the log is applied up to `index`. */
export type LeaseRead = { readonly term: Term; readonly index: LogIndex };

/**
 * Starts a lease read. Returns undefined without a valid lease; the caller then needs a quorum
 * read.
 */
export function beginLeaseRead(replica: Replica, now: MonotonicMs): LeaseRead | undefined {
  if (leaseRemainingMs(replica, now) <= 0) return undefined;
  return { term: replica.term, index: replica.commit.index };
}

/**
 * Returns the time left on the read's lease. Call it just before responding, and do not respond if
 * it is 0: the process may have been paused during the read.
 */
export const leaseReadRemainingMs = (
  replica: Replica,
  read: LeaseRead,
  now: MonotonicMs,
): number => (replica.term === read.term ? leaseRemainingMs(replica, now) : 0);

/** Invalidates the leader lease until a quorum acknowledges a heartbeat sent after this call. */
export function invalidateLease({ leadership }: Replica): void {
  if (leadership !== undefined) leadership.leaseFromRound = leadership.round + 1;
}

/**
 * Records the lease that the leader may hold because we have just seen its heartbeat. This server
 * must honour it even after a restart.
 *
 * The duration is the leader's setting, not ours. Otherwise, during a rolling change of settings, a
 * leader with a 5 s lease could serve reads for 4 s after voters configured with 1 s had let a new
 * leader commit.
 */
export function recordLeaderLease(replica: Replica, step: StepContext, leaseMs: number): void {
  replica.leases.seenAt = step.now;
  replica.leases.seenMs = leaseMs;
  if (leaseMs > replica.leases.persistedMs) persistLeaseDuration(replica, step, leaseMs);
}

/**
 * Runs every heartbeat to lower the persisted lease duration once an earlier, longer lease has
 * expired.
 */
export function shrinkPersistedLease(replica: Replica, step: StepContext): void {
  const {
    seenMs: seenLeaseMs,
    persistedMs: leaseOwedMs,
    olderEndsAt: olderLeaseEndsAt,
  } = replica.leases;
  if (seenLeaseMs < leaseOwedMs && step.now >= olderLeaseEndsAt) {
    persistLeaseDuration(replica, step, seenLeaseMs);
  }
}

/**
 * Persists the leader's lease duration before we acknowledge the heartbeat that renews the lease.
 */
function persistLeaseDuration(replica: Replica, step: StepContext, leaseOwedMs: number): void {
  replica.leases.persistedMs = leaseOwedMs;
  step.effects.push({ type: 'remember', what: { leaseOwedMs } });
}

/** Records when the current leader's lease ends. Call it before moving to a higher term. */
export function recordOldLeaseEnd(replica: Replica): void {
  const leaseEndsAt = addMs(replica.leases.seenAt, replica.leases.seenMs);
  replica.leases.olderEndsAt = Math.max(replica.leases.olderEndsAt, leaseEndsAt) as MonotonicMs;
  replica.leases.isOlderReleased = false;
}

/** Returns how much longer a leader of an earlier term may hold a lease, as far as we know. */
export const oldLeaseRemainingMs = (replica: Replica, now: MonotonicMs): number =>
  replica.leases.isOlderReleased ? 0 : Math.max(0, replica.leases.olderEndsAt - now);

/** Defers commits until an earlier leader's lease, as reported by a voter, has expired. */
export function deferCommit(replica: Replica, now: MonotonicMs, leaseMs: number): void {
  if (leaseMs <= 0) return;
  const leaseEndsAt = addMs(now, extendForDrift(replica.timings, leaseMs));
  replica.leases.deferCommitUntil = Math.max(
    replica.leases.deferCommitUntil ?? leaseEndsAt,
    leaseEndsAt,
  ) as MonotonicMs;
}

/** Allows commits again once the earlier leader's lease has expired on every clock. */
export function endCommitDeferral(replica: Replica, step: StepContext): void {
  const { deferCommitUntil } = replica.leases;
  if (deferCommitUntil === undefined || step.now < deferCommitUntil) return;
  replica.leases.deferCommitUntil = undefined;
  emit(step, { type: 'oldLeaseOver' });
}
