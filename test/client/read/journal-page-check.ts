import { findGap } from '../../../src/formats/journal-gap.ts';

/** A journal page, reduced to its sequence numbers. */
type Page = {
  readonly from: number;
  readonly firstKept: number;
  readonly lastSeq: number;
  readonly seqs: readonly number[];
};

const findPageGap = ({ seqs, from, ...page }: Page): number | undefined =>
  findGap({ ...page, entries: seqs.map(seq => ({ seq })) }, from);

/** Checks `findGap` on all small pages and describes the first wrong result, if any. */
export function checkPages(): string | undefined {
  for (let from = 1; from <= 6; from += 1) {
    for (let firstKept = 1; firstKept <= 6; firstKept += 1) {
      for (let length = 1; length <= 5; length += 1) {
        const start = Math.max(from, firstKept);
        const seqs = Array.from({ length }, (_, index) => start + index);
        const page = { from, firstKept, lastSeq: start + length - 1, seqs };
        const failure = checkPage(page);
        if (failure !== undefined) return `${JSON.stringify(page)}: ${failure}`;
      }
    }
  }
  const dropped = { from: 3, firstKept: 5, lastSeq: 9, seqs: [3, 4, 5] };
  if (findPageGap(dropped) !== undefined)
    return 'entries dropped during the read were reported as a gap';
  return findPageGap({ from: 3, firstKept: 1, lastSeq: 2, seqs: [] }) === undefined
    ? undefined
    : 'an empty page past the end was reported as a gap';
}

function checkPage(page: Page): string | undefined {
  const { seqs } = page;
  if (findPageGap(page) !== undefined) return 'a complete page was reported to have a gap';
  // Removing the last entry only shortens the page; removing any other leaves a gap.
  for (const [index, removed] of seqs.entries()) {
    const rest = seqs.filter((_, other) => other !== index);
    const expected = rest.length === 0 || index < seqs.length - 1 ? removed : undefined;
    if (findPageGap({ ...page, seqs: rest }) !== expected)
      return `wrong result after removing entry ${removed}`;
  }
  const shifted = seqs.map(seq => seq + 1);
  return findPageGap({ ...page, seqs: shifted }) === seqs[0]
    ? undefined
    : 'a late start was not reported as a gap';
}
