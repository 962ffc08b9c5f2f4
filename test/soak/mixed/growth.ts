import { median } from '../../bench/measure.ts';

const growthMax = 1.1;

/** Requests in flight raise some samples of live memory, whereas a leak raises all of them. */
export const lowerQuartile = (samples: readonly number[]): number =>
  samples.toSorted((a, b) => a - b)[Math.floor(samples.length / 4)] ?? Number.NaN;

/**
 * Compares the middle and last thirds of a series. The first third is the warm-up. A series that
 * changes only by multiples of `step` may rise by one step.
 */
export function measureGrowth(samples: readonly number[], summarize = median, step = 0) {
  const third = Math.floor(samples.length / 3);
  const early = summarize(samples.slice(third, -third));
  const late = summarize(samples.slice(-third));
  return { early, late, isFlat: late <= Math.max(growthMax * early, early + step) };
}
