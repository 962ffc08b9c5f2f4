import { NumberedMap } from '../../common/collections/radix-map.ts';
import type { TakerWanting } from '../../machines/jobs/worker-operations.ts';

/** A worker's claim request that is waiting for jobs. */
export type Want<Desk> = {
  /** Arrival number. A requeued request keeps it, and with it its position. */
  readonly order: number;
  readonly taker: TakerWanting;
  readonly desk: Desk;
};

/** Waiting claim requests in arrival order, indexed by request ID and by queue. */
export class WaitingWorkers<Desk> {
  readonly #byId = new Map<string, Want<Desk>>();
  readonly #byQueue = new Map<string, NumberedMap<Want<Desk>>>();

  get size(): number {
    return this.#byId.size;
  }

  get(id: string): Want<Desk> | undefined {
    return this.#byId.get(id);
  }

  all(): Want<Desk>[] {
    return [...this.#byId.values()];
  }

  /** Returns the names of the queues that have waiting requests. */
  queues(): Iterable<string> {
    return this.#byQueue.keys();
  }

  countFor(queue: string): number {
    return this.#byQueue.get(queue)?.size ?? 0;
  }

  clear(): void {
    this.#byId.clear();
    this.#byQueue.clear();
  }

  add(want: Want<Desk>): void {
    this.#byId.set(want.taker.id, want);
    for (const queue of want.taker.queues) {
      const line = this.#byQueue.get(queue) ?? new NumberedMap();
      this.#byQueue.set(queue, line);
      line.set(want.order, want);
    }
  }

  remove({ taker, order }: Want<Desk>): void {
    this.#byId.delete(taker.id);
    for (const queue of taker.queues) {
      const line = this.#byQueue.get(queue);
      line?.delete(order);
      if (line?.size === 0) this.#byQueue.delete(queue);
    }
  }

  /** Removes and returns the oldest requests for `queue`, enough to claim `jobCount` jobs. */
  take(queue: string, jobs: number): Want<Desk>[] {
    const taken: Want<Desk>[] = [];
    for (let left = jobs; left > 0; ) {
      const [, want] = this.#byQueue.get(queue)?.first ?? [];
      if (want === undefined) break;
      this.remove(want);
      taken.push(want);
      left -= want.taker.max;
    }
    return taken;
  }
}
