import type { Timers } from './environment.ts';

/** Settles like `promise`, or resolves with undefined after `limitMs`. Does not cancel the work. */
export function waitAtMost<Value>(
  timers: Pick<Timers, 'after'>,
  limitMs: number,
  promise: Promise<Value>,
): Promise<Value | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = timers.after(limitMs, () => resolve(undefined));
    promise.finally(cancel).then(resolve, reject);
  });
}
