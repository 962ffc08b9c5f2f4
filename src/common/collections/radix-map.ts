import { assert } from '../assert.ts';
import type { MemoryCounter } from '../types.ts';

/** Number of slots per node. */
const slotsPerNode = 64;
/** The maximum tree height, which is sufficient for keys up to 2^53. */
const heightMax = 8;
/** Number of keys that one slot covers, indexed by the height of its node. */
const keysPerSlotByHeight = Array.from(
  { length: heightMax + 1 },
  (_, height) => slotsPerNode ** height,
);
/**
 * Estimated memory use in bytes. `nodeBytes` is the size of one tree node. `mapBytes` is the fixed
 * overhead of a non-empty map, including its root and the index entries that refer to the map.
 */
const nodeBytes = 620;
const mapBytes = 1000;

/** The slots of a leaf hold items; those of other nodes hold child nodes. */
type Node = {
  /** Copy-on-write token. The node may be changed in place only while this is the map's token. */
  owner: object;
  readonly slots: unknown[];
  /** Number of occupied slots. */
  count: number;
  /** All slots before this index are empty. */
  first: number;
};

const createNode = (owner: object): Node => ({
  owner,
  slots: new Array<unknown>(slotsPerNode).fill(undefined),
  count: 0,
  first: 0,
});

/**
 * A mutable sorted map with sparse integer keys, implemented as a radix tree. Finding the smallest
 * key is as cheap as a lookup, which suits queues. Snapshots are O(1) through copy-on-write.
 */
export class RadixMap<Item> {
  #root: Node;
  /** Height of the root; leaves have height 0. */
  #height = 0;
  #size = 0;
  /**
   * The current copy-on-write token. Nodes with another token are shared with a snapshot and must
   * be copied before they are changed.
   */
  #owner: object = {};
  readonly #memory: MemoryCounter | undefined;

  /** If `memory` is given, the map tracks its estimated overhead there, excluding its items. */
  constructor(memory?: MemoryCounter) {
    this.#memory = memory;
    this.#root = createNode(this.#owner);
  }

  get size(): number {
    return this.#size;
  }

  get(number: number): Item | undefined {
    let node = this.#root;
    let rest = number;
    for (let height = this.#height; height > 0; height -= 1) {
      const span = keysPerSlotByHeight[height] ?? 1;
      const slot = Math.floor(rest / span);
      const child = node.slots[slot];
      if (child === undefined) return undefined;
      rest -= slot * span;
      node = child as Node;
    }
    return node.slots[rest] as Item | undefined;
  }

  set(number: number, item: Item): void {
    while (number >= (keysPerSlotByHeight[this.#height] ?? 1) * slotsPerNode) this.#grow();
    const node = this.#mutableLeaf(number);
    const slot = number - slotsPerNode * Math.floor(number / slotsPerNode);
    if (node.slots[slot] === undefined) {
      node.count += 1;
      node.first = Math.min(node.first, slot);
      this.#size += 1;
      if (this.#size === 1) this.#trackMemory(mapBytes);
    }
    node.slots[slot] = item;
  }

  delete(number: number): void {
    if (this.get(number) === undefined) return;
    this.#size -= 1;
    if (this.#size === 0) {
      for (let height = this.#height; height > 0; height -= 1)
        this.#chargeChild(number, height, -1);
      this.#trackMemory(-mapBytes);
      this.#root = createNode(this.#owner);
      this.#height = 0;
      return;
    }
    this.#root = this.#makeMutable(this.#root);
    this.#remove(this.#root, this.#height, number);
  }

  /** The entry with the smallest key. */
  get first(): readonly [number: number, item: Item] | undefined {
    if (this.#size === 0) return undefined;
    let node = this.#root;
    let number = 0;
    for (let height = this.#height; ; height -= 1) {
      const slot = findFirstSlot(node);
      number += slot * (keysPerSlotByHeight[height] ?? 1);
      if (height === 0) return [number, node.slots[slot] as Item];
      node = node.slots[slot] as Node;
    }
  }

  /** Yields entries in ascending order. Use `snapshot` if the map may change during iteration. */
  entries(from = 0): Generator<readonly [number: number, item: Item]> {
    return iterateEntries<Item>(this.#root, this.#height, from);
  }

  /** Returns the current entries in O(1). Later changes to the map do not affect them. */
  snapshot(): Iterable<readonly [number: number, item: Item]> {
    this.#owner = {};
    return iterateEntries<Item>(this.#root, this.#height, 0);
  }

  #grow(): void {
    const parent = createNode(this.#owner);
    if (this.#size > 0) {
      parent.slots[0] = this.#root;
      parent.count = 1;
    }
    this.#root = parent;
    this.#height += 1;
    assert(this.#height <= heightMax, 'radix map keys must be below 2^53');
  }

  /** Returns the mutable leaf for a key, creating or copying the nodes on its path. */
  #mutableLeaf(number: number): Node {
    let node = this.#makeMutable(this.#root);
    this.#root = node;
    let rest = number;
    for (let height = this.#height; height > 0; height -= 1) {
      const span = keysPerSlotByHeight[height] ?? 1;
      const slot = Math.floor(rest / span);
      rest -= slot * span;
      if (node.slots[slot] === undefined) this.#chargeChild(number, height, 1);
      node = this.#mutableChild(node, slot);
    }
    return node;
  }

  #mutableChild(node: Node, slot: number): Node {
    const existing = node.slots[slot] as Node | undefined;
    if (existing === undefined) {
      node.count += 1;
      node.first = Math.min(node.first, slot);
    }
    const child = existing === undefined ? createNode(this.#owner) : this.#makeMutable(existing);
    node.slots[slot] = child;
    return child;
  }

  #remove(node: Node, height: number, number: number): void {
    const span = keysPerSlotByHeight[height] ?? 1;
    const slot = Math.floor(number / span) % slotsPerNode;
    if (height > 0) {
      const child = this.#makeMutable(node.slots[slot] as Node);
      node.slots[slot] = child;
      this.#remove(child, height - 1, number);
      if (child.count > 0) return;
      this.#chargeChild(number, height, -1);
    }
    node.slots[slot] = undefined;
    node.count -= 1;
  }

  /**
   * Updates the memory estimate when a node at `height` gains or loses the child that covers the
   * key `number`. Children whose key range starts at 0 are not counted. Their number depends on
   * keys deleted earlier, so a replica restored from a snapshot would compute a different total.
   */
  #chargeChild(number: number, height: number, sign: 1 | -1): void {
    if (number >= (keysPerSlotByHeight[height] ?? 1)) this.#trackMemory(sign * nodeBytes);
  }

  #trackMemory(bytes: number): void {
    if (this.#memory !== undefined) this.#memory.bytes += bytes;
  }

  #makeMutable(node: Node): Node {
    if (node.owner === this.#owner) return node;
    const { count, first } = node;
    return { owner: this.#owner, slots: node.slots.slice(), count, first };
  }
}

/** Finds the first occupied slot. The scan position is cached, so draining a node is linear. */
function findFirstSlot(node: Node): number {
  while (node.slots[node.first] === undefined) node.first += 1;
  return node.first;
}

function* iterateEntries<Item>(
  node: Node,
  height: number,
  from: number,
): Generator<readonly [number: number, item: Item]> {
  const span = keysPerSlotByHeight[height] ?? 1;
  for (let slot = Math.floor(from / span); slot < slotsPerNode; slot += 1) {
    const child = node.slots[slot];
    if (child === undefined) continue;
    const base = slot * span;
    if (height === 0) yield [slot, child as Item];
    else {
      const childEntries = iterateEntries<Item>(
        child as Node,
        height - 1,
        Math.max(0, from - base),
      );
      for (const [number, item] of childEntries) yield [base + number, item];
    }
  }
}
