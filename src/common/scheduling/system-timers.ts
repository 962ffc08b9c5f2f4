import { nextTurn, system } from '../platform/system.ts';
import { timerMaxMs } from '../types.ts';
import { scheduler } from './scheduler.ts';

/** The timers of Node.js, in the form that code with an injected environment expects. */
export const systemTimers = {
  scheduler,
  after(delayMs: number, run: () => void): () => void {
    // Round up: a timer that fired before the deadline would find nothing to do.
    const timer = system.setTimeout(run, Math.min(timerMaxMs, Math.ceil(delayMs)));
    return () => system.clearTimeout(timer);
  },
  yieldToEventLoop: nextTurn,
  slice(maxMs: number): () => boolean {
    const endsAtMs = system.now() + maxMs;
    return () => system.now() >= endsAtMs;
  },
};
