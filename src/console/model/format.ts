/** Stands for a value that is unknown or does not apply. */
export const none = '–';

type MaybeNumber = number | null | undefined;

const integerFormat = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const shortFormat = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 });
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

const durationUnits = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const;

export function formatDuration(ms: MaybeNumber): string {
  if (typeof ms !== 'number') return none;
  const [unit, unitMs] = durationUnits.find(([, size]) => ms >= size) ?? ['ms', 1];
  const amount = ms / unitMs;
  const digits = amount < 1 ? 2 : Number(amount < 10);
  return `${Number(amount.toFixed(digits))} ${unit}`;
}

export function formatBytes(bytes: MaybeNumber): string {
  if (typeof bytes !== 'number') return none;
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${shortFormat.format(bytes / 1024 ** power)} ${units[power]}`;
}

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
