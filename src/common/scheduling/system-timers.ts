import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { timerMaxMs } from '../types.ts';
import { scheduler } from './scheduler.ts';

/** The timers of Node.js, in the form that code with an injected environment expects. */
export const systemTimers = {
  scheduler,
  after(delayMs: number, run: () => void): () => void {
    // Round up: a timer that fired before the deadline would find nothing to do.
    const timer = setTimeout(run, Math.min(timerMaxMs, Math.ceil(delayMs)));
    return () => clearTimeout(timer);
  },
  yieldToEventLoop: (): Promise<void> => yieldToEventLoop(),
  slice(maxMs: number): () => boolean {
    const endsAtMs = performance.now() + maxMs;
    return () => performance.now() >= endsAtMs;
  },
};
