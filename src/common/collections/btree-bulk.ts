import {
  type Branch,
  buildParents,
  createLeaf,
  findChildIndex,
  type InnerNode,
  type Leaf,
  lowerBound,
  nodeEntriesMax,
  nodeEntriesMin,
  splitEvenly,
} from './btree-node.ts';
import { mergeNodes } from './btree-update.ts';

/* Bulk B+ tree operations, which copy each affected node only once. */

export type TreeEntry<Value> = readonly [string, Value];

/** The range `[first, end)` of an ascending array of keys. */
type KeySlice = { readonly keys: readonly string[]; readonly first: number; readonly end: number };

/** Inserts sorted, unique keys with their values. Returns the branches that replace `branch`. */
export function insertAll<Value>(
  branch: Branch<Value>,
  inserts: KeySlice,
  values: readonly Value[],
): Branch<Value>[] {
  if (inserts.first === inserts.end) return [branch];
  const { from, node } = branch;
  if (node.children === undefined) return buildLeaves(from, mergeEntries(node, inserts, values));
  const children: Branch<Value>[] = [];
  for (const { subtree, slice } of partitionByChild(from, node, inserts)) {
    for (const child of insertAll(subtree, slice, values)) children.push(child);
  }
  return buildParents(children);
}

/** Yields each child of a node with the slice of keys that belongs in it. */
function* partitionByChild<Value>(
  from: string,
  node: InnerNode<Value>,
  { keys, first, end }: KeySlice,
): Generator<{ readonly subtree: Branch<Value>; readonly slice: KeySlice }> {
  let sliceStart = first;
  for (const [index, child] of node.children.entries()) {
    const nextLowerBound = node.keys[index + 1];
    const sliceEnd =
      nextLowerBound === undefined
        ? end
        : Math.min(end, gallopLowerBound(keys, nextLowerBound, sliceStart));
    const subtree = { from: index === 0 ? from : (node.keys[index] ?? ''), node: child };
    yield { subtree, slice: { keys, first: sliceStart, end: sliceEnd } };
    sliceStart = sliceEnd;
  }
}

function mergeEntries<Value>(
  leaf: Leaf<Value>,
  { keys, first, end }: KeySlice,
  values: readonly Value[],
): TreeEntry<Value>[] {
  const mergedEntries: TreeEntry<Value>[] = [];
  let index = 0;
  for (let insertIndex = first; insertIndex < end; insertIndex += 1) {
    const key = keys[insertIndex] ?? '';
    for (; (leaf.keys[index] ?? key) < key; index += 1) mergedEntries.push(entryAt(leaf, index));
    if (leaf.keys[index] === key) index += 1;
    mergedEntries.push([key, values[insertIndex] as Value]);
  }
  for (; index < leaf.keys.length; index += 1) mergedEntries.push(entryAt(leaf, index));
  return mergedEntries;
}

const entryAt = <Value>({ keys, values }: Leaf<Value>, index: number): TreeEntry<Value> => [
  keys[index] ?? '',
  values[index] as Value,
];

/** Packs sorted entries into full leaves, without buffering the input. */
export function packLeaves<Value>(entries: Iterable<TreeEntry<Value>>): Branch<Value>[] {
  const leaves: Branch<Value>[] = [];
  let keys: string[] = [];
  let values: Value[] = [];
  const flushLeaf = (): void => {
    if (keys.length > 0) leaves.push({ from: keys[0] ?? '', node: createLeaf(keys, values) });
    keys = [];
    values = [];
  };
  for (const [key, value] of entries) {
    keys.push(key);
    values.push(value);
    if (keys.length === nodeEntriesMax) flushLeaf();
  }
  flushLeaf();
  return leaves;
}

/** Distributes entries evenly over leaves. `from` is the lower bound of the first leaf. */
function buildLeaves<Value>(from: string, entries: readonly TreeEntry<Value>[]): Branch<Value>[] {
  return splitEvenly(entries).map((part, index) => {
    const keys = part.map(([key]) => key);
    const node = createLeaf(
      keys,
      part.map(([, value]) => value),
    );
    return { from: index === 0 ? from : (keys[0] ?? ''), node };
  });
}

/**
 * Removes sorted keys, ignoring missing ones, and appends their entries to `removedEntries`.
 * Returns the remaining branches, if any.
 */
export function removeAll<Value>(
  branch: Branch<Value>,
  removals: KeySlice,
  removedEntries: TreeEntry<Value>[],
): Branch<Value>[] {
  if (removals.first === removals.end) return [branch];
  const { from, node } = branch;
  if (node.children === undefined) return removeFromLeaf(from, node, removals, removedEntries);
  const children: Branch<Value>[] = [];
  for (const { subtree, slice } of partitionByChild(from, node, removals)) {
    for (const child of removeAll(subtree, slice, removedEntries)) appendOrMerge(children, child);
  }
  return buildParents(children);
}

function removeFromLeaf<Value>(
  from: string,
  leaf: Leaf<Value>,
  { keys, first, end }: KeySlice,
  removedEntries: TreeEntry<Value>[],
): Branch<Value>[] {
  const remainingKeys: string[] = [];
  const values: Value[] = [];
  let index = first;
  for (let leafIndex = 0; leafIndex < leaf.keys.length; leafIndex += 1) {
    const key = leaf.keys[leafIndex] ?? '';
    while (index < end && keys[index] !== key && (keys[index] ?? key) < key) index += 1;
    if (index < end && keys[index] === key) {
      removedEntries.push([key, leaf.values[leafIndex] as Value]);
      index += 1;
    } else {
      remainingKeys.push(key);
      values.push(leaf.values[leafIndex] as Value);
    }
  }
  return remainingKeys.length === 0 ? [] : [{ from, node: createLeaf(remainingKeys, values) }];
}

/**
 * Returns the first index whose key is at least `key`. Uses exponential search, which beats binary
 * search when the result is close to `from`.
 */
function gallopLowerBound(keys: readonly string[], key: string, from: number): number {
  let step = 1;
  while ((keys[from + step] ?? key) < key) step *= 2;
  return lowerBound(keys, key, from, Math.min(keys.length, from + step));
}

/** Removes the keys in `[start, end)`. Returns the remaining branches, if any. */
export function removeRange<Value>(
  { from, node }: Branch<Value>,
  start: string,
  end: string,
): Branch<Value>[] {
  if (node.children === undefined) return trimLeaf(from, node, start, end);
  const children: Branch<Value>[] = [];
  // Trim the children at both ends of the range, and drop those in between.
  const boundaryIndexes = [findChildIndex(node, start), findChildIndex(node, end)] as const;
  for (const [index, child] of node.children.entries()) {
    if (index > boundaryIndexes[0] && index < boundaryIndexes[1]) continue;
    const subtree = { from: index === 0 ? from : (node.keys[index] ?? ''), node: child };
    const remainingBranches = boundaryIndexes.includes(index)
      ? removeRange(subtree, start, end)
      : [subtree];
    for (const child of remainingBranches) appendOrMerge(children, child);
  }
  return buildParents(children);
}

function trimLeaf<Value>(
  from: string,
  leaf: Leaf<Value>,
  start: string,
  end: string,
): Branch<Value>[] {
  const [first, last] = [lowerBound(leaf.keys, start), lowerBound(leaf.keys, end)];
  const keys = [...leaf.keys.slice(0, first), ...leaf.keys.slice(last)];
  const values = [...leaf.values.slice(0, first), ...leaf.values.slice(last)];
  return keys.length === 0 ? [] : [{ from, node: createLeaf(keys, values) }];
}

/** Appends a branch, merging it with the previous one if either is underfull and both fit. */
function appendOrMerge<Value>(branches: Branch<Value>[], branch: Branch<Value>): void {
  const previousBranch = branches.at(-1);
  const lengths = [branch, previousBranch ?? branch].map(({ node }) => node.keys.length);
  const [length = 0, lastLength = 0] = lengths;
  if (
    previousBranch !== undefined &&
    Math.min(length, lastLength) < nodeEntriesMin &&
    length + lastLength <= nodeEntriesMax
  ) {
    const node = mergeNodes(previousBranch.node, branch.from, branch.node);
    branches[branches.length - 1] = { from: previousBranch.from, node };
  } else branches.push(branch);
}
