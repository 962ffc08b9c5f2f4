import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import pLimit from 'p-limit';

/**
 * Limits `run` to `runsMax` at once. The calls that wait share the next run, which gets the arguments of
 * the first. A call never joins a run that has begun, because that run may miss an earlier write.
 */
export function shareRuns<Arguments extends readonly unknown[], Result>(
  runsMax: number,
  run: (...values: Arguments) => Promise<Result>,
): (...values: Arguments) => Promise<Result> {
  const limit = pLimit(runsMax);
  let next: Promise<Result> | undefined;
  return (...values) => {
    next ??= limit(async () => {
      // Let the other calls of this event-loop iteration join.
      await yieldToEventLoop();
      next = undefined;
      return run(...values);
    });
    return next;
  };
}
