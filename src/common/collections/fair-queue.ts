import { MinHeap } from './min-heap.ts';

type Tagged<Item> = { readonly item: Item; readonly flow: string; readonly order: number };

/**
 * A queue that shares service equally between flows, in proportion to cost (self-clocked fair
 * queueing, Golestani 1994). Each flow keeps its order. Cheap items pass the expensive ones of other
 * flows, but only until their total cost equals that of the expensive item, so none starves.
 */
export class FairQueue<Item> {
  readonly #heap = new MinHeap<Tagged<Item>>({ winsTie: (a, b) => a.order < b.order });
  /** The virtual time at which each flow's last item finishes. */
  readonly #finishByFlow = new Map<string, number>();
  /** The finish time of the last item taken. */
  #virtualTime = 0;
  #addedCount = 0;

  get size(): number {
    return this.#heap.size;
  }

  /** `cost` must be positive. */
  add(item: Item, flow: string, cost: number): void {
    const finish = (this.#finishByFlow.get(flow) ?? this.#virtualTime) + cost;
    this.#finishByFlow.set(flow, finish);
    this.#addedCount += 1;
    this.#heap.insert(finish, { item, flow, order: this.#addedCount });
  }

  take(): Item | undefined {
    const { firstKey: finish = this.#virtualTime } = this.#heap;
    const first = this.#heap.removeFirst();
    this.#virtualTime = finish;
    if (first && this.#finishByFlow.get(first.flow) === finish)
      this.#finishByFlow.delete(first.flow);
    return first?.item;
  }
}
