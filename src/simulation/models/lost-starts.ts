import type { JournalFilter } from '../../common/journal-filter.ts';
import type { ModelJournalEntry } from './journal-data.ts';
import { selectModelEntries } from './journal-model.ts';

type Read = JournalFilter & { readonly from: number; readonly isDescending?: boolean | undefined };
type Page = {
  readonly entries: readonly { readonly stream?: string | undefined }[];
  readonly next: number | undefined;
};

/**
 * Returns whether a page must be marked as truncated, and whether it may be. `lost` has the removed
 * entries of the streams that remain.
 */
export function judgeTruncation(
  lost: readonly ModelJournalEntry[],
  read: Read,
  page: Page,
  isKnown: (entry: ModelJournalEntry) => boolean = () => true,
): { readonly must: boolean; readonly may: boolean } {
  const { stream, prefix } = read;
  const own = selectModelEntries(lost, { stream, prefix, from: 1 });
  const isMissing = selectModelEntries(own, read).some(
    entry => (!read.isDescending || entry.seq > (page.next ?? 0)) && isKnown(entry),
  );
  const isShown =
    (read.sinceMs ?? read.untilMs) === undefined &&
    own.some(gone => [read, ...page.entries].some(shown => shown.stream === gone.stream));
  return { must: isMissing || isShown, may: own.length > 0 };
}

/** Returns whether a page reaches past one of the selected entries that were declared lost. */
export const passesAny = (
  lost: readonly ModelJournalEntry[],
  read: Read,
  { next }: Pick<Page, 'next'>,
): boolean =>
  lost.some(({ seq }) => next === undefined || (read.isDescending ? seq > next : seq < next));

/**
 * Returns whether the server can know that a removed entry lay in a read's period. The previous
 * release did not record when a clock went back after one of its entries.
 */
export const isDatable = (
  all: readonly ModelJournalEntry[],
  lastUntimedSeq: number,
  { seq }: ModelJournalEntry,
  { sinceMs = -Infinity, untilMs = Infinity }: Read,
): boolean =>
  all.every(
    other =>
      Math.min(seq, other.seq) > lastUntimedSeq ||
      (other.seq > seq ? other.wallMs >= sinceMs : other.wallMs < untilMs),
  );
