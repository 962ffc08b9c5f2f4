import pLimit from 'p-limit';
import { Backoff } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { getJobId, isTerminal } from '../../machines/jobs/job.ts';
import type { QueryResult, WatchChange } from '../../machines/runtime/registry.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { ClusterWatch } from '../watch/cluster-watch.ts';
import { GroupPool } from '../watch/group-pool.ts';

/** A job with all its details, as `jobs.get` returns it. */
export type FoundJob = NonNullable<QueryResult<'jobs.get'>['found']>;
/** `wake` makes the waiter read its job again. */
type Waiter = { wake: () => void };

const queryTimeoutMs = 5000;
/** Limits concurrent reads, because thousands of awaited jobs can finish at the same time. */
const concurrentReadsMax = 50;

type WaitResult = { readonly job: FoundJob | undefined } | undefined;

/** Waits for jobs to reach a terminal state. */
export class CompletionWaiters {
  readonly #client: ClusterClient;
  readonly #groupPool = new GroupPool<CompletionGroup>();
  readonly #readLimiter = pLimit(concurrentReadsMax);

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  /**
   * Resolves with `{ job }` when the job reaches a terminal state, with `{ job: undefined }` if it
   * does not exist, and with undefined if `signal` aborts. Rejects with a ClusterError.
   */
  async wait(id: string, signal: AbortSignal, client = this.#client): Promise<WaitResult> {
    let queue: string | undefined;
    // Watch only the job's own queue, because the user may have no permission for other queues.
    if (client.hasUser) {
      const job = await this.#readLimiter(() => readJob(client, id));
      if (job === undefined || isTerminal(job)) return { job };
      queue = job.queue;
    }
    const createGroup = () => new CompletionGroup(client, queue);
    return this.#groupPool.use([client.token, queue], createGroup, group => group.wait(id, signal));
  }
}

async function readJob(client: ClusterClient, id: string): Promise<FoundJob | undefined> {
  const { answer } = await client.query('jobs.get', { id }, leaseReadOptions, queryTimeoutMs);
  return answer.found;
}

/**
 * One caller's pending waits for job completion. They share a single watch, which covers one queue
 * or all queues.
 */
class CompletionGroup {
  readonly #queue: string | undefined;
  readonly #client: ClusterClient;
  /** Keyed by job ID. */
  readonly #waiters = new Map<string, Set<Waiter>>();
  readonly #readLimiter = pLimit(concurrentReadsMax);
  readonly #backoff = new Backoff();
  #watch: ClusterWatch<'jobs'> | undefined;
  /** Resolves once the watch covers all future changes. */
  #watchReady: Promise<void> | undefined;

  constructor(client: ClusterClient, queue: string | undefined) {
    this.#queue = queue;
    this.#client = client;
  }

  async wait(id: string, signal: AbortSignal): Promise<WaitResult> {
    const waiter: Waiter = { wake: () => undefined };
    const wakeOnAbort = (): void => waiter.wake();
    signal.addEventListener('abort', wakeOnAbort);
    this.#addWaiter(id, waiter);
    try {
      while (!signal.aborted) {
        const wakeUpPromise = new Promise<void>(resolve => {
          waiter.wake = resolve;
        });
        this.#watchReady ??= this.#openWatch();
        await this.#watchReady;
        const job = await this.#readLimiter(() => readJob(this.#client, id));
        if (job === undefined || isTerminal(job)) return { job };
        await wakeUpPromise;
      }
      return undefined;
    } finally {
      signal.removeEventListener('abort', wakeOnAbort);
      this.#removeWaiter(id, waiter);
    }
  }

  async #openWatch(): Promise<void> {
    try {
      const { answer } = await this.#client.query(
        'jobs.newest',
        {},
        leaseReadOptions,
        queryTimeoutMs,
      );
      this.#watch = this.#client.watch({
        machine: 'jobs',
        filter: { queue: this.#queue, id: undefined },
        after: answer.revision,
        onChanges: changes => {
          for (const change of changes) this.#onChange(change);
        },
        onEnd: () => system.setTimeout(() => this.#restartWatch(), this.#backoff.nextMs()),
      });
      // All waiters may have left during the query.
      if (this.#waiters.size === 0) this.#closeWatch();
    } catch (error) {
      this.#watchReady = undefined;
      throw error;
    }
  }

  /** Changes may have been missed while the watch was down, so every waiter reads its job again. */
  #restartWatch(): void {
    this.#closeWatch();
    for (const id of [...this.#waiters.keys()]) this.#wake(id);
  }

  #closeWatch(): void {
    this.#watch?.close();
    this.#watch = undefined;
    this.#watchReady = undefined;
  }

  #onChange(change: WatchChange<'jobs'>): void {
    const { state } = change;
    if (state === undefined || isTerminal({ state })) this.#wake(getJobId(change));
  }

  #wake(id: string): void {
    for (const { wake } of this.#waiters.get(id) ?? []) wake();
  }

  #addWaiter(id: string, waiter: Waiter): void {
    const waiters = this.#waiters.get(id) ?? new Set();
    this.#waiters.set(id, waiters.add(waiter));
  }

  #removeWaiter(id: string, waiter: Waiter): void {
    const waiters = this.#waiters.get(id);
    waiters?.delete(waiter);
    if (waiters?.size === 0) this.#waiters.delete(id);
    // Close the watch after the last waiter has left. If the watch is still opening, `#openWatch`
    // closes it instead.
    if (this.#waiters.size === 0 && this.#watch !== undefined) this.#closeWatch();
  }
}
