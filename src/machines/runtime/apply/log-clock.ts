/**
 * Log time: a deterministic clock for timers and for the age of idempotency keys and key history.
 * (The leader tracks exact lease deadlines on its own clock.)
 *
 * Between two commands of one term it advances by the difference of their timestamps; between terms
 * it does not advance. Clock skew between leaders therefore never makes it jump: data may expire
 * late by the time without a leader, but never early. It depends only on applied entries, so
 * truncated entries do not affect it.
 */
export type LogClock = {
  /** Milliseconds since the first command, excluding the gaps between terms. */
  readonly nowMs: number;
  /** Term of the last applied command. */
  readonly term: number;
  /** Timestamp of that command, from its leader's wall clock. */
  readonly wallMs: number;
};

export const initialClock: LogClock = { nowMs: 0, term: 0, wallMs: 0 };

/** A step of the leader's timestamps: one instant, as dated before and after the step. */
export type ClockStep = { readonly fromMs: number; readonly toMs: number };

/**
 * Returns the clock advanced to a command's term and timestamp. `stepMs` is the part of the change
 * in timestamps that is not elapsed time.
 */
export function advanceClock(
  clock: LogClock,
  { term, wallMs }: { readonly term: number; readonly wallMs: number },
  stepMs = 0,
): LogClock {
  return { nowMs: logTimeAt(clock, { term, wallMs: wallMs - stepMs }), term, wallMs };
}

/** Returns the log time at a timestamp. A timestamp from another term does not advance it. */
export const logTimeAt = (
  clock: LogClock,
  { term, wallMs }: { readonly term: number; readonly wallMs: number },
): number => clock.nowMs + (term === clock.term ? Math.max(0, wallMs - clock.wallMs) : 0);
