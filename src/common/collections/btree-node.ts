/**
 * A node is split above `nodeEntriesMax` entries or children, and merged below `nodeEntriesMin`.
 */
export const nodeEntriesMax = 32;
export const nodeEntriesMin = 8;

export type Leaf<Value> = {
  readonly keys: readonly string[];
  readonly values: readonly Value[];
  readonly children: undefined;
  /** Number of entries in this subtree. */
  readonly size: number;
};
export type InnerNode<Value> = {
  /** `keys[i]` is a lower bound for the keys in `children[i]`, except that `keys[0]` is unused. */
  readonly keys: readonly string[];
  readonly values: undefined;
  readonly children: readonly Node<Value>[];
  readonly size: number;
};
/** An immutable B+ tree node. An update copies the nodes on the path from the root. */
export type Node<Value> = Leaf<Value> | InnerNode<Value>;

/** A node with an inclusive lower bound for its keys. */
export type Branch<Value> = { readonly from: string; readonly node: Node<Value> };

export const createLeaf = <Value>(
  keys: readonly string[],
  values: readonly Value[],
): Leaf<Value> => ({
  keys,
  values,
  children: undefined,
  size: keys.length,
});

export function createInner<Value>(
  keys: readonly string[],
  children: readonly Node<Value>[],
): InnerNode<Value> {
  let size = 0;
  for (const child of children) size += child.size;
  return { keys, values: undefined, children, size };
}

/**
 * Returns the first index in `[from, end)` whose key is at least `key`. This duplicates
 * `binarySearch`, because a callback per comparison makes lookups in large maps 25% slower.
 */
export function lowerBound(
  keys: readonly string[],
  key: string,
  from = 0,
  end = keys.length,
): number {
  let low = from;
  let high = end;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((keys[middle] ?? '') < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the index of the child in which `key` belongs. */
export function findChildIndex<Value>({ keys }: InnerNode<Value>, key: string): number {
  // Skip `keys[0]`: after smaller keys are inserted and split off, it can exceed `keys[1]`.
  const index = lowerBound(keys, key, 1);
  return keys[index] === key ? index : index - 1;
}

/** Adds parent levels above the given sibling nodes until a single root remains. */
export function buildRoot<Value>(branches: readonly Branch<Value>[]): Node<Value> {
  let level = branches;
  while (level.length > 1) level = buildParents(level);
  return collapseRoot(level[0]?.node ?? createLeaf([], []));
}

/** Groups branches of one level under new parent nodes. */
export function buildParents<Value>(branches: readonly Branch<Value>[]): Branch<Value>[] {
  const parents: Branch<Value>[] = [];
  for (const part of splitEvenly(branches)) {
    const keys = part.map(({ from }) => from);
    const children = part.map(({ node }) => node);
    parents.push({ from: keys[0] ?? '', node: createInner(keys, children) });
  }
  return parents;
}

/** Splits items evenly into the fewest parts of at most `nodeEntriesMax` items. */
export function splitEvenly<Item>(items: readonly Item[]): (readonly Item[])[] {
  const partCount = Math.ceil(items.length / nodeEntriesMax);
  const parts: (readonly Item[])[] = [];
  for (let part = 0; part < partCount; part += 1) {
    const from = Math.floor((part * items.length) / partCount);
    parts.push(items.slice(from, Math.floor(((part + 1) * items.length) / partCount)));
  }
  return parts;
}

/** Removes root nodes that have only one child. */
export function collapseRoot<Value>(root: Node<Value>): Node<Value> {
  let node = root;
  while (node.children !== undefined && node.children.length <= 1) {
    node = node.children[0] ?? createLeaf([], []);
  }
  return node;
}

/** Returns the number of keys less than `key`. */
export function getRank<Value>(root: Node<Value>, key: string): number {
  let rank = 0;
  let node = root;
  while (node.children !== undefined) {
    const index = findChildIndex(node, key);
    for (let siblingIndex = 0; siblingIndex < index; siblingIndex += 1)
      rank += node.children[siblingIndex]?.size ?? 0;
    const child: Node<Value> | undefined = node.children[index];
    if (child === undefined) return rank;
    node = child;
  }
  return rank + lowerBound(node.keys, key);
}

/** The inverse of `getRank`. */
export function findKeyAt<Value>(node: Node<Value>, rank: number): string | undefined {
  if (node.children === undefined) return node.keys[rank];
  let remaining = rank;
  for (const child of node.children) {
    if (remaining < child.size) return findKeyAt(child, remaining);
    remaining -= child.size;
  }
  return undefined;
}
