import type { Read, ReadView } from './query.ts';

/** A page of consecutive journal entries, with the bounds of the journal. */
export type JournalPage = {
  readonly entries: readonly {
    readonly seq: number;
    readonly term: number;
    readonly data: Uint8Array;
  }[];
  /** Sequence number of the newest entry in the journal. */
  readonly lastSeq: number;
  /** Sequence number of the oldest retained entry. */
  readonly firstKept: number;
} & ReadView;

export const toJournalPage = ({ answer, view }: Read<'journal.entries'>): JournalPage => ({
  ...answer,
  ...view,
});

/**
 * Returns the first sequence number missing from a page, or undefined if there is no gap. A page
 * may end early. It must start at `from`, or later only if retention dropped the skipped entries,
 * which can also happen while the page is being read.
 */
export function findGap(
  { entries, firstKept, lastSeq }: Pick<JournalPage, 'entries' | 'firstKept' | 'lastSeq'>,
  from: number,
): number | undefined {
  const [first] = entries;
  const expected = Math.max(from, firstKept);
  if (first === undefined) return expected <= lastSeq ? expected : undefined;
  const hasValidStart = first.seq === from || (first.seq > from && first.seq <= firstKept);
  if (!hasValidStart) return expected;
  const gapIndex = entries.findIndex(({ seq }, index) => seq !== first.seq + index);
  return gapIndex < 0 ? undefined : first.seq + gapIndex;
}
