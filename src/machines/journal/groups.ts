import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, text } from '../../common/codec/codecs.ts';
import { type StreamFilter, streamNameMaxBytes } from '../../common/journal-filter.ts';

/*
 * Each retention rule is a group of entries, and an entry belongs to the rule with the longest
 * matching prefix. The other entries, including those without a stream, are the group ''.
 */

export const groupCodec = text({ max: streamNameMaxBytes });

/**
 * Hides the entries before `before` for which this is the longest matching floor. Floors outlive
 * their rules, so that a change of the rules neither reveals nor hides an entry.
 */
export const groupFloorCodec = fields({ prefix: groupCodec, before: count({ min: 1 }) });
export type GroupFloor = ValueOf<typeof groupFloorCodec>;

type Prefixed = { readonly prefix: string };

/** Returns the item with the longest prefix of a name. The items are sorted by prefix. */
export const findLongest = <Item extends Prefixed>(items: readonly Item[], name = '') =>
  items.findLast(({ prefix }) => name.startsWith(prefix));

export const findGroup = (rules: readonly Prefixed[], stream: string | undefined): string =>
  findLongest(rules, stream)?.prefix ?? '';

export const findGroupFloor = (floors: readonly GroupFloor[], stream: string | undefined): number =>
  findLongest(floors, stream)?.before ?? 1;

/** Returns the number before which the entries of every stream with a prefix are hidden. */
export function findLowestGroupFloor(floors: readonly GroupFloor[], prefix: string): number {
  let lowest = findGroupFloor(floors, prefix);
  for (const floor of floors)
    if (floor.prefix.startsWith(prefix)) lowest = Math.min(lowest, floor.before);
  return lowest;
}

/** Returns the number from which no group's trim has hidden an entry that passes a filter. */
export function findHighestGroupFloor(
  floors: readonly GroupFloor[],
  { stream, prefix = '' }: StreamFilter,
): number {
  const inner = stream === undefined ? floors.filter(floor => floor.prefix.startsWith(prefix)) : [];
  return Math.max(findGroupFloor(floors, stream ?? prefix), ...inner.map(({ before }) => before));
}

/** Returns the fewest floors that also hide the entries of `group` before `before`. */
export function raiseGroupFloor(
  floors: readonly GroupFloor[],
  rules: readonly Prefixed[],
  { group, before }: { readonly group: string; readonly before: number },
): GroupFloor[] {
  const raised: GroupFloor[] = [];
  for (const prefix of listPrefixes(floors, rules)) {
    const lowest = findGroup(rules, prefix) === group ? before : 1;
    const floor = { prefix, before: Math.max(lowest, findGroupFloor(floors, prefix)) };
    if (floor.before !== findLongest(raised, prefix)?.before) raised.push(floor);
  }
  return raised;
}

/** Returns the distinct prefixes of the items and the empty one, sorted. */
export const listPrefixes = (...lists: readonly (readonly Prefixed[])[]): string[] =>
  [...new Set(['', ...lists.flat().map(({ prefix }) => prefix)])].sort((a, b) => (a < b ? -1 : 1));
