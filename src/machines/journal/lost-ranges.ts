import { count, fields } from '../../common/codec/codecs.ts';
import type { StreamFilter } from '../../common/journal-filter.ts';
import { intersectRanges, type SeqRange, subtractRanges } from '../../common/seq-range.ts';
import { persistedList } from './retention-state.ts';
import { type StreamTable, toNameRange } from './streams.ts';

/* The entries that an operator has declared lost. See "Lost ranges" in docs/internals/journal.md. */

/** The ranges are ascending. No two of them overlap or touch. */
type LostRanges = { readonly lostRanges: readonly SeqRange[] };

export const lostRangeFields = { firstSeq: count({ min: 1 }), lastSeq: count({ min: 1 }) };
export const lostRangesSection = persistedList(fields(lostRangeFields));

/** Returns the parts of a range that are lost. */
export const listLostParts = ({ lostRanges }: LostRanges, range: SeqRange): SeqRange[] =>
  intersectRanges([range], lostRanges);

/** Returns the parts of a range that are not lost. */
export const withoutLost = ({ lostRanges }: LostRanges, range: SeqRange): SeqRange[] =>
  subtractRanges([range], lostRanges);

/** Yields the lost parts of a range in which a filter may have had an entry, with one such stream. */
export function* listLostFor(
  journal: LostRanges & StreamTable,
  { stream, prefix }: StreamFilter,
  range: SeqRange,
): Generator<SeqRange & { readonly stream: string | undefined }> {
  for (const part of listLostParts(journal, range)) {
    const names = toNameRange({ stream, prefix });
    const gap = journal.streamGaps.findOverlapping(names, part.firstSeq, part.lastSeq);
    // No table tells where the entries without a stream were.
    if (gap !== undefined || (stream ?? prefix) === undefined) yield { ...part, stream: gap?.name };
  }
}
