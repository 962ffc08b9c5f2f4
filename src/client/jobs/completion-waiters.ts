import pLimit from 'p-limit';
import { idOf, isAtRest } from '../../machines/jobs/job.ts';
import type { QueryAnswer, WatchChange } from '../../machines/runtime/registry.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { ClusterWatch } from '../watch/cluster-watch.ts';

/** A job with all its details, as `jobs.get` returns it. */
export type FoundJob = NonNullable<QueryAnswer<'jobs.get'>['found']>;
/** `wake` makes the waiter read its job again. */
type Waiter = { look: () => void };

const byLease = { consistency: 'lease' } as const;
const askTimeoutMs = 5000;
/** Limits concurrent reads, because thousands of awaited jobs can finish at the same time. */
const looksMax = 50;
/** Delay before reopening a failed watch, to avoid a tight retry loop. */
const anewMs = 300;

/** Waits for jobs to reach a terminal state. All waiters share one watch. */
export class RestingJobs {
  readonly #client: ClusterClient;
  /** Keyed by job ID. */
  readonly #waiters = new Map<string, Set<Waiter>>();
  readonly #limitReads = pLimit(looksMax);
  #watch: ClusterWatch<'jobs'> | undefined;
  /** Resolves once the watch covers all future changes. */
  #watching: Promise<void> | undefined;

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  /**
   * Resolves with `{ job }` when the job reaches a terminal state, with `{ job: undefined }` if it
   * does not exist, and with undefined if `signal` aborts. Rejects with a ClusterError.
   */
  async wait(
    id: string,
    over: AbortSignal,
  ): Promise<{ readonly job: FoundJob | undefined } | undefined> {
    const waiter: Waiter = { look: () => undefined };
    const stop = (): void => waiter.look();
    over.addEventListener('abort', stop);
    this.#join(id, waiter);
    try {
      while (!over.aborted) {
        const news = new Promise<void>(resolve => {
          waiter.look = resolve;
        });
        this.#watching ??= this.#open();
        await this.#watching;
        const job = await this.#limitReads(() => this.#look(id));
        if (job === undefined || isAtRest(job)) return { job };
        await news;
      }
      return undefined;
    } finally {
      over.removeEventListener('abort', stop);
      this.#leave(id, waiter);
    }
  }

  async #look(id: string): Promise<FoundJob | undefined> {
    const { answer } = await this.#client.query('jobs.get', { id }, byLease, askTimeoutMs);
    return answer.found;
  }

  async #open(): Promise<void> {
    try {
      const { answer } = await this.#client.query('jobs.newest', {}, byLease, askTimeoutMs);
      this.#watch = this.#client.watch({
        machine: 'jobs',
        filter: { queue: undefined, id: undefined },
        after: answer.revision,
        onChanges: changes => {
          for (const change of changes) this.#hear(change);
        },
        onEnd: () => setTimeout(() => this.#beginAnew(), anewMs),
      });
      // All waiters may have left during the query.
      if (this.#waiters.size === 0) this.#close();
    } catch (error) {
      this.#watching = undefined;
      throw error;
    }
  }

  /** Changes may have been missed while the watch was down, so every waiter reads its job again. */
  #beginAnew(): void {
    this.#close();
    for (const id of [...this.#waiters.keys()]) this.#tell(id);
  }

  #close(): void {
    this.#watch?.close();
    this.#watch = undefined;
    this.#watching = undefined;
  }

  #hear(change: WatchChange<'jobs'>): void {
    const { state } = change;
    if (state === undefined || isAtRest({ state })) this.#tell(idOf(change));
  }

  #tell(id: string): void {
    for (const { look } of this.#waiters.get(id) ?? []) look();
  }

  #join(id: string, waiter: Waiter): void {
    const waiters = this.#waiters.get(id) ?? new Set();
    this.#waiters.set(id, waiters.add(waiter));
  }

  #leave(id: string, waiter: Waiter): void {
    const waiters = this.#waiters.get(id);
    waiters?.delete(waiter);
    if (waiters?.size === 0) this.#waiters.delete(id);
    // If the watch is still opening, `#open` makes this check when it finishes.
    if (this.#waiters.size === 0 && this.#watch !== undefined) this.#close();
  }
}
