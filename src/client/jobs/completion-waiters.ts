import pLimit from 'p-limit';
import { Backoff } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { getJobId, isTerminal, type JobState } from '../../machines/jobs/job.ts';
import type { QueryResult, WatchChange } from '../../machines/runtime/registry.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { ReadView } from '../read/query.ts';
import type { ClusterWatch } from '../watch/cluster-watch.ts';
import { GroupPool } from '../watch/group-pool.ts';

/** A job with all its details, as `jobs.get` returns it. */
export type FoundJob = NonNullable<QueryResult<'jobs.get'>['found']>;
type Waiter = {
  /** Makes the waiter read its job again. */
  wake: () => void;
  /** The terminal state that the watch has last reported for the job. */
  endedAs?: JobState | undefined;
};

const queryTimeoutMs = 5000;
/** Limits concurrent reads, because thousands of awaited jobs can finish at the same time. */
const concurrentReadsMax = 50;

type JobRead = { readonly job: FoundJob | undefined; readonly view: ReadView };
/** `endedAs` is the state of a job that ended during the wait, even if it has been removed since. */
type WaitResult = (JobRead & Pick<Waiter, 'endedAs'>) | undefined;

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
      const read = await this.#readLimiter(() => readJob(client, id));
      if (read.job === undefined || isTerminal(read.job)) return read;
      queue = read.job.queue;
    }
    const createGroup = () => new CompletionGroup(client, queue);
    return this.#groupPool.use([client.token, queue], createGroup, group => group.wait(id, signal));
  }
}

async function readJob(client: ClusterClient, id: string): Promise<JobRead> {
  const { answer, view } = await client.query('jobs.get', { id }, leaseReadOptions, queryTimeoutMs);
  return { job: answer.found, view };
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
        const { job, view } = await this.#readLimiter(() => readJob(this.#client, id));
        if (job === undefined || isTerminal(job)) return { job, view, endedAs: waiter.endedAs };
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
    for (const waiters of this.#waiters.values()) for (const { wake } of waiters) wake();
  }

  #closeWatch(): void {
    this.#watch?.close();
    this.#watch = undefined;
    this.#watchReady = undefined;
  }

  #onChange(change: WatchChange<'jobs'>): void {
    const { state } = change;
    const hasEnded = state === undefined || isTerminal({ state });
    for (const waiter of this.#waiters.get(getJobId(change)) ?? []) {
      // A removal has no state, and a retry takes the end back.
      waiter.endedAs = hasEnded ? (state ?? waiter.endedAs) : undefined;
      if (hasEnded) waiter.wake();
    }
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
