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
 * replaced children and their neighbours, because each other child would cost a cache miss.
 */
export class InnerNodeEditor<Value> {
  readonly #from: string;
  readonly #node: InnerNode<Value>;
  readonly #keys: string[] = [];
  readonly #children: Node<Value>[] = [];
  #size: number;
  /** Index of the first original child that has been neither kept nor replaced. */
  #nextIndex = 0;

  constructor(from: string, node: InnerNode<Value>) {
    this.#from = from;
    this.#node = node;
    this.#size = node.size;
  }

  /** Returns an original child with its lower bound. */
  getChild(index: number): Branch<Value> {
    const from = index === 0 ? this.#from : (this.#node.keys[index] ?? '');
    return { from, node: this.#node.children[index] as Node<Value> };
  }

  /** Replaces a child with any number of nodes. Each call must have a greater index. */
  replaceChild(index: number, replacements: readonly Branch<Value>[]): void {
    this.#keepChildrenBefore(index);
    this.#size -= this.#node.children[index]?.size ?? 0;
    this.#nextIndex = index + 1;
    for (const branch of replacements) {
      this.#size += branch.node.size;
      this.#appendOrMerge(branch);
    }
  }

  /** Returns the nodes that replace the original one: none if it is empty, several if overfull. */
  finish(): Branch<Value>[] {
    this.#keepChildrenBefore(this.#node.children.length);
    const [keys, children] = [this.#keys, this.#children];
    if (children.length === 0) return [];
    if (children.length > nodeEntriesMax)
      return buildParents(children.map((node, index) => ({ from: keys[index] ?? '', node })));
    // `slice` drops the spare capacity that `push` reserves.
    const node = {
      keys: keys.slice(),
      values: undefined,
      children: children.slice(),
      size: this.#size,
    };
    return [{ from: this.#from, node }];
  }

  #keepChildrenBefore(end: number): void {
    if (this.#nextIndex >= end) return;
    this.#appendOrMerge(this.getChild(this.#nextIndex));
    for (let index = this.#nextIndex + 1; index < end; index += 1) {
      this.#keys.push(this.#node.keys[index] ?? '');
      this.#children.push(this.#node.children[index] as Node<Value>);
    }
  }

  /** Appends a child, merging it with the previous one if either is underfull and both fit. */
  #appendOrMerge({ from, node }: Branch<Value>): void {
    const previous = this.#children.at(-1);
    if (previous !== undefined && shouldMerge(previous.keys.length, node.keys.length)) {
      this.#children[this.#children.length - 1] = mergeNodes(previous, from, node);
      return;
    }
    this.#keys.push(from);
    this.#children.push(node);
  }
}

const shouldMerge = (leftLength: number, rightLength: number): boolean =>
  Math.min(leftLength, rightLength) < nodeEntriesMin && leftLength + rightLength <= nodeEntriesMax;
