/** An inclusive range of journal sequence numbers. */
export type SeqRange = { readonly firstSeq: number; readonly lastSeq: number };

export const overlaps = (a: SeqRange, b: SeqRange): boolean =>
  a.firstSeq <= b.lastSeq && b.firstSeq <= a.lastSeq;

/** A set of sequence numbers, as ascending ranges that do not overlap. */
export type SeqRanges = readonly SeqRange[];

const listedRangesMax = 5;

/** Returns the numbers of `ranges` that are not in `removed`. */
export function subtractRanges(ranges: SeqRanges, removed: SeqRanges): SeqRange[] {
  const rest: SeqRange[] = [];
  let at = 0;
  for (const range of ranges) {
    let { firstSeq } = range;
    for (let next = removed[at]; next !== undefined; next = removed[++at]) {
      if (next.firstSeq > range.lastSeq) break;
      if (next.firstSeq > firstSeq) rest.push({ firstSeq, lastSeq: next.firstSeq - 1 });
      firstSeq = Math.max(firstSeq, next.lastSeq + 1);
      // It can reach into the next range too.
      if (next.lastSeq > range.lastSeq) break;
    }
    if (firstSeq <= range.lastSeq) rest.push({ firstSeq, lastSeq: range.lastSeq });
  }
  return rest;
}

/** Returns the parts of `bounds` that the ascending `ranges` do not cover. These may overlap. */
export const findGaps = (bounds: SeqRange, ranges: readonly SeqRange[]): SeqRange[] =>
  subtractRanges([bounds], ranges);

export const intersectRanges = (first: SeqRanges, second: SeqRanges): SeqRange[] =>
  subtractRanges(first, subtractRanges(first, second));

/** Returns a text such as `1 to 20, 35 to 35`, with the first few ranges. */
export function formatRanges(ranges: SeqRanges): string {
  const listed = ranges.slice(0, listedRangesMax);
  const rest =
    ranges.length > listed.length ? ` and ${ranges.length - listed.length} more ranges` : '';
  return listed.map(({ firstSeq, lastSeq }) => `${firstSeq} to ${lastSeq}`).join(', ') + rest;
}
