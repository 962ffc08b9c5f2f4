import {
  type Branch,
  buildParents,
  type InnerNode,
  type Node,
  nodeEntriesMax,
  nodeEntriesMin,
} from './btree-node.ts';
import { mergeNodes } from './btree-update.ts';

/**
 * Copies an inner node while replacing some of its children, from left to right. It reads only the
 * replaced children and the neighbours of underfull ones, because each child costs a cache miss.
 */
export class InnerNodeEditor<Value> {
  readonly #from: string;
  readonly #node: InnerNode<Value>;
  /** Shared with the original node until the number of children changes. */
  #keys: readonly string[];
  #children: Node<Value>[];
  #size: number;
  /** Ascending indexes in `#children` of the replacements that are underfull. */
  readonly #underfullIndexes: number[] = [];

  constructor(from: string, node: InnerNode<Value>) {
    this.#from = from;
    this.#node = node;
    this.#keys = node.keys;
    this.#children = node.children.slice();
    this.#size = node.size;
  }

  /** Returns an original child with its lower bound. */
  getChild(index: number): Branch<Value> {
    const from = index === 0 ? this.#from : (this.#node.keys[index] ?? '');
    return { from, node: this.#node.children[index] as Node<Value> };
  }

  /**
   * Replaces an original child with any number of nodes, the first of which keeps its lower bound.
   * Each call must have a greater index.
   */
  replaceChild(originalIndex: number, replacements: readonly Branch<Value>[]): void {
    const index = originalIndex + this.#children.length - this.#node.children.length;
    this.#size -= this.#children[index]?.size ?? 0;
    for (const { node } of replacements) this.#size += node.size;
    const replacement = replacements.length === 1 ? replacements[0]?.node : undefined;
    if (replacement === undefined) {
      const keys = replacements.map(({ from }) => from);
      const children = replacements.map(({ node }) => node);
      this.#keys = replaceWithAll(this.#keys, index, keys);
      this.#children = replaceWithAll(this.#children, index, children);
      return;
    }
    this.#children[index] = replacement;
    if (replacement.keys.length < nodeEntriesMin) this.#underfullIndexes.push(index);
  }

  /** Returns the nodes that replace the original one: none if it is empty, several if overfull. */
  finish(): Branch<Value>[] {
    // Going from right to left keeps the remaining indexes valid.
    for (const index of this.#underfullIndexes.reverse()) {
      if (!this.#mergeWithNext(index)) this.#mergeWithNext(index - 1);
    }
    const [from, keys, children] = [this.#from, this.#keys, this.#children];
    if (children.length === 0) return [];
    if (children.length <= nodeEntriesMax)
      return [{ from, node: { keys, values: undefined, children, size: this.#size } }];
    return buildParents(
      children.map((node, index) => ({ from: index === 0 ? from : (keys[index] ?? ''), node })),
    );
  }

  /** Merges two adjacent children if either is underfull and both fit. Returns whether it did. */
  #mergeWithNext(index: number): boolean {
    const [left, right] = [this.#children[index], this.#children[index + 1]];
    if (left === undefined || right === undefined) return false;
    if (!shouldMerge(left.keys.length, right.keys.length)) return false;
    const mergedNode = mergeNodes(left, this.#keys[index + 1] ?? '', right);
    this.#children = this.#children.toSpliced(index, 2, mergedNode);
    this.#keys = this.#keys.toSpliced(index + 1, 1);
    return true;
  }
}

const shouldMerge = (leftLength: number, rightLength: number): boolean =>
  Math.min(leftLength, rightLength) < nodeEntriesMin && leftLength + rightLength <= nodeEntriesMax;

/** Like `toSpliced`, for more replacements than a call can take as arguments. */
const replaceWithAll = <T>(items: readonly T[], index: number, replacements: readonly T[]): T[] =>
  items.slice(0, index).concat(replacements, items.slice(index + 1));
