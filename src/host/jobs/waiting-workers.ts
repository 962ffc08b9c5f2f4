import { RadixMap } from '../../common/collections/radix-map.ts';
import type { ClaimRequest } from '../../machines/jobs/operations/worker-operations.ts';

/** A worker's claim request that is waiting for jobs. */
export type WaitingClaim<Connection> = {
  /**
   * Sequence number in arrival order. A requeued request keeps its number, so it does not lose its
   * position in the queue.
   */
  readonly order: number;
  readonly request: ClaimRequest;
  readonly connection: Connection;
  /** The log time at which the request's wait ended without a job. */
  stoppedAtMs?: number;
};

/** Waiting claim requests in arrival order, indexed by request ID and by queue. */
export class WaitingWorkers<Connection> {
  readonly #claimsById = new Map<string, WaitingClaim<Connection>>();
  readonly #claimsByQueue = new Map<string, RadixMap<WaitingClaim<Connection>>>();

  get size(): number {
    return this.#claimsById.size;
  }

  get(id: string): WaitingClaim<Connection> | undefined {
    return this.#claimsById.get(id);
  }

  all(): WaitingClaim<Connection>[] {
    return [...this.#claimsById.values()];
  }

  /** Returns the names of the queues that have waiting requests. */
  queues(): Iterable<string> {
    return this.#claimsByQueue.keys();
  }

  countFor(queue: string): number {
    return this.#claimsByQueue.get(queue)?.size ?? 0;
  }

  clear(): void {
    this.#claimsById.clear();
    this.#claimsByQueue.clear();
  }

  add(waiter: WaitingClaim<Connection>): void {
    this.#claimsById.set(waiter.request.id, waiter);
    for (const queue of waiter.request.queues) {
      const waiters = this.#claimsByQueue.get(queue) ?? new RadixMap();
      this.#claimsByQueue.set(queue, waiters);
      waiters.set(waiter.order, waiter);
    }
  }

  remove({ request, order }: WaitingClaim<Connection>): void {
    this.#claimsById.delete(request.id);
    for (const queue of request.queues) {
      const waiters = this.#claimsByQueue.get(queue);
      waiters?.delete(order);
      if (waiters?.size === 0) this.#claimsByQueue.delete(queue);
    }
  }

  /** Removes and returns the oldest requests for `queue`, enough to claim `jobCount` jobs. */
  take(queue: string, jobCount: number): WaitingClaim<Connection>[] {
    const dequeuedClaims: WaitingClaim<Connection>[] = [];
    for (let remainingJobs = jobCount; remainingJobs > 0;) {
      const [, waiter] = this.#claimsByQueue.get(queue)?.first ?? [];
      if (waiter === undefined) break;
      this.remove(waiter);
      dequeuedClaims.push(waiter);
      remainingJobs -= waiter.request.max;
    }
    return dequeuedClaims;
  }
}
