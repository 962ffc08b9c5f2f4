import { RadixMap } from '../../common/collections/radix-map.ts';
import type { ClaimRequest } from '../../machines/jobs/worker-operations.ts';

/** A worker's claim request that is waiting for jobs. */
export type WaitingClaim<Connection> = {
  /**
   * Sequence number in arrival order. A requeued request keeps its number, so it does not lose its
   * position in the queue.
   */
  readonly order: number;
  readonly request: ClaimRequest;
  readonly connection: Connection;
};

/** Waiting claim requests in arrival order, indexed by request ID and by queue. */
export class WaitingWorkers<Connection> {
  readonly #byId = new Map<string, WaitingClaim<Connection>>();
  readonly #byQueue = new Map<string, RadixMap<WaitingClaim<Connection>>>();

  get size(): number {
    return this.#byId.size;
  }

  get(id: string): WaitingClaim<Connection> | undefined {
    return this.#byId.get(id);
  }

  all(): WaitingClaim<Connection>[] {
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

  add(waiter: WaitingClaim<Connection>): void {
    this.#byId.set(waiter.request.id, waiter);
    for (const queue of waiter.request.queues) {
      const waiters = this.#byQueue.get(queue) ?? new RadixMap();
      this.#byQueue.set(queue, waiters);
      waiters.set(waiter.order, waiter);
    }
  }

  remove({ request, order }: WaitingClaim<Connection>): void {
    this.#byId.delete(request.id);
    for (const queue of request.queues) {
      const waiters = this.#byQueue.get(queue);
      waiters?.delete(order);
      if (waiters?.size === 0) this.#byQueue.delete(queue);
    }
  }

  /** Removes and returns the oldest requests for `queue`, enough to claim `jobCount` jobs. */
  take(queue: string, jobCount: number): WaitingClaim<Connection>[] {
    const dequeuedClaims: WaitingClaim<Connection>[] = [];
    for (let remaining = jobCount; remaining > 0; ) {
      const [, waiter] = this.#byQueue.get(queue)?.first ?? [];
      if (waiter === undefined) break;
      this.remove(waiter);
      dequeuedClaims.push(waiter);
      remaining -= waiter.request.max;
    }
    return dequeuedClaims;
  }
}
