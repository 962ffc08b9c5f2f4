import { MinHeap } from '../collections/min-heap.ts';

type Flow<Queue> = { readonly key: string; readonly queue: Queue; order: number };

/**
 * Named queues that get equal service, measured in the caller's unit of cost (self-clocked fair
 * queueing, Golestani 1994). With the default cost, that is round-robin. To serve, take an item from
 * `first` and then call `charge`. Empty queues are dropped.
 */
export class FairQueue<Queue extends { readonly size: number }> {
  readonly #createQueue: () => Queue;
  readonly #queues = new Map<string, Queue>();
  /** Keyed by the virtual time at which each queue is served next. */
  readonly #heap = new MinHeap<Flow<Queue>>({ winsTie: (a, b) => a.order < b.order });
  #virtualTime = 0;
  #insertCount = 0;

  constructor(createQueue: () => Queue) {
    this.#createQueue = createQueue;
  }

  get queues(): ReadonlyMap<string, Queue> {
    return this.#queues;
  }

  get first(): Queue | undefined {
    while (this.#heap.first?.queue.size === 0) this.charge();
    this.#virtualTime = this.#heap.firstKey ?? 0;
    return this.#heap.first?.queue;
  }

  /** Returns the queue to add to. A new one waits until each other has been served for `cost`. */
  open(key: string, cost = 1): Queue {
    const queue = this.#queues.get(key) ?? this.#createQueue();
    if (!this.#queues.has(key)) this.#insert({ key, queue, order: 0 }, cost);
    return queue;
  }

  /** Makes the first queue wait until each other has been served for `cost`. */
  charge(cost = 1): void {
    const flow = this.#heap.removeFirst() as Flow<Queue>;
    if (flow.queue.size > 0) this.#insert(flow, cost);
    else this.#queues.delete(flow.key);
  }

  #insert(flow: Flow<Queue>, cost: number): void {
    this.#insertCount += 1;
    flow.order = this.#insertCount;
    this.#queues.set(flow.key, flow.queue);
    this.#heap.insert(this.#virtualTime + cost, flow);
  }
}
