import {
  type Branch,
  createInner,
  createLeaf,
  findChildIndex,
  type InnerNode,
  type Leaf,
  lowerBound,
  type Node,
  nodeEntriesMax,
  nodeEntriesMin,
} from './btree-node.ts';

/*
 * Single-key insertion and removal. A copied node shares its key array with the original if only a
 * child or a value changed.
 */

/** The two nodes that result from a split. */
export class SplitNode<Value> {
  readonly left: Node<Value>;
  /** Inclusive lower bound for the keys in `right`. */
  readonly from: string;
  readonly right: Node<Value>;

  constructor(left: Node<Value>, from: string, right: Node<Value>) {
    this.left = left;
    this.from = from;
    this.right = right;
  }

  /** Returns both nodes with their lower bounds. `from` is that of the node that was split. */
  toBranches(from: string): Branch<Value>[] {
    return [
      { from, node: this.left },
      { from: this.from, node: this.right },
    ];
  }
}

/** An uneven split keeps nodes mostly full when keys are inserted in ascending order. */
const splitIndex = nodeEntriesMax - nodeEntriesMin;

function replaceAt<T>(items: readonly T[], index: number, item: T): T[] {
  const copy = items.slice();
  copy[index] = item;
  return copy;
}

/* Returns a copy with the item inserted. Unlike `push`, `toSpliced` reserves no spare capacity. */
const insertAt = <T>(items: readonly T[], index: number, item: T): T[] =>
  items.toSpliced(index, 0, item);
const removeAt = <T>(items: readonly T[], index: number): T[] => items.toSpliced(index, 1);

export function insert<Value>(
  node: Node<Value>,
  key: string,
  value: Value,
): Node<Value> | SplitNode<Value> {
  if (node.children === undefined) return insertInLeaf(node, key, value);
  const index = findChildIndex(node, key);
  const child = node.children[index];
  if (child === undefined) return node;
  const updatedChild = insert(child, key, value);
  if (!(updatedChild instanceof SplitNode)) {
    const { keys, values, size } = node;
    const children = replaceAt(node.children, index, updatedChild);
    return { keys, values, children, size: size + updatedChild.size - child.size };
  }
  const keys = insertAt(node.keys, index + 1, updatedChild.from);
  const children = insertAt(
    replaceAt(node.children, index, updatedChild.left),
    index + 1,
    updatedChild.right,
  );
  if (keys.length <= nodeEntriesMax) return createInner(keys, children);
  return new SplitNode(
    createInner(keys.slice(0, splitIndex), children.slice(0, splitIndex)),
    keys[splitIndex] ?? '',
    createInner(keys.slice(splitIndex), children.slice(splitIndex)),
  );
}

function insertInLeaf<Value>(
  leaf: Leaf<Value>,
  key: string,
  value: Value,
): Node<Value> | SplitNode<Value> {
  const index = lowerBound(leaf.keys, key);
  if (leaf.keys[index] === key) return createLeaf(leaf.keys, replaceAt(leaf.values, index, value));
  const keys = insertAt(leaf.keys, index, key);
  const values = insertAt(leaf.values, index, value);
  if (keys.length <= nodeEntriesMax) return createLeaf(keys, values);
  return new SplitNode(
    createLeaf(keys.slice(0, splitIndex), values.slice(0, splitIndex)),
    keys[splitIndex] ?? '',
    createLeaf(keys.slice(splitIndex), values.slice(splitIndex)),
  );
}

/** Removes a key. Returns the same node if the key does not exist. */
export function remove<Value>(node: Node<Value>, key: string): Node<Value> {
  if (node.children === undefined) {
    const index = lowerBound(node.keys, key);
    if (node.keys[index] !== key) return node;
    return createLeaf(removeAt(node.keys, index), removeAt(node.values, index));
  }
  const index = findChildIndex(node, key);
  const child = node.children[index];
  if (child === undefined) return node;
  const updatedChild = remove(child, key);
  return updatedChild === child ? node : withSmallerChild(node, index, updatedChild);
}

/** Replaces a child that lost an entry, merging it with a sibling if it is underfull. */
function withSmallerChild<Value>(
  { keys, children, size }: InnerNode<Value>,
  index: number,
  child: Node<Value>,
): InnerNode<Value> {
  const length = child.keys.length;
  if (length === 0) return createInner(removeAt(keys, index), removeAt(children, index));
  if (length < nodeEntriesMin) {
    const left = children[index - 1];
    if (left !== undefined && left.keys.length + length <= nodeEntriesMax) {
      const mergedNode = mergeNodes(left, keys[index] ?? '', child);
      return createInner(
        removeAt(keys, index),
        removeAt(replaceAt(children, index - 1, mergedNode), index),
      );
    }
    const right = children[index + 1];
    if (right !== undefined && right.keys.length + length <= nodeEntriesMax) {
      const mergedNode = mergeNodes(child, keys[index + 1] ?? '', right);
      const remainingChildren = removeAt(replaceAt(children, index, mergedNode), index + 1);
      return createInner(removeAt(keys, index + 1), remainingChildren);
    }
  }
  return { keys, values: undefined, children: replaceAt(children, index, child), size: size - 1 };
}

/** Merges two adjacent siblings. `from` is the lower bound for the keys in `right`. */
export function mergeNodes<Value>(
  left: Node<Value>,
  from: string,
  right: Node<Value>,
): Node<Value> {
  if (left.children !== undefined && right.children !== undefined) {
    const keys = [...left.keys, from, ...right.keys.slice(1)];
    return createInner(keys, [...left.children, ...right.children]);
  }
  const values = [...(left.values ?? []), ...(right.values ?? [])];
  return createLeaf([...left.keys, ...right.keys], values);
}
