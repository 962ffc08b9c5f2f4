import { assert } from '../../common/assert.ts';
import type { Replica } from '../state/replica.ts';
import type { TimestampOrigin } from '../state/replica-state.ts';
import type { MonotonicMs, WallMs } from '../state/types.ts';

/*
 * Entry timestamps. A leader reads the wall clock once, at its first proposal, and then advances by
 * its monotonic clock. The difference between two timestamps of one term is therefore elapsed time,
 * even if the wall clock is changed. To follow such a change, the host steps the timestamps with an
 * entry that states the size of the step.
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

/** Moves the timestamps from the entry at `index` on. Only one step may be unapplied at a time. */
export function stepTimestamps(
  { leadership }: Replica,
  lastStep: { readonly index: number; readonly stepMs: number },
): void {
  if (leadership?.timestampOrigin === undefined) return;
  const { wallMs, now } = leadership.timestampOrigin;
  leadership.timestampOrigin = { wallMs: (wallMs + lastStep.stepMs) as WallMs, now, lastStep };
}

/** Makes later timestamps continue as if the last `durationMs` had not passed. */
export function pauseTimestamps({ leadership }: Replica, durationMs: number): void {
  if (leadership?.timestampOrigin === undefined) return;
  const origin = leadership.timestampOrigin;
  leadership.timestampOrigin = { ...origin, now: (origin.now + durationMs) as MonotonicMs };
}

/**
 * Returns the timestamp an entry would get now, or undefined before this leader's first proposal.
 * A step after `appliedIndex` is left out, so that the result is comparable with applied entries.
 */
export function peekTimestamp(
  { leadership }: Replica,
  now: MonotonicMs,
  appliedIndex = Number.POSITIVE_INFINITY,
): WallMs | undefined {
  const origin = leadership?.timestampOrigin;
  if (origin === undefined) return undefined;
  const { index, stepMs } = origin.lastStep ?? { index: 0, stepMs: 0 };
  return (computeTimestamp(origin, now) - (index > appliedIndex ? stepMs : 0)) as WallMs;
}

const computeTimestamp = (origin: TimestampOrigin, now: MonotonicMs): WallMs =>
  (origin.wallMs + Math.floor(now - origin.now)) as WallMs;
