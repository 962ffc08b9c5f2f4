import { dayMs, hourMs, msPerSecond, secondsPerMinute } from './units.ts';

/** The symbols and sizes of the units, the largest first. */
export const durationUnits = [
  ['d', dayMs],
  ['h', hourMs],
  ['min', secondsPerMinute * msPerSecond],
  ['s', msPerSecond],
] as const;

/** Formats a duration for reading, rounded, such as `1.5 s`, `1 h` or `27 h`. */
export function formatDuration(ms: number): string {
  // Between one and two of a large unit, the next smaller one shows a difference better.
  const fits = ([unit, unitMs]: (typeof durationUnits)[number]): boolean =>
    ms === unitMs || ms >= (unit === 's' ? unitMs : 2 * unitMs);
  const [unit, unitMs] = durationUnits.find(fits) ?? ['ms', 1];
  const amount = ms / unitMs;
  const digits = amount < 1 ? 2 : Number(amount < 10);
  return `${Number(amount.toFixed(digits))} ${unit}`;
}
