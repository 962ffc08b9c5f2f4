import { type ByteString, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { type BatchSelection, overlapsPeriod, withRange } from '../../../common/journal-filter.ts';
import { allBatchesName, PageCursor, type Place } from './format.ts';
import type { IndexRun, KeyRange } from './run.ts';

/** A low estimate of the places in a leaf that has few names. */
const placesPerLeaf = 100;
/** The places of a prefix are in the order of its names, so a search must read all its leaves. */
const prefixLeavesMax = 16;
const probeLeavesMax = 64;
const allBatches: KeyRange = { low: allBatchesName, high: allBatchesName };

export type Period = { readonly minMs: number; readonly maxMs: number };

/** The leaves of one run that hold the places of a selection. */
export type Probe = {
  readonly run: IndexRun;
  /** The start of the requested selection, or all of it. */
  readonly selection: BatchSelection;
  readonly keys: KeyRange;
  readonly leaves: readonly { readonly ordinal: number }[];
  /** Selects from the list of all batches those that these leaves list by name. */
  readonly nameLeaves?: { readonly first: number; readonly last: number } | undefined;
  /** A low estimate of the number of places. */
  readonly expectedCount: number;
};

/**
 * Chooses the leaves for about the first `count` places of a selection. Resolves to undefined if a
 * run of several files is too coarse for that. The selection is then so dense, or its period so
 * near, that a search of the run's children wastes little.
 */
export async function planProbe(
  run: IndexRun,
  isOfOneFile: boolean,
  selection: BatchSelection,
  count: number,
  { minMs, maxMs }: Period = run.header,
): Promise<Probe | undefined> {
  const { stream, prefix } = selection;
  if (!overlapsPeriod(selection, minMs, maxMs))
    return { run, selection, keys: allBatches, leaves: [], expectedCount: 0 };
  if (stream !== undefined) {
    const name = encodeUtf8(stream);
    return planName(run, { low: name, high: name }, selection, count);
  }
  if (prefix === undefined)
    return isOfOneFile ? planName(run, allBatches, selection, count) : undefined;
  // This byte does not occur in UTF-8.
  const keys = { low: encodeUtf8(prefix), high: `${encodeUtf8(prefix)}\xfe` as ByteString };
  const leaves = await run.listLeaves(keys, selection, prefixLeavesMax + 1);
  if (leaves.length <= prefixLeavesMax)
    return { run, selection, keys, leaves, expectedCount: estimatePlaces(leaves.length) };
  if (!isOfOneFile) return undefined;
  const opposite = { ...selection, isDescending: !selection.isDescending };
  const ends = [leaves[0], ...(await run.listLeaves(keys, opposite, 1))];
  const ordinals = ends.map(leaf => leaf?.ordinal ?? 0);
  const nameLeaves = { first: Math.min(...ordinals), last: Math.max(...ordinals) };
  // About half of the leaves list batches by name.
  const density = Math.min(1, (2 * (nameLeaves.last - nameLeaves.first + 1)) / run.leafCount);
  const probe = await planName(run, allBatches, selection, count / density);
  return { ...probe, nameLeaves, expectedCount: probe.expectedCount * density };
}

/** The places of one name are in sequence order, so a search reads only as many as it needs. */
async function planName(
  run: IndexRun,
  keys: KeyRange,
  selection: BatchSelection,
  count: number,
): Promise<Probe> {
  const leafCount = Math.min(probeLeavesMax, Math.ceil(count / placesPerLeaf));
  const leaves = await run.listLeaves(keys, selection, leafCount + 1);
  const [next] = leaves.splice(leafCount);
  if (next === undefined)
    return { run, selection, keys, leaves, expectedCount: estimatePlaces(leaves.length) };
  const start = selection.isDescending
    ? withRange(selection, leaves.at(-1)?.firstSeq ?? 0, selection.lastSeq)
    : withRange(selection, selection.firstSeq, next.firstSeq - 1);
  return { run, selection: start, keys, leaves, expectedCount: count };
}

/** The first and the last leaf may hold mostly other names. */
const estimatePlaces = (leafCount: number): number =>
  leafCount <= 2 ? leafCount : (leafCount - 2) * placesPerLeaf;

/** Returns the places of a probe, in the order of its selection. */
export async function readPlaces(probe: Probe): Promise<Place[]> {
  const { run, selection, keys, leaves, nameLeaves } = probe;
  const { firstSeq, lastSeq, isDescending } = selection;
  const { first = -1, last = Number.POSITIVE_INFINITY } = nameLeaves ?? {};
  const places: Place[] = [];
  const addIfSelected = (place: Place): void => {
    const isSelected =
      place.nameLeaf > first &&
      place.nameLeaf <= last + 1 &&
      place.firstSeq <= lastSeq &&
      place.firstSeq + place.count > firstSeq &&
      overlapsPeriod(selection, place.wallMs, place.wallMs);
    if (isSelected) places.push(place);
  };
  const pages = await Promise.all(leaves.map(({ ordinal }) => run.getLeaf(ordinal)));
  for (const page of isDescending ? pages.reverse() : pages) {
    for (const cursor = new PageCursor(page); cursor.advance();) {
      if (cursor.compareName(keys.low) < 0) continue;
      if (cursor.compareName(keys.high) > 0) break;
      cursor.readPlaces(run.identity, addIfSelected);
    }
  }
  if (keys.low !== keys.high) places.sort((a, b) => a.firstSeq - b.firstSeq);
  return isDescending ? places.reverse() : places;
}
