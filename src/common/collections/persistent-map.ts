import {
  filterAll,
  insertAll,
  packLeaves,
  removeAll,
  removeRange,
  type TreeEntry,
} from './btree-bulk.ts';
import { type Difference, diffTrees } from './btree-diff.ts';
import { leavesBefore, leavesFrom } from './btree-iterate.ts';
import type { MinimumSearch, TreeRange } from './btree-minimum.ts';
import {
  type Branch,
  buildRoot,
  collapseRoot,
  createLeaf,
  findChildIndex,
  findKeyAt,
  getRank,
  lowerBound,
  type Node,
  nodeEntriesMax,
} from './btree-node.ts';
import { insert, remove, SplitNode } from './btree-update.ts';
import type { TreeWeigher } from './btree-weight.ts';

/**
 * An immutable sorted map: a B+ tree with path copying (Driscoll et al. 1989). Old versions stay
 * valid, which allows historical reads and writing a snapshot while updates continue.
 */
export class PersistentMap<Value extends object> {
  readonly #root: Node<Value>;

  private constructor(root: Node<Value>) {
    this.#root = root;
  }

  static empty<Value extends object>(): PersistentMap<Value> {
    return new PersistentMap<Value>(createLeaf([], []));
  }

  /** Bulk-loads entries, which must be sorted by key. */
  static fromSorted<Value extends object>(
    entries: Iterable<TreeEntry<Value>>,
  ): PersistentMap<Value> {
    return new PersistentMap(buildRoot(packLeaves(entries)));
  }

  /** Like `fromSorted`, for an array of rows. It allocates nothing per row. */
  static fromSortedRows<Row, Value extends object>(
    rows: readonly Row[],
    getKey: (row: Row) => string,
    getValue: (row: Row) => Value,
  ): PersistentMap<Value> {
    const leaves: Branch<Value>[] = [];
    for (let first = 0; first < rows.length; first += nodeEntriesMax) {
      const part = rows.slice(first, first + nodeEntriesMax);
      const keys = part.map(getKey);
      leaves.push({ from: keys[0] ?? '', node: createLeaf(keys, part.map(getValue)) });
    }
    return new PersistentMap(buildRoot(leaves));
  }

  /** Like `fromSorted`, for values that contain their keys. Small maps are built much faster. */
  static fromSortedValues<Value extends object>(
    values: readonly Value[],
    getKey: (value: Value) => string,
  ): PersistentMap<Value> {
    if (values.length <= nodeEntriesMax)
      return new PersistentMap(createLeaf(values.map(getKey), values));
    return PersistentMap.fromSortedRows(values, getKey, value => value);
  }

  get size(): number {
    return this.#root.size;
  }

  get(key: string): Value | undefined {
    let node = this.#root;
    while (node.children !== undefined) {
      const child: Node<Value> | undefined = node.children[findChildIndex(node, key)];
      if (child === undefined) return undefined;
      node = child;
    }
    const index = lowerBound(node.keys, key);
    return node.keys[index] === key ? node.values[index] : undefined;
  }

  /** Returns the value of the greatest key that is at most `key`. */
  getAtOrBefore(key: string): Value | undefined {
    let node: Node<Value> | undefined = this.#root;
    while (node?.children !== undefined) node = node.children[findChildIndex(node, key)];
    if (node === undefined) return undefined;
    const index = lowerBound(node.keys, key);
    const value = node.values[node.keys[index] === key ? index : index - 1];
    if (value !== undefined) return value;
    const [previous] = this.entriesBefore(key);
    return previous?.[1];
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  with(key: string, value: Value): PersistentMap<Value> {
    const updatedRoot = insert(this.#root, key, value);
    if (!(updatedRoot instanceof SplitNode)) return new PersistentMap(updatedRoot);
    return new PersistentMap(buildRoot(updatedRoot.toBranches('')));
  }

  without(key: string): PersistentMap<Value> {
    const updatedRoot = remove(this.#root, key);
    return updatedRoot === this.#root ? this : new PersistentMap(collapseRoot(updatedRoot));
  }

  /** Returns a map with the entries added in bulk. They must be sorted by key. */
  withAll(entries: readonly TreeEntry<Value>[]): PersistentMap<Value> {
    const [first] = entries;
    if (first === undefined) return this;
    if (entries.length === 1) return this.with(...first);
    const keys = entries.map(entry => entry[0]);
    const values = entries.map(entry => entry[1]);
    const inserts = { keys, first: 0, end: keys.length };
    return new PersistentMap(buildRoot(insertAll(this.#rootBranch, inserts, values)));
  }

  /** Returns a map with the keys removed in bulk. They must be sorted. */
  withoutAll(keys: readonly string[]): PersistentMap<Value> {
    const [first] = keys;
    return keys.length === 1 && first !== undefined ? this.without(first) : this.extract(keys).rest;
  }

  /** Like `withoutAll`, but also returns the removed entries. */
  extract(keys: readonly string[]): {
    readonly rest: PersistentMap<Value>;
    readonly removedEntries: readonly TreeEntry<Value>[];
  } {
    const [first] = keys;
    if (first === undefined) return { rest: this, removedEntries: [] };
    if (keys.length === 1) {
      const value = this.get(first);
      return {
        rest: this.without(first),
        removedEntries: value === undefined ? [] : [[first, value]],
      };
    }
    const removedEntries: TreeEntry<Value>[] = [];
    const remainingBranches = removeAll(
      this.#rootBranch,
      { keys, first: 0, end: keys.length },
      removedEntries,
    );
    return {
      rest: removedEntries.length === 0 ? this : new PersistentMap(buildRoot(remainingBranches)),
      removedEntries,
    };
  }

  /** Returns a map without the keys in `[start, end)`. */
  withoutRange(start: string, end: string): PersistentMap<Value> {
    if (this.count(start, end) === 0) return this;
    return new PersistentMap(buildRoot(removeRange(this.#rootBranch, start, end)));
  }

  /** Returns a map with only the values that satisfy `isKept`. Visits every entry. */
  filter(isKept: (value: Value) => boolean): PersistentMap<Value> {
    return new PersistentMap(buildRoot(filterAll(this.#rootBranch, isKept)));
  }

  /** Counts the keys in `[start, end)`. Without `end`, there is no upper bound. */
  count(start: string, end?: string): number {
    const endRank = end === undefined ? this.size : getRank(this.#root, end);
    return Math.max(0, endRank - getRank(this.#root, start));
  }

  /** Yields the entries with keys from `start`, without the first `skip`, in ascending order. */
  entriesAfterSkipping(skip: number, start = ''): Iterable<TreeEntry<Value>> {
    const key = findKeyAt(this.#root, getRank(this.#root, start) + skip);
    return key === undefined ? [] : this.entries(key);
  }

  /** Yields the entries with keys from `start`, in ascending order. */
  *entries(start = ''): Generator<TreeEntry<Value>> {
    for (const { keys, values } of leavesFrom(this.#root, start)) {
      for (let index = lowerBound(keys, start); index < keys.length; index += 1) {
        yield [keys[index] ?? '', values[index] as Value];
      }
    }
  }

  /** Calls `visitEntry` for all entries in key order. Faster than iterating `entries`. */
  visit(visitEntry: (key: string, value: Value) => void): void {
    for (const { keys, values } of leavesFrom(this.#root, '')) {
      for (let index = 0; index < keys.length; index += 1)
        visitEntry(keys[index] ?? '', values[index] as Value);
    }
  }

  /** Returns all values in key order. Faster than iterating `entries`. */
  values(): readonly Value[] {
    if (this.#root.children === undefined) return this.#root.values;
    const all: Value[] = [];
    for (const leaf of leavesFrom(this.#root, '')) all.push(...leaf.values);
    return all;
  }

  /** Returns the values of the keys in `[start, end)`. Faster than iterating `entries`. */
  valuesIn(start: string, end: string): Value[] {
    const valuesInRange: Value[] = [];
    for (const { keys, values } of leavesFrom(this.#root, start)) {
      const endIndex = lowerBound(keys, end);
      for (let index = lowerBound(keys, start); index < endIndex; index += 1) {
        valuesInRange.push(values[index] as Value);
      }
      if (endIndex < keys.length) break;
    }
    return valuesInRange;
  }

  /** Yields the entries with keys below `end` (default: all), in descending order. */
  *entriesBefore(end?: string): Generator<TreeEntry<Value>> {
    for (const { keys, values } of leavesBefore(this.#root, end)) {
      const endIndex = end === undefined ? keys.length : lowerBound(keys, end);
      for (let index = endIndex - 1; index >= 0; index -= 1) {
        yield [keys[index] ?? '', values[index] as Value];
      }
    }
  }

  /**
   * Lists the entries added, changed or removed since an earlier version. Shared subtrees are
   * skipped, so the cost depends on the number of changes.
   */
  differences(before: PersistentMap<Value>): Difference<Value>[] {
    return diffTrees(before.#root, this.#root);
  }

  /** Yields groups of the keys in a range whose values measure less than `limit`. */
  keysBelow(
    search: MinimumSearch<Value>,
    range: TreeRange,
    limit: number,
  ): Iterable<readonly string[]> {
    return search.find(this.#root, range, limit);
  }

  /** The sum of the weights of all values. */
  weigh(weigher: TreeWeigher<Value>): number {
    return weigher.weigh(this.#root);
  }

  get #rootBranch(): Branch<Value> {
    return { from: '', node: this.#root };
  }
}
