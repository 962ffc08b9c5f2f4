import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list, text } from '../../common/codec/codecs.ts';
import { murmur3 } from '../../common/codec/murmur3.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { streamNameMaxBytes } from '../../common/journal-filter.ts';
import type { RemovedScope } from '../../common/journal-position.ts';
import { addMark, marksMax } from './deletion-marks.ts';
import { fromFloorKey } from './floors.ts';
import { hasStreams, type StreamTable, toNameRange } from './streams.ts';

/*
 * An erasure removes the names of deleted streams from their marks, and must still stop only their
 * readers. "Erased marks" in docs/internals/journal.md has the argument.
 */

/** The readers of deeper levels of a name are not told apart. */
const digestsMax = 8;

export const erasedMarkCodec = fields({
  /** The start of the former key. */
  key: text({ max: streamNameMaxBytes + 1 }),
  last: count(),
  removal: count(),
  /** A hash of each level of the former key that is longer than `key`. */
  digests: list(count({ max: 2 ** 32 - 1 })),
  /** The journal's last entry when the key was shortened. */
  erasedAt: count(),
});
export type ErasedMark = ValueOf<typeof erasedMarkCodec>;

type ErasableTable = StreamTable & {
  readonly lastSeq: number;
  readonly erasedMarks: readonly ErasedMark[];
};

/** Shortens the keys that are not in use. A repetition changes nothing, unless more streams have gone. */
export function eraseMarks<Table extends ErasableTable>(journal: Table): Table {
  const erasedAt = journal.lastSeq;
  const erase = (mark: ErasedMark): ErasedMark => {
    const key = shortenKey(journal, mark.key);
    if (key === mark.key) return mark;
    const digests = [...listDigests(mark.key, key), ...mark.digests].slice(0, digestsMax);
    return { ...mark, key, digests, erasedAt };
  };
  const unused = journal.deletionMarks
    .values()
    .filter(({ key }) => shortenKey(journal, key) !== key);
  const erased = [
    ...journal.erasedMarks,
    ...unused.map(mark => ({ ...mark, digests: [], erasedAt })),
  ]
    .map(erase)
    .sort((a, b) => a.removal - b.removal || a.last - b.last);
  // The oldest become marks of their keys, which overstate a loss but hide none.
  const deletionMarks = erased
    .slice(0, -marksMax)
    .map(({ key, last, removal }) => ({ key, last, removal }))
    .reduce(addMark, journal.deletionMarks.withoutAll(unused.map(({ key }) => key)));
  return { ...journal, deletionMarks, erasedMarks: erased.slice(-marksMax) };
}

/** Returns the scopes within a reader's key in which an erased stream may have reached `from`. */
export function listErased(
  { erasedMarks, streams }: ErasableTable,
  key: string,
  { from, asOf }: { readonly from: number; readonly asOf: number },
): RemovedScope[] {
  const digestsByStart = new Map<string, number[]>();
  const mayHaveMatched = (mark: ErasedMark): boolean => {
    if (mark.key.startsWith(key)) return true;
    if (!key.startsWith(mark.key)) return false;
    const own = digestsByStart.getOrInsertComputed(mark.key, start => listDigests(key, start));
    if (own.some((digest, at) => digest !== (mark.digests[at] ?? digest))) return false;
    // The mark would have kept a prefix that was in use at its erasure.
    return !streams.hasBegunBefore(toNameRange(fromFloorKey(key)), mark.erasedAt + 1);
  };
  return erasedMarks
    .filter(mark => mark.last >= from && mark.removal > asOf && mayHaveMatched(mark))
    .map(mark => ({ key: mark.key.startsWith(key) ? mark.key : key, last: mark.last }));
}

/**
 * Returns the part of a key that a stream still uses, and one more character, unless that would
 * complete a level of the name. The first character always stays, because an empty key covers every stream.
 */
function shortenKey(journal: StreamTable, key: string): string {
  const characters = [...key];
  const take = (length: number): string => characters.slice(0, length).join('');
  const isUnused = (length: number): boolean => !hasStreams(journal, fromFloorKey(take(length)));
  const unusedLength = binarySearch(1, characters.length + 1, isUnused);
  const completesLevel = characters.slice(unusedLength - 1, unusedLength + 1).some(endsLevel);
  return take(Math.max(1, completesLevel ? unusedLength - 1 : unusedLength));
}

const endsLevel = (character: string | undefined): boolean =>
  character === '/' || character === '\0';

/** Hashes each start of a key that ends with a slash or the name, and is longer than `start`. */
function listDigests(key: string, start: string): number[] {
  const digests: number[] = [];
  for (let at = start.length; at < key.length; at += 1)
    if (endsLevel(key[at])) digests.push(murmur3(key.slice(0, at + 1))[0] >>> 0);
  return digests;
}
