import type { Replica } from '../state/replica.ts';
import type { Horizon } from '../state/replica-state.ts';
import { addMs } from '../state/time.ts';
import type { HeartbeatReply, MonotonicMs } from '../state/types.ts';
import { extendForDrift } from './leader-lease.ts';

/*
 * Bounded-staleness reads on any server, without synchronized clocks.
 *
 * A leader knows every entry that was committed when its newest confirmed round started. That time
 * and position are its horizon. A peer learns the horizon from a heartbeat reply, dates it from
 * when it sent the heartbeat, and can pass it on in the same way. Ages add up along the path, and
 * network delay only overestimates them.
 */

/** Returns the latest time for which this server knows the commit position, with that position. */
export function getHorizon(replica: Replica): Horizon | undefined {
  const { leadership, commit, term } = replica;
  const { horizon } = replica.freshness;
  // Until an entry of our term commits, our commit index may lag behind an earlier leader's.
  if (leadership === undefined || leadership.confirmedRound === 0 || commit.term !== term) {
    return horizon;
  }
  if (leadership.confirmedAt < replica.freshness.clockTrustedSince) return horizon;
  return { asOf: leadership.confirmedAt, upTo: commit };
}

/** Returns an upper bound on the horizon's age, allowing for clock drift. */
export const getStalenessMs = ({ timings }: Replica, { asOf }: Horizon, now: MonotonicMs): number =>
  extendForDrift(timings, Math.max(0, now - asOf));

/** Discards the horizon after a suspend or a clock jump, because its age is then unknown. */
export function invalidateHorizon(replica: Replica, now: MonotonicMs): void {
  replica.freshness.horizon = undefined;
  replica.freshness.clockTrustedSince = now;
}

/**
 * Adopts the horizon in a heartbeat reply if it is newer. Its time is our send time minus the
 * reported age.
 */
export function learnHorizon(replica: Replica, { probeMs, staleMs, upTo }: HeartbeatReply): void {
  // Ignore replies to heartbeats sent before a clock jump: they may be older than they appear.
  if (staleMs === undefined || probeMs < replica.freshness.clockTrustedSince) return;
  const asOf = addMs(probeMs as MonotonicMs, -extendForDrift(replica.timings, staleMs));
  if (replica.freshness.horizon === undefined || asOf > replica.freshness.horizon.asOf)
    replica.freshness.horizon = { asOf, upTo };
}
