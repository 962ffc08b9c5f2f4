import { createHash } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { cronCalendar } from '../../common/platform/calendar.ts';
import { systemTimers } from '../../common/scheduling/system-timers.ts';
import type { MonotonicMs, WallMs } from '../../consensus/state/types.ts';
import type { Clock } from '../../host/core/environment.ts';

export const systemClock: Clock = {
  monotonicNow: () => performance.now() as MonotonicMs,
  wallNow: () => Date.now() as WallMs,
};

/** The production clock, timers, calendar and hash for `createHost`. */
export const systemEnvironment = {
  clock: systemClock,
  timers: systemTimers,
  calendar: cronCalendar,
  hashing: { createHash: () => createHash('sha256'), periodMinMs: 1000 },
} as const;
