import type { PageItem } from './journal-json.ts';

/** An ascending page without a filter, with its holes. */
type NumberedPage = {
  readonly entries: readonly Pick<PageItem, 'seq' | 'groupSize'>[];
  readonly firstKept: number;
  readonly lastSeq: number;
};

/**
 * Returns the first sequence number missing from a page, or undefined if there is no gap. A page
 * may end early. It must start at `from`, or later only if retention dropped the skipped entries,
 * which can also happen while the page is being read.
 */
export function findGap(
  { entries, firstKept, lastSeq }: NumberedPage,
  from: number,
): number | undefined {
  const [firstEntry] = entries;
  const expectedSeq = Math.max(from, firstKept);
  if (firstEntry === undefined) return expectedSeq <= lastSeq ? expectedSeq : undefined;
  const hasValidStart =
    firstEntry.seq === from || (firstEntry.seq > from && firstEntry.seq <= firstKept);
  if (!hasValidStart) return expectedSeq;
  let nextSeq = firstEntry.seq;
  for (const { seq, groupSize = 1 } of entries) {
    if (seq !== nextSeq) return nextSeq;
    nextSeq += groupSize;
  }
  return undefined;
}
