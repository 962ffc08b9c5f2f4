import { findChildIndex, type Node } from './btree-node.ts';

/** The keys in `[start, end)`. Without `end`, there is no upper bound. */
export type TreeRange = { readonly start: string; readonly end: string | undefined };

/**
 * Finds the values that measure less than a limit. It remembers the minimum of each subtree, so a
 * search visits only its results and the nodes that have changed, and updates pay nothing for it.
 */
export class MinimumSearch<Value> {
  readonly #measure: (value: Value) => number;
  readonly #minimums = new WeakMap<object, number>();

  constructor(measure: (value: Value) => number) {
    this.#measure = measure;
  }

  /** Yields the matching keys of each leaf that it visits, in ascending order. */
  *find(node: Node<Value>, range: TreeRange, limit: number): Generator<readonly string[]> {
    if (this.#getLowerBound(node) >= limit) return;
    const { start, end } = range;
    if (node.children === undefined) {
      const measures = node.values.map(this.#measure);
      this.#minimums.set(node, Math.min(...measures));
      yield node.keys.filter(
        (key, at) =>
          (measures[at] ?? limit) < limit && key >= start && (end === undefined || key < end),
      );
      return;
    }
    const endIndex = end === undefined ? undefined : findChildIndex(node, end) + 1;
    for (const child of node.children.slice(findChildIndex(node, start), endIndex))
      yield* this.find(child, range, limit);
    this.#minimums.set(node, Math.min(...node.children.map(child => this.#getLowerBound(child))));
  }

  #getLowerBound(node: Node<Value>): number {
    return this.#minimums.get(node) ?? Number.NEGATIVE_INFINITY;
  }
}
