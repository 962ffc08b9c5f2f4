import { formatBytes as formatKnownBytes } from '../../common/format-bytes.ts';
import {
  durationUnits,
  formatDuration as formatKnownDuration,
} from '../../common/format-duration.ts';

/** Stands for a value that is unknown or does not apply. */
export const none = '–';

type MaybeNumber = number | null | undefined;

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

/** Formats a time relative to `nowMs`, such as "5 s ago" or "in 2 min". */
export function formatRelativeTime(timeMs: number, nowMs: number): string {
  const distanceMs = Math.abs(timeMs - nowMs);
  const [unit, unitMs] = durationUnits.find(([, size]) => distanceMs >= size) ?? [];
  if (unitMs === undefined) return 'now';
  const distance = `${formatCount(Math.floor(distanceMs / unitMs))} ${unit}`;
  return timeMs > nowMs ? `in ${distance}` : `${distance} ago`;
}

/** Formats the local time of day. */
export const formatClock = (time: number | string): string =>
  new Date(time).toLocaleTimeString('en-GB');

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const truncate = (text: string, lengthMax: number): string =>
  text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text;
