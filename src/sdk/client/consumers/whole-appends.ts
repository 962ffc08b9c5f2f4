import { pageMaxEntries } from '../../../common/journal-filter.ts';
import { decodePage, type LogPage } from '../journal/journal-entries.ts';
import type { EntryPageBody } from '../transport/transport.ts';

/* Cuts pages into batches that end between appends, so that no commit has a part of one. */

export type AppendPage<Data> = LogPage<Data> & {
  /** The offsets in `entries` at which an append is known to end, in ascending order. */
  readonly appendEnds: readonly number[];
};

export type BatchPage<Data> = LogPage<Data> & {
  /** Whether a smaller size would give a shorter batch. */
  readonly isDivisible: boolean;
  /** Whether the batch is known to end within an append. */
  readonly isSplit: boolean;
};

export type BatchLimits = {
  /** The number of entries that a batch aims at. It has at least one append. */
  readonly size: number;
  /** The option `limit`. Only an append with more entries is split. */
  readonly limit: number;
};

/** Returns the limit of a read that shows whether an append ends after `count` entries. */
export const toReadLimit = (count: number): number => Math.min(count + 1, pageMaxEntries);

export function decodeAppendPage<Data>(body: EntryPageBody, readLimit: number): AppendPage<Data> {
  const appendEnds: number[] = [];
  for (const { count = 1 } of body.entries) appendEnds.push((appendEnds.at(-1) ?? 0) + count);
  // The limit may have cut the last append.
  if (appendEnds.at(-1) === readLimit && body.next !== null) appendEnds.pop();
  return Object.assign(decodePage<Data>(body), { appendEnds });
}

/** Returns the batch that begins at an offset, or undefined if the page shows too little of its first append. */
export function cutBatch<Data>(
  page: AppendPage<Data>,
  start: number,
  { size, limit }: BatchLimits,
): BatchPage<Data> | undefined {
  const { entries, appendEnds } = page;
  if (entries.length === 0) return { ...page, isDivisible: false, isSplit: false };
  const firstEnd = appendEnds.find(end => end > start);
  if (firstEnd !== undefined && firstEnd <= start + limit) {
    const end = appendEnds.findLast(end => end <= Math.max(firstEnd, start + size)) ?? firstEnd;
    return { ...slicePage(page, start, end), isDivisible: end > firstEnd, isSplit: false };
  }
  const isOversized = entries.length - start >= toReadLimit(limit);
  return isOversized ? splitAppend(page, start, size) : undefined;
}

/** Returns a batch of `size` entries from an append that has more. */
export function splitAppend<Data>(
  page: LogPage<Data>,
  start: number,
  size: number,
): BatchPage<Data> {
  const isSplit = start + size < page.entries.length;
  return { ...slicePage(page, start, start + size), isDivisible: size > 1, isSplit };
}

function slicePage<Data>(page: LogPage<Data>, start: number, end: number): LogPage<Data> {
  const { entries } = page;
  const next = end < entries.length ? (entries[end - 1]?.seq ?? 0) + 1 : page.next;
  return { ...page, entries: entries.slice(start, end), next };
}
