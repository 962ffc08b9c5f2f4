import type { SeqRange } from '../../common/seq-range.ts';
import type { BatchExtent } from '../../formats/journal-batch.ts';
import { findGroup } from '../../machines/journal/groups.ts';
import { listLostParts } from '../../machines/journal/lost-ranges.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { findEntryStart } from '../journal/trimmed-entries.ts';

/** A file's tally keeps only the first parts of names that hold this share of it. */
const namedShare = 0.02;

export type GroupTally = {
  sizeBytes: number;
  hiddenBytes: number;
  /** The first entry that is not hidden. */
  oldest: { readonly seq: number; readonly wallMs: number } | undefined;
};

/** The stored bytes of a range of entries. */
export type Tally = {
  readonly groups: ReadonlyMap<string, GroupTally>;
  /** The retained bytes by the first part of their stream's name. */
  readonly prefixes: ReadonlyMap<string, number>;
};

/** The retained part of a batch, and the size of its hidden part. */
export type Share = {
  readonly group: string;
  readonly firstSeq: number;
  readonly endSeq: number;
  readonly sizeBytes: number;
  readonly hiddenBytes: number;
};

/** Returns a function that splits the part of a batch within `range`, in proportion to its entries. */
export function createSplitter(journal: JournalState, range: SeqRange, firstKept: number) {
  const rules = journal.rules.values();
  let known: { stream: string | undefined; group: string; start: number } | undefined;
  return ({ stream, firstSeq, count, sizeBytes }: BatchExtent): Share => {
    // The batches of a file arrive stream by stream.
    if (known === undefined || known.stream !== stream)
      known = { stream, group: findGroup(rules, stream), start: findEntryStart(journal, stream) };
    const [low, endSeq] = [
      Math.max(firstSeq, range.firstSeq),
      Math.min(firstSeq + count, range.lastSeq + 1),
    ];
    const start = Math.min(endSeq, Math.max(low, known.start, firstKept));
    let lostCount = 0;
    for (const lost of listLostParts(journal, { firstSeq: start, lastSeq: endSeq - 1 }))
      lostCount += lost.lastSeq + 1 - lost.firstSeq;
    return {
      group: known.group,
      firstSeq: start,
      endSeq,
      sizeBytes: Math.ceil((sizeBytes * (endSeq - start - lostCount)) / count),
      hiddenBytes: Math.ceil((sizeBytes * (start - low + lostCount)) / count),
    };
  };
}

export async function countTally(
  chunks: AsyncIterable<readonly BatchExtent[]>,
  split: (extent: BatchExtent) => Share,
): Promise<Tally> {
  const groups = new Map<string, GroupTally>();
  const prefixes = new Map<string, number>();
  for await (const chunk of chunks) {
    for (const extent of chunk) {
      const share = split(extent);
      const { sizeBytes, hiddenBytes, firstSeq: seq } = share;
      const oldest = sizeBytes > 0 ? { seq, wallMs: extent.wallMs } : undefined;
      addToGroup(groups, share.group, { sizeBytes, hiddenBytes, oldest });
      if (extent.stream !== undefined) addTo(prefixes, toFirstPart(extent.stream), sizeBytes);
    }
  }
  const minBytes = namedShare * sumOf(groups.values(), 'sizeBytes');
  return { groups, prefixes: new Map([...prefixes].filter(([, size]) => size > minBytes)) };
}

export function addTallies(tallies: readonly Tally[]): Tally {
  const groups = new Map<string, GroupTally>();
  const prefixes = new Map<string, number>();
  for (const tally of tallies) {
    for (const [prefix, group] of tally.groups) addToGroup(groups, prefix, group);
    for (const [prefix, sizeBytes] of tally.prefixes) addTo(prefixes, prefix, sizeBytes);
  }
  return { groups, prefixes };
}

export function sumOf(groups: Iterable<GroupTally>, field: 'sizeBytes' | 'hiddenBytes'): number {
  let sum = 0;
  for (const group of groups) sum += group[field];
  return sum;
}

function addToGroup(groups: Map<string, GroupTally>, prefix: string, added: GroupTally): void {
  const group = groups.get(prefix);
  if (group === undefined) return void groups.set(prefix, { ...added });
  group.sizeBytes += added.sizeBytes;
  group.hiddenBytes += added.hiddenBytes;
  if (added.oldest && added.oldest.seq < (group.oldest?.seq ?? Number.POSITIVE_INFINITY))
    group.oldest = added.oldest;
}

const addTo = (sums: Map<string, number>, key: string, value: number): unknown =>
  sums.set(key, (sums.get(key) ?? 0) + value);

const toFirstPart = (stream: string): string =>
  stream.slice(0, stream.indexOf('/', 1) + 1) || stream;
