import { MinHeap } from './min-heap.ts';

/**
 * A heap of due times that can be changed or removed by ID. Ties are broken by ID, so the order is
 * the same on every server, whether it replayed the log or loaded a snapshot.
 */
export class IndexedHeap {
  readonly #indexById = new Map<number, number>();
  readonly #heap = new MinHeap<number>({
    winsTie: (a, b) => a < b,
    onMove: (id, index) => this.#indexById.set(id, index),
  });

  get size(): number {
    return this.#heap.size;
  }

  /** The earliest due time. */
  get firstMs(): number | undefined {
    return this.#heap.firstKey;
  }

  /** The ID with the earliest due time. */
  get first(): number | undefined {
    return this.#heap.first;
  }

  /** Sets the due time of `id`, or removes `id` if `atMs` is undefined. */
  set(id: number, atMs: number | undefined): void {
    const index = this.#indexById.get(id);
    if (index === undefined) {
      if (atMs !== undefined) this.#heap.insert(atMs, id);
    } else if (atMs === undefined) {
      this.#indexById.delete(id);
      this.#heap.removeAt(index);
    } else this.#heap.replaceAt(index, atMs, id);
  }
}
