import { formatRanges, type SeqRange, type SeqRanges } from '../common/seq-range.ts';

/* How backups collect and report the journal entries that they lack. */

/** Appends a range to a list, and joins it with the last one if they touch. */
export function pushRange(ranges: SeqRange[], { firstSeq, lastSeq }: SeqRange): void {
  const previous = ranges.at(-1)?.lastSeq === firstSeq - 1 ? ranges.pop() : undefined;
  ranges.push({ firstSeq: previous?.firstSeq ?? firstSeq, lastSeq });
}

export const describeEntries = (ranges: SeqRanges): string =>
  `journal entries ${formatRanges(ranges)}`;

/** Converts ranges to the form that `--json` prints. */
export const toRangeBodies = (
  ranges: readonly SeqRange[],
): { readonly first_seq: number; readonly last_seq: number }[] =>
  ranges.map(({ firstSeq, lastSeq }) => ({ first_seq: firstSeq, last_seq: lastSeq }));

/** What an operator can do about entries that no server has. */
export const missingEntriesRemedy =
  'fill them from a backup with "gossip-raft journal repair --from BACKUP", or give them up with ' +
  '"gossip-raft journal declare-lost FIRST LAST"';
