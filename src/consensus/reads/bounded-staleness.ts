import type { Replica } from '../state/replica.ts';
import type { FreshnessBound } from '../state/replica-state.ts';
import { addMs } from '../state/time.ts';
import type { HeartbeatReply, MonotonicMs } from '../state/types.ts';
import { extendForDrift } from './leader-lease.ts';

/*
 * Bounded-staleness reads on any server, without synchronized clocks.
 *
 * A horizon is a time and a log position: every entry committed by that time is at or below that
 * position. The leader's horizon is the start of its latest quorum-acknowledged heartbeat round and
 * its commit position.
 *
 * Heartbeat replies pass the horizon and its age from server to server. The receiver counts the age
 * from when it sent the heartbeat, so network delay can only overestimate staleness.
 */

/** Returns the latest time for which this server knows the commit position, with that position. */
export function getFreshnessBound(replica: Replica): FreshnessBound | undefined {
  const { leadership, commit, term } = replica;
  const { freshnessBound } = replica.freshness;
  // Until an entry of our term commits, our commit index may lag behind an earlier leader's.
  if (leadership === undefined || leadership.confirmedRound === 0 || commit.term !== term) {
    return freshnessBound;
  }
  if (leadership.confirmedAt < replica.freshness.clockTrustedSince) return freshnessBound;
  return { asOf: leadership.confirmedAt, upTo: commit };
}

/**
 * Returns the maximum staleness of a read at the given commit position, allowing for clock drift.
 */
export const getStalenessMs = (
  { timings }: Replica,
  { asOf }: FreshnessBound,
  now: MonotonicMs,
): number => extendForDrift(timings, Math.max(0, now - asOf));

/**
 * Discards the staleness bound after a suspend or clock jump, since the elapsed time is unknown.
 */
export function invalidateFreshnessBound(replica: Replica, now: MonotonicMs): void {
  replica.freshness.freshnessBound = undefined;
  replica.freshness.clockTrustedSince = now;
}

/**
 * Updates our staleness bound from a heartbeat reply if the peer's bound is fresher. The peer's
 * commit position was current `staleMs` before we sent the heartbeat.
 */
export function updateFreshnessBound(
  replica: Replica,
  { probeMs, staleMs, upTo }: HeartbeatReply,
): void {
  // Ignore replies to heartbeats sent before a clock jump: they may be older than they appear.
  if (staleMs === undefined || probeMs < replica.freshness.clockTrustedSince) return;
  const asOf = addMs(probeMs as MonotonicMs, -extendForDrift(replica.timings, staleMs));
  if (
    replica.freshness.freshnessBound === undefined ||
    asOf > replica.freshness.freshnessBound.asOf
  )
    replica.freshness.freshnessBound = { asOf, upTo };
}
