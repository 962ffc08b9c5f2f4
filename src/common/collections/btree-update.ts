import {
  createInner,
  createLeaf,
  findChildIndex,
  type InnerNode,
  type Leaf,
  lowerBound,
  type Node,
  nodeMax,
  nodeMin,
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
}

/** An uneven split keeps nodes mostly full when keys are inserted in ascending order. */
const splitIndex = nodeMax - nodeMin;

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
  const updated = insert(child, key, value);
  if (!(updated instanceof SplitNode)) {
    const { keys, values, size } = node;
    const children = replaceAt(node.children, index, updated);
    return { keys, values, children, size: size + updated.size - child.size };
  }
  const keys = insertAt(node.keys, index + 1, updated.from);
  const children = insertAt(
    replaceAt(node.children, index, updated.left),
    index + 1,
    updated.right,
  );
  if (keys.length <= nodeMax) return createInner(keys, children);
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
  if (keys.length <= nodeMax) return createLeaf(keys, values);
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
  const updated = remove(child, key);
  return updated === child ? node : withSmallerChild(node, index, updated);
}

/** Replaces a child that lost an entry, merging it with a sibling if it is underfull. */
function withSmallerChild<Value>(
  { keys, children, size }: InnerNode<Value>,
  index: number,
  child: Node<Value>,
): InnerNode<Value> {
  const length = child.keys.length;
  if (length === 0) return createInner(removeAt(keys, index), removeAt(children, index));
  if (length < nodeMin) {
    const left = children[index - 1];
    if (left !== undefined && left.keys.length + length <= nodeMax) {
      const merged = mergeNodes(left, keys[index] ?? '', child);
      return createInner(
        removeAt(keys, index),
        removeAt(replaceAt(children, index - 1, merged), index),
      );
    }
    const right = children[index + 1];
    if (right !== undefined && right.keys.length + length <= nodeMax) {
      const merged = mergeNodes(child, keys[index + 1] ?? '', right);
      const rest = removeAt(replaceAt(children, index, merged), index + 1);
      return createInner(removeAt(keys, index + 1), rest);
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
