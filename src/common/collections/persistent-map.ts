import { fullLeaves, insertAll, removeAll, removeRange, type TreeEntry } from './btree-bulk.ts';
import { type Difference, differencesOf } from './btree-diff.ts';
import { leavesBefore, leavesFrom } from './btree-iterate.ts';
import {
  type Branch,
  childPlace,
  leafOf,
  lowerBound,
  lowered,
  type Node,
  rankOf,
  rootOf,
} from './btree-node.ts';
import { Halves, insert, remove } from './btree-update.ts';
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
    return new PersistentMap<Value>(leafOf([], []));
  }

  /** Bulk-loads entries, which must be sorted by key. */
  static fromSorted<Value extends object>(
    entries: Iterable<TreeEntry<Value>>,
  ): PersistentMap<Value> {
    return new PersistentMap(rootOf(fullLeaves(entries)));
  }

  get size(): number {
    return this.#root.size;
  }

  get(key: string): Value | undefined {
    let node = this.#root;
    while (node.children !== undefined) {
      const child: Node<Value> | undefined = node.children[childPlace(node, key)];
      if (child === undefined) return undefined;
      node = child;
    }
    const place = lowerBound(node.keys, key);
    return node.keys[place] === key ? node.values[place] : undefined;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  with(key: string, value: Value): PersistentMap<Value> {
    const made = insert(this.#root, key, value);
    if (!(made instanceof Halves)) return new PersistentMap(made);
    const { left, from, right } = made;
    return new PersistentMap(
      rootOf([
        { from: '', node: left },
        { from, node: right },
      ]),
    );
  }

  without(key: string): PersistentMap<Value> {
    const made = remove(this.#root, key);
    return made === this.#root ? this : new PersistentMap(lowered(made));
  }

  /** Returns a map with the entries added in bulk. They must be sorted by key. */
  withAll(entries: readonly TreeEntry<Value>[]): PersistentMap<Value> {
    const [first] = entries;
    if (first === undefined) return this;
    if (entries.length === 1) return this.with(...first);
    const keys = entries.map(([key]) => key);
    const values = entries.map(([, value]) => value);
    const coming = { keys, first: 0, end: keys.length };
    return new PersistentMap(rootOf(insertAll(this.#trunk, coming, values)));
  }

  /** Returns a map with the keys removed in bulk. They must be sorted. */
  withoutAll(keys: readonly string[]): PersistentMap<Value> {
    const [first] = keys;
    return keys.length === 1 && first !== undefined ? this.without(first) : this.extract(keys).rest;
  }

  /** Like `withoutAll`, but also returns the removed entries. */
  extract(keys: readonly string[]): {
    readonly rest: PersistentMap<Value>;
    readonly taken: readonly TreeEntry<Value>[];
  } {
    const taken: TreeEntry<Value>[] = [];
    const rest = removeAll(this.#trunk, { keys, first: 0, end: keys.length }, taken);
    return { rest: taken.length === 0 ? this : new PersistentMap(rootOf(rest)), taken };
  }

  /** Returns a map without the keys in `[start, end)`. */
  withoutRange(start: string, end: string): PersistentMap<Value> {
    if (this.count(start, end) === 0) return this;
    return new PersistentMap(rootOf(removeRange(this.#trunk, start, end)));
  }

  /** Counts the keys in `[start, end)`. Without `end`, there is no upper bound. */
  count(start: string, end?: string): number {
    const before = end === undefined ? this.size : rankOf(this.#root, end);
    return Math.max(0, before - rankOf(this.#root, start));
  }

  /** Yields the entries with keys from `start`, in ascending order. */
  *entries(start = ''): Generator<TreeEntry<Value>> {
    for (const { keys, values } of leavesFrom(this.#root, start)) {
      for (let place = lowerBound(keys, start); place < keys.length; place += 1) {
        yield [keys[place] ?? '', values[place] as Value];
      }
    }
  }

  /** Returns the values of the keys in `[start, end)`. Faster than iterating `entries`. */
  valuesIn(start: string, end: string): Value[] {
    const found: Value[] = [];
    for (const { keys, values } of leavesFrom(this.#root, start)) {
      const last = lowerBound(keys, end);
      for (let place = lowerBound(keys, start); place < last; place += 1) {
        found.push(values[place] as Value);
      }
      if (last < keys.length) break;
    }
    return found;
  }

  /** Yields the entries with keys below `end` (default: all), in descending order. */
  *entriesBefore(end?: string): Generator<TreeEntry<Value>> {
    for (const { keys, values } of leavesBefore(this.#root, end)) {
      const places = end === undefined ? keys.length : lowerBound(keys, end);
      for (let place = places - 1; place >= 0; place -= 1) {
        yield [keys[place] ?? '', values[place] as Value];
      }
    }
  }

  /**
   * Yields the entries added, changed or removed since an earlier version. Shared subtrees are
   * skipped, so the cost depends on the number of changes.
   */
  differences(before: PersistentMap<Value>): Generator<Difference<Value>> {
    return differencesOf(before.#root, this.#root);
  }

  /** The sum of the weights of all values. */
  weigh(weigher: TreeWeigher<Value>): number {
    return weigher.weigh(this.#root);
  }

  get #trunk(): Branch<Value> {
    return { from: '', node: this.#root };
  }
}
