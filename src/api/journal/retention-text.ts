import { formatBytes } from '../../common/format-bytes.ts';
import type { JournalLimits } from '../../common/journal-limits.ts';

const units = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;

/** Spells out the unit, because "m" could be taken for months. */
export function formatAge(ageMs: number): string {
  const [unit, unitMs] = units.find(([, unitMs]) => ageMs % unitMs === 0) ?? ['second', 1000];
  return `${ageMs / unitMs} ${unit}${ageMs === unitMs ? '' : 's'}`;
}

/** Completes "they keep their entries for". */
export function describeLimits({ maxAgeMs, maxBytes }: JournalLimits): string {
  const size = maxBytes && `as long as they fit into ${formatBytes(maxBytes)}`;
  return [maxAgeMs && formatAge(maxAgeMs), size].filter(Boolean).join(', and ');
}

export const formatEntryCount = (count: number, hasMore = false): string =>
  `${hasMore ? 'more than ' : ''}${count} ${count === 1 ? 'entry' : 'entries'}`;

/** Follows a number of entries. */
export const describeStreams = (count: number, prefix: string): string =>
  `of ${count} ${count === 1 ? 'stream' : 'streams'} with the prefix "${prefix}"`;
