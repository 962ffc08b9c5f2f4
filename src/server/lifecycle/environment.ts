import { createHash } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { cronCalendar } from '../../common/platform/calendar.ts';
import { timerMaxMs } from '../../common/types.ts';
import type { MonotonicMs, WallMs } from '../../consensus/state/types.ts';
import type { Clock, Timers } from '../../host/core/environment.ts';

export const systemClock: Clock = {
  monotonicNow: () => performance.now() as MonotonicMs,
  wallNow: () => Date.now() as WallMs,
};

export const systemTimers: Timers = {
  after(delayMs, run) {
    // Round up: a timer that fired before the deadline would find nothing to do.
    const timer = setTimeout(run, Math.min(timerMaxMs, Math.ceil(delayMs)));
    return () => clearTimeout(timer);
  },
  yieldToEventLoop: () => yieldToEventLoop(),
  slice(maxMs) {
    const endsAtMs = performance.now() + maxMs;
    return () => performance.now() >= endsAtMs;
  },
};

/** The production clock, timers, calendar and hash for `createHost`. */
export const systemEnvironment = {
  clock: systemClock,
  timers: systemTimers,
  calendar: cronCalendar,
  hashing: { createHash: () => createHash('sha256'), periodMinMs: 1000 },
} as const;
