import { type ArraySegment, type ObjectStep, type Patch, patchKinds } from './patch.ts';
import {
  isContainer,
  isIndex,
  listProperties,
  type Property,
  type StoredObject,
  type StoredValue,
  toPlainValue,
} from './stored-value.ts';

/**
 * Returns the patch from `before` to `after` as JSON text: undefined if they are equal, and null if
 * it would have more than `maxBytes`. Parts that they share are not visited.
 */
export function createPatch(
  before: StoredValue | undefined,
  after: StoredValue,
  maxBytes: number,
): string | undefined | null {
  const budget = { remainingBytes: maxBytes };
  const patch = diffValue(before, after, budget);
  if (patch === keep) return undefined;
  if (budget.remainingBytes < 0) return null;
  const json = JSON.stringify(patch);
  return Buffer.byteLength(json) <= maxBytes ? json : null;
}

/** An upper bound of the bytes that the patch may still take. */
type Budget = { remainingBytes: number };

const keep: Patch = [];

function diffValue(before: StoredValue | undefined, after: StoredValue, budget: Budget): Patch {
  if (before === after) return keep;
  if (isContainer(before) && isContainer(after) && budget.remainingBytes >= 0) {
    if (before.properties && after.properties) return diffObject(before, after, budget);
    if (!before.properties && !after.properties)
      return diffArray(before.items, after.items, budget);
  }
  return [patchKinds.replace, toPlainValue(after, budget)];
}

const byOrder = (a: Property, b: Property): number => a.order - b.order;

function diffObject(before: StoredObject, after: StoredObject, budget: Budget): Patch {
  // Listing what remains is then shorter than listing what was deleted.
  const isMostlyDeleted = 2 * after.properties.size < before.properties.size;
  const differences = isMostlyDeleted ? [] : after.properties.differences(before.properties);
  const sources = new Map<StoredValue, string>();
  for (const { key, before: old } of differences) {
    if (isContainer(old?.value)) sources.set(old.value, key);
  }
  const toStep = ({ key, value }: Property): ObjectStep => {
    const old = before.properties.get(key)?.value;
    const source = old === value ? undefined : sources.get(value);
    return source === undefined ? [key, diffValue(old, value, budget)] : [key, keep, source];
  };
  if (isMostlyDeleted) {
    return [patchKinds.rebuildObject, listProperties(after).toSorted(byOrder).map(toStep)];
  }
  const steps = differences.filter(({ after }) => !after).map(({ key }): ObjectStep => [key]);
  const changed = differences.map(({ after }) => after).filter(property => property !== undefined);
  for (const { property, isMoved } of listPlacements(before, after, changed)) {
    const step = toStep(property);
    if (isMoved) steps.push([property.key], step);
    else if (step[1] !== keep || step[2] !== undefined) steps.push(step);
  }
  return steps.length === 0 ? keep : [patchKinds.updateObject, steps];
}

/**
 * Lists the properties that may need a step, in order. An existing property is moved if it must be
 * added again at the end to get its place.
 */
function listPlacements(
  before: StoredObject,
  after: StoredObject,
  changed: readonly Property[],
): { readonly property: Property; readonly isMoved: boolean }[] {
  const getOldOrder = ({ key }: Property): number | undefined => before.properties.get(key)?.order;
  // A draft keeps the numbers of its properties. A copy, as from spread syntax, has new ones.
  const hasSameNumbers = changed.every(
    property => property.order >= before.nextOrder || property.order === getOldOrder(property),
  );
  let lastOrder = -1;
  return (hasSameNumbers ? changed : listProperties(after)).toSorted(byOrder).map(property => {
    const oldOrder = getOldOrder(property);
    // JavaScript lists such keys by their value.
    if (isIndex(property.key)) return { property, isMoved: false };
    const isInPlace =
      oldOrder !== undefined &&
      (hasSameNumbers ? oldOrder === property.order : oldOrder > lastOrder);
    lastOrder = isInPlace ? oldOrder : Number.POSITIVE_INFINITY;
    return { property, isMoved: oldOrder !== undefined && !isInPlace };
  });
}

type Items = readonly StoredValue[];

function diffArray(before: Items, after: Items, budget: Budget): Patch {
  const segments: ArraySegment[] = [];
  const finder = new ItemFinder(before, after);
  let isEqual = before.length === after.length;
  /** An item's position in `before` minus its position in `after`, for the last copied items. */
  let offset = 0;
  for (let index = 0; index < after.length && budget.remainingBytes >= 0;) {
    const item = after[index] as StoredValue;
    if (before[index + offset] !== item) offset = finder.findOffset(index, offset);
    const start = index + offset;
    const count = countEqual(before, start, after, index, after.length);
    const countOrPatch = count > 0 ? count : diffValue(before[start], item, budget);
    segments.push([start, countOrPatch]);
    isEqual &&= offset === 0 && (count > 0 || countOrPatch === keep);
    index += Math.max(1, count);
  }
  return isEqual && budget.remainingBytes >= 0 ? keep : [patchKinds.array, segments];
}

function countEqual(a: Items, aStart: number, b: Items, bStart: number, max: number): number {
  const end = aStart < 0 ? 0 : Math.min(max, a.length - aStart, b.length - bStart);
  let count = 0;
  while (count < end && a[aStart + count] === b[bStart + count]) count += 1;
  return count;
}

/** Equal scalars can be a coincidence, so a match is judged by this many items. */
const matchLength = 16;
const nearbyOffsets = [1, -1, 2, -2, 3, -3, 4, -4];
/** After this many searches through the array, an index of it is faster. */
const searchesMax = 8;

/** Finds where the items of a changed array were before. */
class ItemFinder {
  readonly #before: Items;
  readonly #after: Items;
  #searchCount = 0;
  #positions: Map<StoredValue, number> | undefined;

  constructor(before: Items, after: Items) {
    this.#before = before;
    this.#after = after;
  }

  /** Returns the offset at which most items from `index` on match. It prefers `offset`. */
  findOffset(index: number, offset: number): number {
    const [before, after] = [this.#before, this.#after];
    const item = after[index] as StoredValue;
    const position = this.#findPosition(item);
    if (position === undefined) return offset;
    const candidates = [
      ...nearbyOffsets.map(step => offset + step),
      before.length - after.length,
      position - index,
    ];
    let best = offset;
    // If the items that follow still match, only this one was replaced.
    let bestCount = isContainer(item)
      ? 0
      : countEqual(before, index + offset + 1, after, index + 1, matchLength);
    for (const candidate of candidates) {
      const count = countEqual(before, index + candidate, after, index, matchLength);
      if (count > bestCount) [best, bestCount] = [candidate, count];
    }
    return best;
  }

  #findPosition(item: StoredValue): number | undefined {
    this.#searchCount += 1;
    if (this.#searchCount <= searchesMax) {
      const position = this.#before.indexOf(item);
      return position < 0 ? undefined : position;
    }
    this.#positions ??= new Map(this.#before.map((value, position) => [value, position]));
    return this.#positions.get(item);
  }
}
