import { formatDuration } from './format-duration.ts';

/** Wall clocks may differ by this much. */
export const clockSkewMaxMs = 1000;

/** Describes how far the clock of `name` is ahead of that of `reference`, or behind it. */
export function describeClockSkew(name: string, skewMs: number, reference: string): string {
  const direction = skewMs > 0 ? 'ahead of' : 'behind';
  return `the clock of ${name} is ${formatDuration(Math.abs(skewMs))} ${direction} that of ${reference}`;
}
