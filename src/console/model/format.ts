import { formatBytes as formatKnownBytes } from '../../common/format-bytes.ts';
import {
  durationUnits,
  formatDuration as formatKnownDuration,
} from '../../common/format-duration.ts';
import { hourMs } from '../../common/units.ts';

/** Stands for a value that is unknown or does not apply. */
export const none = '–';

type MaybeNumber = number | null | undefined;

const byteUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
const integerFormat = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const compactFormat = new Intl.NumberFormat('en-US', {
  notation: 'compact',
  maximumSignificantDigits: 3,
});

export const formatCount = (count: MaybeNumber): string =>
  typeof count === 'number' ? integerFormat.format(count) : none;

export const formatRate = (rate: MaybeNumber): string =>
  typeof rate === 'number' ? compactFormat.format(Math.round(100 * rate) / 100) : none;

export const pluralize = (count: number, noun: string, plural = `${noun}s`): string =>
  `${formatCount(count)} ${count === 1 ? noun : plural}`;

export const formatDuration = (ms: MaybeNumber): string =>
  typeof ms === 'number' ? formatKnownDuration(ms) : none;

export const formatBytes = (bytes: MaybeNumber): string =>
  typeof bytes === 'number' ? formatKnownBytes(bytes) : none;

/** Splits a duration into its units, such as `['1 h', '40 min']`. */
function splitDuration(ms: number): string[] {
  let restMs = ms;
  return [...durationUnits, ['ms', 1] as const].flatMap(([unit, unitMs]) => {
    const count = Math.floor(restMs / unitMs);
    restMs -= count * unitMs;
    return count === 0 ? [] : `${formatCount(count)} ${unit}`;
  });
}

/** Formats a setting without rounding it, such as "10 d 12 h". */
export const formatExactDuration = (ms: MaybeNumber): string =>
  typeof ms === 'number' ? splitDuration(ms).join(' ') || '0 ms' : none;

/** Formats a setting in the largest unit that divides it, such as "1,536 MiB". */
export function formatExactBytes(bytes: MaybeNumber): string {
  if (typeof bytes !== 'number') return none;
  const exponent = byteUnits.findLastIndex((_, index) => (bytes || 1) % 1024 ** index === 0);
  return `${formatCount(bytes / 1024 ** exponent)} ${byteUnits[exponent]}`;
}

/** Formats a time relative to `nowMs`, such as "5 s ago" or "in 1 d 23 h". */
export function formatRelativeTime(timeMs: number, nowMs: number): string {
  const distanceMs = Math.abs(timeMs - nowMs);
  const unitIndex = durationUnits.findIndex(([, unitMs]) => distanceMs >= unitMs);
  if (unitIndex < 0) return 'now';
  // Days and hours alone would be too coarse.
  const [, precisionMs = 1] = durationUnits[distanceMs < hourMs ? unitIndex : unitIndex + 1] ?? [];
  const distance = formatExactDuration(distanceMs - (distanceMs % precisionMs));
  return timeMs > nowMs ? `in ${distance}` : `${distance} ago`;
}

/** Formats the local time of day. */
export const formatClock = (time: number | string): string =>
  new Date(time).toLocaleTimeString('en-GB');

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Cuts a text, but never within a surrogate pair. */
export const truncate = (text: string, lengthMax: number): string =>
  text.length > lengthMax ? `${text.slice(0, lengthMax).replace(/[\ud800-\udbff]$/, '')}…` : text;
