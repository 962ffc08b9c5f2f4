import { timerMaxMs } from '../types.ts';
import { system, type Timer } from './system.ts';

/** Settles like `promise`, or resolves with undefined after `limitMs`. Does not cancel the work. */
export async function waitAtMost<Value>(
  limitMs: number,
  promise: Promise<Value>,
): Promise<Value | undefined> {
  let timer: Timer | undefined;
  const timeoutPromise = new Promise<undefined>(resolve => {
    timer = system.setTimeout(() => resolve(undefined), Math.min(limitMs, timerMaxMs));
  });
  try {
    return await Promise.race([promise, timeoutPromise]);
  } finally {
    system.clearTimeout(timer);
  }
}

/** Returns the timeout for a request that must end at a time of `system.now()`. It is at least 1 ms. */
export const getTimeLeftMs = (endsAtMs: number): number =>
  Math.max(1, Math.ceil(endsAtMs - system.now()));

/** Starts the time limit that a request shares with its fallbacks. Returns a reader of the time left. */
export function startTimeLimit(timeoutMs: number): () => number {
  const endsAtMs = system.now() + timeoutMs;
  return () => getTimeLeftMs(endsAtMs);
}
