import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, text } from '../../common/codec/codecs.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import { streamNameMaxBytes } from '../../common/journal-filter.ts';

/*
 * A stream that leaves the table of streams leaves a mark, from which readers learn what they lack.
 * Old marks are merged into marks of their common prefixes, which overstate a loss but hide none.
 */

export const deletionMarkCodec = fields({
  /** A stream or a prefix, as in the key of a floor. */
  key: text({ max: streamNameMaxBytes + 1 }),
  /** No deleted stream under the key had a later entry. */
  last: count(),
  /** The number of the latest removal that has deleted one of them. */
  removal: count(),
});
export type DeletionMark = ValueOf<typeof deletionMarkCodec>;
export type DeletionMarks = PersistentMap<DeletionMark>;

/** The marks of this many recently deleted streams are exact. */
export const exactMarksMin = 1000;
const mergedMarksMax = 500;
export const marksMax = 2000;

export function addMark(marks: DeletionMarks, mark: DeletionMark): DeletionMarks {
  const added = raiseMark(marks, mark);
  if (added.size <= marksMax) return added;
  const old = added
    .values()
    .toSorted((a, b) => a.removal - b.removal || a.last - b.last)
    .slice(0, -exactMarksMin)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const rest = added.withoutAll(old.map(({ key }) => key));
  return mergeMarks(old, mergedMarksMax).reduce(raiseMark, rest);
}

/**
 * Removes the names of deleted streams, below the level `exactErasure`. A key keeps the part that `isInUse` accepts, and one more
 * character, which sets it apart from the remaining streams, unless that would complete the name.
 */
export const shortenMarks = (
  marks: DeletionMarks,
  isInUse: (prefix: string) => boolean,
): DeletionMarks =>
  marks.values().reduce(
    (erased, mark) => {
      const characters = [...mark.key];
      const take = (length: number): string => characters.slice(0, length).join('');
      const unusedLength = binarySearch(1, characters.length + 1, at => !isInUse(take(at)));
      const nameLength = characters.length - Number(mark.key.endsWith('\0'));
      const key = take(unusedLength < nameLength ? unusedLength : unusedLength - 1);
      return raiseMark(erased, { ...mark, key });
    },
    marks.filter(() => false),
  );

const raiseMark = (marks: DeletionMarks, mark: DeletionMark): DeletionMarks =>
  marks.with(mark.key, joinMarks(mark.key, [mark, marks.get(mark.key) ?? mark]));

const joinMarks = (key: string, marks: readonly DeletionMark[]): DeletionMark => ({
  key,
  last: Math.max(...marks.map(({ last }) => last)),
  removal: Math.max(...marks.map(({ removal }) => removal)),
});

/**
 * Reduces sorted marks to at most `limit`. The branches of their common prefix get equal shares, so
 * that many deletions under one prefix do not blur the marks of another.
 */
function mergeMarks(marks: readonly DeletionMark[], limit: number): readonly DeletionMark[] {
  if (marks.length <= limit) return marks;
  const prefix = findCommonPrefix(marks[0]?.key ?? '', marks.at(-1)?.key ?? '');
  const branches = new Map<number | undefined, DeletionMark[]>();
  for (const mark of marks) {
    const character = mark.key.codePointAt(prefix.length);
    const branch = branches.get(character) ?? [];
    branch.push(mark);
    branches.set(character, branch);
  }
  if (branches.size > limit) return [joinMarks(prefix, marks)];
  const merged: DeletionMark[] = [];
  for (const [at, branch] of [...branches.values()].sort((a, b) => a.length - b.length).entries())
    merged.push(...mergeMarks(branch, Math.floor((limit - merged.length) / (branches.size - at))));
  return merged;
}

function findCommonPrefix(first: string, second: string): string {
  let prefix = '';
  for (const character of first) {
    if (!second.startsWith(character, prefix.length)) break;
    prefix += character;
  }
  return prefix;
}
