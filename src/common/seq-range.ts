/** An inclusive range of journal sequence numbers. */
export type SeqRange = { readonly firstSeq: number; readonly lastSeq: number };

export const overlaps = (a: SeqRange, b: SeqRange): boolean =>
  a.firstSeq <= b.lastSeq && b.firstSeq <= a.lastSeq;

/** Returns the parts of `bounds` that the ascending `ranges` do not cover. */
export function findGaps(bounds: SeqRange, ranges: readonly SeqRange[]): SeqRange[] {
  const gaps: SeqRange[] = [];
  let nextSeq = bounds.firstSeq;
  for (const { firstSeq, lastSeq } of ranges) {
    if (firstSeq > bounds.lastSeq) break;
    if (firstSeq > nextSeq) gaps.push({ firstSeq: nextSeq, lastSeq: firstSeq - 1 });
    nextSeq = Math.max(nextSeq, lastSeq + 1);
  }
  if (nextSeq <= bounds.lastSeq) gaps.push({ firstSeq: nextSeq, lastSeq: bounds.lastSeq });
  return gaps;
}
