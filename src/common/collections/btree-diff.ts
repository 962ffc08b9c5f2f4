import { findChildIndex, type Node } from './btree-node.ts';

/** An entry that was added, changed or removed between two versions of a tree. */
export type Difference<Value> = {
  readonly key: string;
  readonly before: Value | undefined;
  readonly after: Value | undefined;
};

/** Yields the entries that differ between two trees. Values are compared by identity. */
export function* diffTrees<Value>(
  before: Node<Value>,
  after: Node<Value>,
): Generator<Difference<Value>> {
  const newEntries = new Map(findUnsharedEntries(after, before));
  const oldEntries = new Map(findUnsharedEntries(before, after));
  for (const [key, value] of newEntries) {
    const oldValue = oldEntries.get(key);
    if (oldValue !== value) yield { key, before: oldValue, after: value };
  }
  for (const [key, value] of oldEntries) {
    if (!newEntries.has(key)) yield { key, before: value, after: undefined };
  }
}

/** Returns the entries of all leaves that are not shared with the other tree. */
function findUnsharedEntries<Value>(root: Node<Value>, otherRoot: Node<Value>): [string, Value][] {
  const otherHeight = getHeight(otherRoot);
  const entries: [string, Value][] = [];
  const visit = (node: Node<Value>, height: number): void => {
    if (nodeAt(otherRoot, otherHeight - height, getFirstKey(node)) === node) return;
    if (node.children === undefined) {
      for (const [index, key] of node.keys.entries()) {
        entries.push([key, node.values[index] as Value]);
      }
    } else for (const child of node.children) visit(child, height - 1);
  };
  visit(root, getHeight(root));
  return entries;
}

/** Returns the node at depth `depth` on the path to `key`. */
function nodeAt<Value>(root: Node<Value>, depth: number, key: string): Node<Value> | undefined {
  if (depth < 0) return undefined;
  let node: Node<Value> | undefined = root;
  for (let step = 0; step < depth && node?.children !== undefined; step += 1) {
    node = node.children[findChildIndex(node, key)];
  }
  return node;
}

function getHeight<Value>(root: Node<Value>): number {
  let height = 0;
  for (let node = root.children?.[0]; node !== undefined; node = node.children?.[0]) height += 1;
  return height;
}

function getFirstKey<Value>(root: Node<Value>): string {
  let node = root;
  for (
    let firstChild = node.children?.[0];
    firstChild !== undefined;
    firstChild = node.children?.[0]
  ) {
    node = firstChild;
  }
  return node.keys[0] ?? '';
}
