import type { Node } from './btree-node.ts';

/**
 * Sums a weight over the values of persistent trees. Sums are cached per immutable node, so an
 * unchanged tree costs one lookup, and a changed one only the nodes that the change copied.
 */
export class TreeWeigher<Value> {
  readonly #weighValue: (value: Value) => number;
  readonly #sums = new WeakMap<Node<Value>, number>();

  constructor(weighValue: (value: Value) => number) {
    this.#weighValue = weighValue;
  }

  weigh(node: Node<Value>): number {
    const cached = node.size === 0 ? 0 : this.#sums.get(node);
    if (cached !== undefined) return cached;
    let sum = 0;
    for (const child of node.children ?? []) sum += this.weigh(child);
    for (const value of node.values ?? []) sum += this.#weighValue(value);
    this.#sums.set(node, sum);
    return sum;
  }
}
