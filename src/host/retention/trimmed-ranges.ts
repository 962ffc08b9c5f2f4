import { overlaps, type SeqRange } from '../../common/seq-range.ts';
import { countTrims } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';

/** Returns the ranges in which the trims of streams after the first `count` have hidden entries. */
export function listTrimmedRanges(journal: JournalState, count: number): SeqRange[] {
  if (countTrims(journal) <= count) return [];
  const trims = journal.trims.filter(({ number }) => number > count);
  // The state lists only the latest trims.
  if (trims.length < countTrims(journal) - count)
    return [{ firstSeq: 1, lastSeq: journal.lastSeq }];
  return trims.map(({ first, before }) => ({ firstSeq: first, lastSeq: before - 1 }));
}

export const overlapsAny = (ranges: readonly SeqRange[], range: SeqRange): boolean =>
  ranges.some(other => overlaps(other, range));
