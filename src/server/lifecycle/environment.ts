import { performance } from 'node:perf_hooks';
import { setImmediate as turnOfTheOthers } from 'node:timers/promises';
import { peoplesCalendar } from '../../common/platform/calendar.ts';
import { timerMaxMs } from '../../common/types.ts';
import type { MonotonicMs, WallMs } from '../../consensus/state/types.ts';
import type { Clock, Timers } from '../../host/core/environment.ts';

/** The clocks of this machine. */
export const machineClock: Clock = {
  monotonicNow: () => performance.now() as MonotonicMs,
  wallNow: () => Date.now() as WallMs,
};

/** The timers of this process. */
export const processTimers: Timers = {
  after(delayMs, run) {
    // A timer that is early has nothing to do yet.
    const timer = setTimeout(run, Math.min(timerMaxMs, Math.ceil(delayMs)));
    return () => clearTimeout(timer);
  },
  turnOfTheOthers: () => turnOfTheOthers(),
  slice(maxMs) {
    const endsAt = performance.now() + maxMs;
    return () => performance.now() >= endsAt;
  },
};

/** What a host is given by the machine on which it runs. */
export const realWorld = {
  clock: machineClock,
  timers: processTimers,
  calendar: peoplesCalendar,
} as const;
