import { idOf, isAtRest } from '../../machines/jobs/job.ts';
import type { QueryAnswer, WatchChange } from '../../machines/runtime/registry.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { Turns } from '../connection/semaphore.ts';
import type { ClusterWatch } from '../watch/cluster-watch.ts';

/** A job with all that can be read of it. */
export type FoundJob = NonNullable<QueryAnswer<'jobs.get'>['found']>;
/** Looks again at the job. */
type Waiter = { look: () => void };

const byLease = { consistency: 'lease' } as const;
const askTimeoutMs = 5000;
/** Thousands may wait, and what they wait for may come to rest in one moment. */
const looksMax = 50;
/** A watch that cannot go on begins anew then; not at once, for it may happen again. */
const anewMs = 300;

/** All who wait here for jobs to come to rest: one watch of the cluster for all of them. */
export class RestingJobs {
  readonly #client: ClusterClient;
  /** By the names of the jobs. */
  readonly #waiters = new Map<string, Set<Waiter>>();
  readonly #turns = new Turns(looksMax);
  #watch: ClusterWatch<'jobs'> | undefined;
  /** Resolves when whatever happens from now on is told. */
  #watching: Promise<void> | undefined;

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  /**
   * Resolves with the job when it is at rest; without one when it is gone, and with undefined when
   * nobody wants to know any more (`over`). Rejects with a ClusterError.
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
        const job = await this.#turns.take(() => this.#look(id));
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
      // They may all have gone meanwhile.
      if (this.#waiters.size === 0) this.#close();
    } catch (error) {
      this.#watching = undefined;
      throw error;
    }
  }

  /** Of what has happened meanwhile nobody was told. */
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
    // One that is still being opened looks for itself.
    if (this.#waiters.size === 0 && this.#watch !== undefined) this.#close();
  }
}
