/** Items per chunk. Bounds the cost of appending to an old queue version, which copies a chunk. */
const chunkLength = 512;

/**
 * An immutable queue whose items have consecutive indexes. Versions share their chunks, so keeping
 * a snapshot is cheap.
 *
 * A shared chunk may contain items beyond a version's `end`, which that version ignores. Appending
 * to the newest version therefore copies no items.
 */
export class PersistentQueue<Item> {
  /** Index of the first retained item. */
  readonly first: number;
  /** Index that the next appended item gets. */
  readonly end: number;
  readonly #chunks: readonly Item[][];
  /** Index of the first slot of the first chunk. */
  readonly #baseIndex: number;

  private constructor(
    { first, end, base }: { readonly first: number; readonly end: number; readonly base: number },
    chunks: readonly Item[][],
  ) {
    this.first = first;
    this.end = end;
    this.#baseIndex = base;
    this.#chunks = chunks;
  }

  /** Creates an empty queue whose first item will have the index `first`. */
  static emptyAt<Item>(first: number): PersistentQueue<Item> {
    return new PersistentQueue<Item>({ first, end: first, base: first }, []);
  }

  get length(): number {
    return this.end - this.first;
  }

  /** Returns undefined if the item was dropped or has not been appended yet. */
  get(index: number): Item | undefined {
    if (index < this.first || index >= this.end) return undefined;
    const offset = index - this.#baseIndex;
    return this.#chunks[Math.floor(offset / chunkLength)]?.[offset % chunkLength];
  }

  with(item: Item): PersistentQueue<Item> {
    const usedSlots = (this.end - this.#baseIndex) % chunkLength;
    const bounds = { first: this.first, end: this.end + 1, base: this.#baseIndex };
    const lastChunk = this.#chunks.at(-1);
    if (usedSlots === 0 || lastChunk === undefined)
      return new PersistentQueue(bounds, [...this.#chunks, [item]]);
    if (lastChunk.length === usedSlots) {
      lastChunk.push(item);
      return new PersistentQueue(bounds, this.#chunks);
    }
    const copiedChunk = [...lastChunk.slice(0, usedSlots), item];
    return new PersistentQueue(bounds, this.#chunks.with(-1, copiedChunk));
  }

  /** Appends several items, without creating a queue version for each. */
  withAll(items: readonly Item[]): PersistentQueue<Item> {
    let queue: PersistentQueue<Item> = this;
    for (let index = 0; index < items.length;) {
      // After `with`, no other version uses slots of the last chunk beyond the new item.
      queue = queue.with(items[index] as Item);
      index += 1;
      if (index === items.length) break;
      const lastChunk = queue.#chunks.at(-1) ?? [];
      for (; index < items.length && lastChunk.length < chunkLength; index += 1)
        lastChunk.push(items[index] as Item);
      const bounds = { first: this.first, end: this.end + index, base: this.#baseIndex };
      queue = new PersistentQueue(bounds, queue.#chunks);
    }
    return queue;
  }

  /** Returns a queue without the items before `index`. */
  from(index: number): PersistentQueue<Item> {
    const first = Math.min(Math.max(index, this.first), this.end);
    if (first === this.end) return PersistentQueue.emptyAt(first);
    const droppedChunks = Math.floor((first - this.#baseIndex) / chunkLength);
    const base = this.#baseIndex + droppedChunks * chunkLength;
    const [firstChunk = [], ...laterChunks] = this.#chunks.slice(droppedChunks);
    // Clear dropped items in a copy of the first chunk, or it would keep them in memory.
    const clearedChunk = firstChunk.slice().fill(undefined as Item, 0, first - base);
    return new PersistentQueue({ first, end: this.end, base }, [clearedChunk, ...laterChunks]);
  }

  /** Yields the items from `index` (default: the first) to the end. */
  *items(index = this.first): Generator<Item> {
    for (let itemIndex = Math.max(index, this.first); itemIndex < this.end; itemIndex += 1) {
      yield this.get(itemIndex) as Item;
    }
  }
}
