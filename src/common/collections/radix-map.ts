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
 * Estimated memory use in bytes. `nodeBytes` is the size of one tree node. `mapOverheadBytes` is
 * the fixed overhead of a non-empty map, including its root and the index entries that refer to the
 * map.
 */
const nodeBytes = 620;
const mapOverheadBytes = 1000;

/** The slots of a leaf hold items; those of other nodes hold child nodes. */
type Node = {
  /** Copy-on-write token. The node may be changed in place only while this is the map's token. */
  owner: object;
  readonly slots: unknown[];
  /** Number of occupied slots. */
  count: number;
  /** Number of items in this subtree. */
  size: number;
  /** All slots before this index are empty. */
  first: number;
};

const createNode = (writeToken: object): Node => ({
  owner: writeToken,
  slots: new Array<unknown>(slotsPerNode).fill(undefined),
  count: 0,
  size: 0,
  first: 0,
});

/** No map owns it, so the first write copies it. Most of a queue's maps stay empty. */
const emptyRoot = createNode({});

/**
 * A mutable sorted map with sparse integer keys, implemented as a radix tree. Finding the smallest
 * key is as cheap as a lookup, which suits queues. Snapshots are O(1) through copy-on-write.
 */
export class RadixMap<Item> {
  #root = emptyRoot;
  /** Height of the root; leaves have height 0. */
  #height = 0;
  #size = 0;
  /**
   * The current copy-on-write token. Nodes with another token are shared with a snapshot and must
   * be copied before they are changed.
   */
  #writeToken: object = {};
  readonly #memory: MemoryCounter | undefined;

  /** If `memory` is given, the map tracks its estimated overhead there, excluding its items. */
  constructor(memory?: MemoryCounter) {
    this.#memory = memory;
  }

  get size(): number {
    return this.#size;
  }

  get(key: number): Item | undefined {
    let node = this.#root;
    let keyRemainder = key;
    for (let height = this.#height; height > 0; height -= 1) {
      const keysPerSlot = keysPerSlotByHeight[height] ?? 1;
      const slot = Math.floor(keyRemainder / keysPerSlot);
      const child = node.slots[slot];
      if (child === undefined) return undefined;
      keyRemainder -= slot * keysPerSlot;
      node = child as Node;
    }
    return node.slots[keyRemainder] as Item | undefined;
  }

  set(key: number, item: Item): void {
    while (key >= (keysPerSlotByHeight[this.#height] ?? 1) * slotsPerNode) this.#increaseHeight();
    const node = this.#mutableLeaf(key, this.get(key) === undefined ? 1 : 0);
    const slot = key - slotsPerNode * Math.floor(key / slotsPerNode);
    if (node.slots[slot] === undefined) {
      node.count += 1;
      node.first = Math.min(node.first, slot);
      this.#size += 1;
      if (this.#size === 1) this.#trackMemory(mapOverheadBytes);
    }
    node.slots[slot] = item;
  }

  delete(key: number): void {
    if (this.get(key) === undefined) return;
    this.#size -= 1;
    if (this.#size === 0) {
      for (let height = this.#height; height > 0; height -= 1)
        this.#trackChildMemory(key, height, -1);
      this.#trackMemory(-mapOverheadBytes);
      this.#root = emptyRoot;
      this.#height = 0;
      return;
    }
    this.#root = this.#makeMutable(this.#root);
    this.#remove(this.#root, this.#height, key);
  }

  /** The entry with the smallest key. */
  get first(): readonly [number: number, item: Item] | undefined {
    if (this.#size === 0) return undefined;
    let node = this.#root;
    let key = 0;
    for (let height = this.#height; ; height -= 1) {
      const slot = findFirstSlot(node);
      key += slot * (keysPerSlotByHeight[height] ?? 1);
      if (height === 0) return [key, node.slots[slot] as Item];
      node = node.slots[slot] as Node;
    }
  }

  /** Yields entries in ascending order. Use `snapshot` if the map may change during iteration. */
  entries(from = 0): Generator<readonly [number: number, item: Item]> {
    return iterateEntries<Item>(this.#root, this.#height, from);
  }

  /** Returns the key that `index` other keys precede, in O(log n). */
  keyAt(index: number): number | undefined {
    if (index >= this.#size) return undefined;
    let node = this.#root;
    let key = 0;
    let remaining = index;
    for (let height = this.#height; height >= 0; height -= 1) {
      let slot = 0;
      for (; remaining >= countInSlot(node, height, slot); slot += 1)
        remaining -= countInSlot(node, height, slot);
      key += slot * (keysPerSlotByHeight[height] ?? 1);
      node = node.slots[slot] as Node;
    }
    return key;
  }

  /** Returns the current entries in O(1). Later changes to the map do not affect them. */
  snapshot(): Iterable<readonly [number: number, item: Item]> {
    this.#writeToken = {};
    return iterateEntries<Item>(this.#root, this.#height, 0);
  }

  #increaseHeight(): void {
    if (this.#size > 0) {
      const parent = createNode(this.#writeToken);
      parent.slots[0] = this.#root;
      parent.count = 1;
      parent.size = this.#size;
      this.#root = parent;
    }
    this.#height += 1;
    assert(this.#height <= heightMax, 'radix map keys must be below 2^53');
  }

  /** Returns the mutable leaf for a key, creating or copying the nodes on its path. */
  #mutableLeaf(key: number, addedCount: number): Node {
    let node = this.#makeMutable(this.#root);
    this.#root = node;
    node.size += addedCount;
    let keyRemainder = key;
    for (let height = this.#height; height > 0; height -= 1) {
      const keysPerSlot = keysPerSlotByHeight[height] ?? 1;
      const slot = Math.floor(keyRemainder / keysPerSlot);
      keyRemainder -= slot * keysPerSlot;
      if (node.slots[slot] === undefined) this.#trackChildMemory(key, height, 1);
      node = this.#mutableChild(node, slot);
      node.size += addedCount;
    }
    return node;
  }

  #mutableChild(node: Node, slot: number): Node {
    const existingChild = node.slots[slot] as Node | undefined;
    if (existingChild === undefined) {
      node.count += 1;
      node.first = Math.min(node.first, slot);
    }
    const child =
      existingChild === undefined ? createNode(this.#writeToken) : this.#makeMutable(existingChild);
    node.slots[slot] = child;
    return child;
  }

  #remove(node: Node, height: number, key: number): void {
    const keysPerSlot = keysPerSlotByHeight[height] ?? 1;
    const slot = Math.floor(key / keysPerSlot) % slotsPerNode;
    node.size -= 1;
    if (height > 0) {
      const child = this.#makeMutable(node.slots[slot] as Node);
      node.slots[slot] = child;
      this.#remove(child, height - 1, key);
      if (child.count > 0) return;
      this.#trackChildMemory(key, height, -1);
    }
    node.slots[slot] = undefined;
    node.count -= 1;
  }

  /**
   * Updates the memory estimate when a node at `height` gains or loses the child that covers the
   * key `key`. Children whose key range starts at 0 are not counted. Their number depends on
   * keys deleted earlier, so a replica restored from a snapshot would compute a different total.
   */
  #trackChildMemory(key: number, height: number, sign: 1 | -1): void {
    if (key >= (keysPerSlotByHeight[height] ?? 1)) this.#trackMemory(sign * nodeBytes);
  }

  #trackMemory(bytes: number): void {
    if (this.#memory !== undefined) this.#memory.bytes += bytes;
  }

  #makeMutable(node: Node): Node {
    if (node.owner === this.#writeToken) return node;
    const { count, size, first } = node;
    return { owner: this.#writeToken, slots: node.slots.slice(), count, size, first };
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
  const keysPerSlot = keysPerSlotByHeight[height] ?? 1;
  for (let slot = Math.floor(from / keysPerSlot); slot < slotsPerNode; slot += 1) {
    const child = node.slots[slot];
    if (child === undefined) continue;
    const firstKey = slot * keysPerSlot;
    if (height === 0) yield [slot, child as Item];
    else {
      const childEntries = iterateEntries<Item>(
        child as Node,
        height - 1,
        Math.max(0, from - firstKey),
      );
      for (const [key, item] of childEntries) yield [firstKey + key, item];
    }
  }
}

function countInSlot({ slots }: Node, height: number, slot: number): number {
  if (slots[slot] === undefined) return 0;
  return height === 0 ? 1 : (slots[slot] as Node).size;
}
