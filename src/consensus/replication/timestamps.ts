import { assert } from '../../common/assert.ts';
import type { Replica } from '../state/replica.ts';
import type { MonotonicMs, WallMs } from '../state/types.ts';

/*
 * Entry timestamps. A leader reads the wall clock once, at its first proposal, and then advances by
 * its monotonic clock. The difference between two timestamps of one term is therefore elapsed time,
 * even if the wall clock is changed.
 *
 * Earlier leaders' timestamps are ignored, or a leader whose clock is a day ahead would freeze time
 * for its successors. Do not measure time between timestamps of different terms.
 */

/** Returns the timestamp for an entry proposed now. Only the term's first call uses `wallMs`. */
export function assignTimestamp({ leadership }: Replica, now: MonotonicMs, wallMs: WallMs): WallMs {
  assert(leadership !== undefined, 'a server must be the leader to timestamp log entries');
  leadership.timestampOrigin ??= { wallMs, now };
  return computeTimestamp(leadership.timestampOrigin, now);
}

/**
 * Returns the timestamp an entry would get now, or undefined before this leader's first proposal.
 */
export function peekTimestamp({ leadership }: Replica, now: MonotonicMs): WallMs | undefined {
  const origin = leadership?.timestampOrigin;
  return origin === undefined ? undefined : computeTimestamp(origin, now);
}

const computeTimestamp = (
  origin: { readonly wallMs: WallMs; readonly now: MonotonicMs },
  now: MonotonicMs,
): WallMs => (origin.wallMs + Math.floor(now - origin.now)) as WallMs;
