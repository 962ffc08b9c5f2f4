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
