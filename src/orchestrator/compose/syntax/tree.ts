/* A YAML document in which every value remembers its origin, also after files are merged. */

export type SourceFile = {
  /** The name for messages. Undefined for a document that was sent over the network. */
  readonly name: string | undefined;
  readonly text: string;
  /** The folder against which relative paths in this file are resolved. */
  readonly folder: string;
};
export type Position = { readonly source: SourceFile; readonly offset: number };
export type KeyPath = readonly PropertyKey[];

type NodeBase = {
  /** For the value of a key, the position of the key. */
  readonly position: Position;
  /** `!reset` removes the value that an earlier file set, and `!override` replaces it. */
  readonly tag?: 'reset' | 'override' | undefined;
};
export type ScalarNode = NodeBase & {
  readonly kind: 'scalar';
  readonly value: string | number | boolean | null;
  /** The text as written, if it has no quotes. */
  readonly plainText?: string | undefined;
};
export type ListNode = NodeBase & { readonly kind: 'list'; readonly items: readonly TreeNode[] };
export type MapNode = NodeBase & {
  readonly kind: 'map';
  readonly entries: ReadonlyMap<string, TreeNode>;
};
export type TreeNode = ScalarNode | ListNode | MapNode;

export function getChild(node: TreeNode | undefined, key: PropertyKey): TreeNode | undefined {
  const child = node?.kind === 'map' ? node.entries.get(String(key)) : getItems(node)[Number(key)];
  return child?.tag === 'reset' ? undefined : child;
}

const getItems = (node: TreeNode | undefined): readonly TreeNode[] =>
  node?.kind === 'list' ? node.items : [];

export const getEntries = (node: TreeNode | undefined): [string, TreeNode][] =>
  node?.kind === 'map' ? [...node.entries].filter(([, child]) => child.tag !== 'reset') : [];

export const getString = (node: TreeNode | undefined): string | undefined =>
  node?.kind === 'scalar' && typeof node.value === 'string' ? node.value : undefined;

export const isNull = (node: TreeNode): boolean => node.kind === 'scalar' && node.value === null;

/** Returns the items of a list, a single value as one item, and no items for null. */
export function toItems(node: TreeNode | undefined): readonly TreeNode[] {
  if (node === undefined || isNull(node)) return [];
  return node.kind === 'list' ? node.items : [node];
}

/** Returns a copy of the map with `key` set, or removed if `child` is undefined. */
export function withChild(map: MapNode, key: string, child: TreeNode | undefined): MapNode {
  const entries = new Map(map.entries);
  if (child === undefined) entries.delete(key);
  else entries.set(key, child);
  return { ...map, entries };
}

/** Returns the node at `path`, or its nearest ancestor. */
export function findNearest(root: TreeNode, path: KeyPath): TreeNode {
  let node = root;
  for (const key of path) {
    const child = getChild(node, key) ?? getItems(node).find(item => isItemNamed(item, key));
    if (child === undefined) break;
    node = child;
  }
  return node;
}

/** Whether a list item is the short form of the entry `key`, such as `key` or `key=value`. */
const isItemNamed = (item: TreeNode, key: PropertyKey): boolean =>
  getString(item)?.split('=', 1)[0] === key;

export function toPlainData(node: TreeNode): unknown {
  if (node.kind === 'scalar') return node.value;
  if (node.kind === 'list') return node.items.map(toPlainData);
  return Object.fromEntries(getEntries(node).map(([key, child]) => [key, toPlainData(child)]));
}

/** Estimates the cost of processing a node, without its children, in characters. */
export const getOwnWeight = (node: TreeNode): number => 100 + (getString(node)?.length ?? 0);

export function getTotalWeight(node: TreeNode): number {
  const children = node.kind === 'map' ? [...node.entries.values()] : getItems(node);
  const keys = node.kind === 'map' ? [...node.entries.keys()] : [];
  const ownWeight = keys.reduce((sum, key) => sum + key.length, getOwnWeight(node));
  return children.reduce((sum, child) => sum + getTotalWeight(child), ownWeight);
}

/** Limit on the weight of a file after aliases or `extends` are expanded: 50,000 short values. */
export const expandedWeightMax = 5_000_000;
