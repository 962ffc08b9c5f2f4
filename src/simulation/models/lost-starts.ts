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
 * entries of the streams that remain, and `all` every entry that was ever appended.
 */
export function judgeTruncation(
  all: readonly ModelJournalEntry[],
  lost: readonly ModelJournalEntry[],
  read: Read,
  page: Page,
): { readonly must: boolean; readonly may: boolean } {
  const { stream, prefix } = read;
  const own = selectModelEntries(lost, { stream, prefix, from: 1 });
  const isMissing = selectModelEntries(own, read)
    .filter(({ seq }) => !read.isDescending || seq > (page.next ?? 0))
    .some(entry => isInOrder(all, entry, read));
  const isShown =
    (read.sinceMs ?? read.untilMs) === undefined &&
    own.some(gone => [read, ...page.entries].some(shown => shown.stream === gone.stream));
  return { must: isMissing || isShown, may: own.length > 0 };
}

/** Returns whether a page reaches past one of the selected entries that were declared lost. */
export const passesAny = (
  all: readonly ModelJournalEntry[],
  lost: readonly ModelJournalEntry[],
  read: Read,
  { next }: Pick<Page, 'next'>,
): boolean =>
  lost
    .filter(({ seq }) => next === undefined || (read.isDescending ? seq > next : seq < next))
    .some(entry => isInOrder(all, entry, read));

/** An entry can hide behind one that a clock has dated out of order. */
const isInOrder = (
  all: readonly ModelJournalEntry[],
  { seq }: ModelJournalEntry,
  { sinceMs = -Infinity, untilMs = Infinity }: Read,
): boolean =>
  all.every(other => (other.seq > seq ? other.wallMs >= sinceMs : other.wallMs < untilMs));
