import { MinHeap } from '../../common/collections/min-heap.ts';

type ScheduledEvent = { readonly atMs: number; readonly order: number; readonly run: () => void };

/** Pending events, ordered by virtual time. Events with equal times run in insertion order. */
export class EventQueue {
  readonly #heap = new MinHeap<ScheduledEvent>({ winsTie: (a, b) => a.order < b.order });
  #nextSequence = 0;

  get size(): number {
    return this.#heap.size;
  }

  push(atMs: number, run: () => void): void {
    this.#heap.insert(atMs, { atMs, order: this.#nextSequence, run });
    this.#nextSequence += 1;
  }

  pop(): ScheduledEvent | undefined {
    return this.#heap.removeFirst();
  }
}
