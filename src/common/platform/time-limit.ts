import { timerMaxMs } from '../types.ts';

/** Settles like `promise`, or resolves with undefined after `limitMs`. Does not cancel the work. */
export async function waitAtMost<Value>(
  limitMs: number,
  promise: Promise<Value>,
): Promise<Value | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const timeoutPromise = new Promise<undefined>(resolve => {
    timer = setTimeout(() => resolve(undefined), Math.min(limitMs, timerMaxMs));
  });
  try {
    return await Promise.race([promise, timeoutPromise]);
  } finally {
    clearTimeout(timer);
  }
}
