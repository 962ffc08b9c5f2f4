import { InnerNodeEditor } from './btree-children.ts';
import {
  type Branch,
  createLeaf,
  findChildIndex,
  type InnerNode,
  type Leaf,
  lowerBound,
  nodeEntriesMax,
  splitEvenly,
} from './btree-node.ts';
import { insert, SplitNode } from './btree-update.ts';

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
  const { from, node } = branch;
  // Scattered keys end up alone in their subtrees, where a merge costs more than it saves.
  if (inserts.end - inserts.first === 1) {
    const result = insert(node, inserts.keys[inserts.first] ?? '', values[inserts.first] as Value);
    return result instanceof SplitNode ? result.toBranches(from) : [{ from, node: result }];
  }
  if (node.children === undefined) return insertInLeaf(from, node, inserts, values);
  return updateChildren(from, node, inserts, (child, slice) => insertAll(child, slice, values));
}

/** Replaces each child in which some of the keys belong with the result of `update`. */
function updateChildren<Value>(
  from: string,
  node: InnerNode<Value>,
  { keys, first, end }: KeySlice,
  update: (child: Branch<Value>, slice: KeySlice) => readonly Branch<Value>[],
): Branch<Value>[] {
  const editor = new InnerNodeEditor(from, node);
  for (let sliceStart = first; sliceStart < end;) {
    const index = findChildIndex(node, keys[sliceStart] ?? '');
    const nextLowerBound = node.keys[index + 1];
    const sliceEnd =
      nextLowerBound === undefined ? end : lowerBound(keys, nextLowerBound, sliceStart + 1, end);
    const slice = { keys, first: sliceStart, end: sliceEnd };
    editor.replaceChild(index, update(editor.getChild(index), slice));
    sliceStart = sliceEnd;
  }
  return editor.finish();
}

/** Merges entries into a leaf, and distributes the result evenly over as many leaves as needed. */
function insertInLeaf<Value>(
  from: string,
  leaf: Leaf<Value>,
  { keys, first, end }: KeySlice,
  values: readonly Value[],
): Branch<Value>[] {
  const mergedKeys: string[] = [];
  const mergedValues: Value[] = [];
  let leafIndex = 0;
  const keepEntriesBefore = (endIndex: number): void => {
    for (; leafIndex < endIndex; leafIndex += 1) {
      mergedKeys.push(leaf.keys[leafIndex] ?? '');
      mergedValues.push(leaf.values[leafIndex] as Value);
    }
  };
  for (let index = first; index < end; index += 1) {
    const key = keys[index] ?? '';
    keepEntriesBefore(lowerBound(leaf.keys, key, leafIndex));
    if (leaf.keys[leafIndex] === key) leafIndex += 1;
    mergedKeys.push(key);
    mergedValues.push(values[index] as Value);
  }
  keepEntriesBefore(leaf.keys.length);
  const valueParts = splitEvenly(mergedValues);
  return splitEvenly(mergedKeys).map((part, index) => ({
    from: index === 0 ? from : (part[0] ?? ''),
    node: createLeaf(part, valueParts[index] ?? []),
  }));
}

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

/**
 * Removes sorted keys, ignoring missing ones, and appends their entries to `removedEntries`.
 * Returns the remaining branches, if any.
 */
export function removeAll<Value>(
  branch: Branch<Value>,
  removals: KeySlice,
  removedEntries: TreeEntry<Value>[],
): Branch<Value>[] {
  const { from, node } = branch;
  if (node.children === undefined) return removeFromLeaf(from, node, removals, removedEntries);
  return updateChildren(from, node, removals, (child, slice) =>
    removeAll(child, slice, removedEntries),
  );
}

function removeFromLeaf<Value>(
  from: string,
  leaf: Leaf<Value>,
  { keys, first, end }: KeySlice,
  removedEntries: TreeEntry<Value>[],
): Branch<Value>[] {
  let { keys: remainingKeys, values } = leaf;
  let leafIndex = 0;
  for (let index = first; index < end;) {
    leafIndex = lowerBound(remainingKeys, keys[index] ?? '', leafIndex);
    // Adjacent keys are removed with one copy.
    let count = 0;
    while (index + count < end && remainingKeys[leafIndex + count] === keys[index + count]) {
      removedEntries.push([keys[index + count] ?? '', values[leafIndex + count] as Value]);
      count += 1;
    }
    index += Math.max(1, count);
    if (count === 0) continue;
    remainingKeys = remainingKeys.toSpliced(leafIndex, count);
    values = values.toSpliced(leafIndex, count);
  }
  return remainingKeys.length === 0 ? [] : [{ from, node: createLeaf(remainingKeys, values) }];
}

/** Keeps only the entries whose value satisfies `isKept`. Returns the remaining branches. */
export function filterAll<Value>(
  branch: Branch<Value>,
  isKept: (value: Value) => boolean,
): Branch<Value>[] {
  const { from, node } = branch;
  if (node.children === undefined) {
    const values = node.values.filter(isKept);
    if (values.length === node.size) return [branch];
    if (values.length === 0) return [];
    const keys = node.keys.filter((_, index) => isKept(node.values[index] as Value));
    return [{ from, node: createLeaf(keys, values) }];
  }
  const editor = new InnerNodeEditor(from, node);
  for (let index = 0; index < node.children.length; index += 1)
    editor.replaceChild(index, filterAll(editor.getChild(index), isKept));
  return editor.finish();
}

/** Removes the keys in `[start, end)`. Returns the remaining branches, if any. */
export function removeRange<Value>(
  { from, node }: Branch<Value>,
  start: string,
  end: string,
): Branch<Value>[] {
  if (node.children === undefined) return trimLeaf(from, node, start, end);
  const editor = new InnerNodeEditor(from, node);
  // Trim the children at both ends of the range, and drop those in between.
  const [first, last] = [findChildIndex(node, start), findChildIndex(node, end)];
  for (let index = first; index <= last; index += 1) {
    const isBoundary = index === first || index === last;
    editor.replaceChild(index, isBoundary ? removeRange(editor.getChild(index), start, end) : []);
  }
  return editor.finish();
}

function trimLeaf<Value>(
  from: string,
  leaf: Leaf<Value>,
  start: string,
  end: string,
): Branch<Value>[] {
  const [first, last] = [lowerBound(leaf.keys, start), lowerBound(leaf.keys, end)];
  const keys = leaf.keys.toSpliced(first, last - first);
  const values = leaf.values.toSpliced(first, last - first);
  return keys.length === 0 ? [] : [{ from, node: createLeaf(keys, values) }];
}
