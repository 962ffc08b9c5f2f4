import type { Node } from './btree-node.ts';

/**
 * Sums a numeric weight, such as a size in bytes, over all values of an immutable B+ tree. Sums are
 * cached per node, so after an update only the copied nodes are recomputed.
 */
export class TreeWeigher<Value> {
  readonly #weighValue: (value: Value) => number;
  readonly #weightsByNode = new WeakMap<object, number>();

  constructor(weighValue: (value: Value) => number) {
    this.#weighValue = weighValue;
  }

  weigh(node: Node<Value>): number {
    const cachedWeight = node.size === 0 ? 0 : this.#weightsByNode.get(node);
    if (cachedWeight !== undefined) return cachedWeight;
    let sum = 0;
    for (const child of node.children ?? []) sum += this.weigh(child);
    for (const value of node.values ?? []) sum += this.#weighValue(value);
    this.#weightsByNode.set(node, sum);
    return sum;
  }
}
