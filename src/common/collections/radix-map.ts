import { assert } from '../assert.ts';
import type { MemoryCounter } from '../types.ts';

/** Children, or items, of a node. */
const width = 64;
/** Enough for every number up to 2^53. */
const heightMax = 8;
/** Numbers below a child of a node of each height; the items of the lowest are numbers. */
const spans = Array.from({ length: heightMax + 1 }, (_, height) => width ** height);
/** Estimated memory of one node, and of a non-empty map with its root and its owner's indexes. */
const nodeBytes = 620;
const mapBytes = 1000;

/** Below the lowest nodes there are items, below the others nodes. */
type Node = {
  /** Who may change it; for everybody else it stays as it is. */
  owner: object;
  readonly below: unknown[];
  /** Places that are taken. */
  count: number;
  /** No place before this one is taken. */
  first: number;
};

const nodeOf = (owner: object): Node => ({
  owner,
  below: new Array<unknown>(width).fill(undefined),
  count: 0,
  first: 0,
});

/**
 * A sorted map from whole numbers: a radix tree that is changed where it stands. Numbers may lie
 * far apart, and to take the first, which is what queues do, costs no more than to find any. To
 * hold it as it is costs nothing: whoever changes it later copies the nodes on the path first, each
 * once.
 */
export class NumberedMap<Item> {
  #root: Node;
  /** Of the root; the lowest nodes have 0. */
  #height = 0;
  #size = 0;
  /** Nodes of another owner are held by somebody. */
  #owner: object = {};
  readonly #memory: MemoryCounter | undefined;

  /** Keeps the estimated size of the map, without its items, added to `memory`. */
  constructor(memory?: MemoryCounter) {
    this.#memory = memory;
    this.#root = nodeOf(this.#owner);
  }

  get size(): number {
    return this.#size;
  }

  get(number: number): Item | undefined {
    let node = this.#root;
    let rest = number;
    for (let height = this.#height; height > 0; height -= 1) {
      const span = spans[height] ?? 1;
      const place = Math.floor(rest / span);
      const child = node.below[place];
      if (child === undefined) return undefined;
      rest -= place * span;
      node = child as Node;
    }
    return node.below[rest] as Item | undefined;
  }

  set(number: number, item: Item): void {
    while (number >= (spans[this.#height] ?? 1) * width) this.#grow();
    const node = this.#path(number);
    const place = number - width * Math.floor(number / width);
    if (node.below[place] === undefined) {
      node.count += 1;
      node.first = Math.min(node.first, place);
      this.#size += 1;
      if (this.#size === 1) this.#charge(mapBytes);
    }
    node.below[place] = item;
  }

  delete(number: number): void {
    if (this.get(number) === undefined) return;
    this.#size -= 1;
    if (this.#size === 0) {
      for (let height = this.#height; height > 0; height -= 1)
        this.#chargeChild(number, height, -1);
      this.#charge(-mapBytes);
      this.#root = nodeOf(this.#owner);
      this.#height = 0;
      return;
    }
    this.#root = this.#own(this.#root);
    this.#remove(this.#root, this.#height, number);
  }

  /** The least number and its item. */
  get first(): readonly [number: number, item: Item] | undefined {
    if (this.#size === 0) return undefined;
    let node = this.#root;
    let number = 0;
    for (let height = this.#height; ; height -= 1) {
      const place = firstOf(node);
      number += place * (spans[height] ?? 1);
      if (height === 0) return [number, node.below[place] as Item];
      node = node.below[place] as Node;
    }
  }

  /** Ascending, from a number on. The map must not change meanwhile: see `hold`. */
  entries(from = 0): Generator<readonly [number: number, item: Item]> {
    return entriesOf<Item>(this.#root, this.#height, from);
  }

  /** All of it as it is now, whatever changes later. In O(1). */
  hold(): Iterable<readonly [number: number, item: Item]> {
    this.#owner = {};
    return entriesOf<Item>(this.#root, this.#height, 0);
  }

  #grow(): void {
    const above = nodeOf(this.#owner);
    if (this.#size > 0) {
      above.below[0] = this.#root;
      above.count = 1;
    }
    this.#root = above;
    this.#height += 1;
    assert(this.#height <= heightMax, 'a number beyond 2^53');
  }

  /** The lowest node of a number, which may be changed; it is made when it is not there. */
  #path(number: number): Node {
    let node = this.#own(this.#root);
    this.#root = node;
    let rest = number;
    for (let height = this.#height; height > 0; height -= 1) {
      const span = spans[height] ?? 1;
      const place = Math.floor(rest / span);
      rest -= place * span;
      if (node.below[place] === undefined) this.#chargeChild(number, height, 1);
      node = this.#child(node, place);
    }
    return node;
  }

  #child(node: Node, place: number): Node {
    const known = node.below[place] as Node | undefined;
    if (known === undefined) {
      node.count += 1;
      node.first = Math.min(node.first, place);
    }
    const child = known === undefined ? nodeOf(this.#owner) : this.#own(known);
    node.below[place] = child;
    return child;
  }

  #remove(node: Node, height: number, number: number): void {
    const span = spans[height] ?? 1;
    const place = Math.floor(number / span) % width;
    if (height > 0) {
      const child = this.#own(node.below[place] as Node);
      node.below[place] = child;
      this.#remove(child, height - 1, number);
      if (child.count > 0) return;
      this.#chargeChild(number, height, -1);
    }
    node.below[place] = undefined;
    node.count -= 1;
  }

  /**
   * Counts the child, on the path to `number`, of a node at `height`. Nodes that start at 0 are
   * free: how many exist depends on deleted numbers, so a restored replica would count differently.
   */
  #chargeChild(number: number, height: number, sign: 1 | -1): void {
    if (number >= (spans[height] ?? 1)) this.#charge(sign * nodeBytes);
  }

  #charge(bytes: number): void {
    if (this.#memory !== undefined) this.#memory.bytes += bytes;
  }

  #own(node: Node): Node {
    if (node.owner === this.#owner) return node;
    const { count, first } = node;
    return { owner: this.#owner, below: node.below.slice(), count, first };
  }
}

/** Looks on from where it has looked last: so whoever takes all looks at each place once. */
function firstOf(node: Node): number {
  while (node.below[node.first] === undefined) node.first += 1;
  return node.first;
}

function* entriesOf<Item>(
  node: Node,
  height: number,
  from: number,
): Generator<readonly [number: number, item: Item]> {
  const span = spans[height] ?? 1;
  for (let place = Math.floor(from / span); place < width; place += 1) {
    const below = node.below[place];
    if (below === undefined) continue;
    const base = place * span;
    if (height === 0) yield [place, below as Item];
    else {
      const inner = entriesOf<Item>(below as Node, height - 1, Math.max(0, from - base));
      for (const [number, item] of inner) yield [base + number, item];
    }
  }
}
