import type { JobBackend } from '../backend/backend.ts';
import { JobEnded } from '../job.ts';
import { LeaseRenewerHandle } from '../renewal/lease-renewer-handle.ts';
import type { ClaimedJob } from './claimed-job.ts';
import { PrefetchBuffer } from './prefetch-buffer.ts';
import { QueueLimits } from './queue-limits.ts';

/**
 * Backpressure limit on finished jobs whose results are not committed yet. The worker stops
 * claiming when their number exceeds `concurrency` and `prefetch` together by this much.
 */
const uncommittedResultsMax = 50;

type JobPoolOptions = {
  readonly backend: JobBackend;
  readonly queues: readonly string[];
  readonly concurrency: number;
  readonly prefetch: number;
  /** Aborts when the worker has closed and cancels its remaining requests. */
  readonly closed: AbortSignal;
  /** Called when the pool may have room for more jobs, or has become empty. */
  readonly onChange: () => void;
  readonly onError: (error: unknown) => void;
};

/**
 * The jobs that a worker holds, from their claim until their outcome is committed. The pool keeps
 * their leases and runs at most `concurrency` handlers at a time.
 */
export class JobPool {
  readonly #options: JobPoolOptions;
  /** Prefetched, running and finished jobs by token. */
  readonly #jobs = new Map<number, ClaimedJob>();
  readonly #prefetched: PrefetchBuffer;
  readonly #renewer: LeaseRenewerHandle;
  #concurrency: number;
  #handlerCount = 0;
  #isPaused = false;

  constructor(options: JobPoolOptions) {
    const { backend, queues, closed, onChange, onError } = options;
    this.#options = options;
    this.#concurrency = options.concurrency;
    const limits = new QueueLimits(backend, queues, {
      onUnlimited: onChange,
      onError: error => closed.aborted || onError(error),
    });
    this.#prefetched = new PrefetchBuffer({
      capacity: options.prefetch,
      isAllowed: () => limits.areUnlimited(),
      release: job => this.#release(job),
    });
    this.#renewer = new LeaseRenewerHandle(backend, {
      onLost: leaseLoss => this.#jobs.get(leaseLoss.token)?.endLease(leaseLoss),
      onRenewed: token => this.#jobs.get(token)?.confirmLease(),
      onThreadFailure: onError,
    });
  }

  get size(): number {
    return this.#jobs.size;
  }

  /** Resolves once lease renewal has started. */
  get started(): Promise<void> {
    return this.#renewer.started;
  }

  get concurrency(): number {
    return this.#concurrency;
  }

  set concurrency(concurrency: number) {
    this.#concurrency = concurrency;
    this.#fillSlots();
  }

  get hasFreeSlot(): boolean {
    return this.#handlerCount < this.#concurrency;
  }

  /** Returns how many jobs the worker should claim now. */
  countWanted(): number {
    const { size, capacity } = this.#prefetched;
    const uncommittedCount = this.#jobs.size - this.#handlerCount - size;
    if (uncommittedCount > uncommittedResultsMax + this.#concurrency + capacity) return 0;
    const prefetchCount = this.#prefetched.countFree();
    if (this.hasFreeSlot) return this.#concurrency - this.#handlerCount + prefetchCount;
    // Refill in large claims, because a claim costs much more than each of its jobs.
    return 2 * prefetchCount >= capacity ? prefetchCount : 0;
  }

  add(jobs: readonly ClaimedJob[]): void {
    if (jobs.length === 0) return;
    this.#renewer.begin(
      jobs.map(({ body: { id, token, lease_ms: leaseMs } }) => ({ id, token, leaseMs })),
    );
    for (const job of jobs) {
      this.#jobs.set(job.body.token, job);
      // The worker may have paused, or lowered its concurrency, while the claim was waiting.
      if (this.#isPaused) this.#release(job);
      else if (this.hasFreeSlot) this.#start(job);
      else this.#prefetched.offer(job);
    }
  }

  /** Releases the jobs that have not started, and those that are added until `resume`. */
  pause(): void {
    this.#isPaused = true;
    this.#prefetched.releaseAll();
  }

  resume(): void {
    this.#isPaused = false;
  }

  stopSteps(): void {
    for (const job of this.#jobs.values()) job.stopSteps();
  }

  /** Aborts the running handlers because the worker is closing. */
  abortHandlers(): void {
    for (const { controller, isHandling } of this.#jobs.values()) {
      if (isHandling) controller.abort(new JobEnded('closed'));
    }
  }

  /** Abandons the remaining jobs, whose leases then expire. */
  async close(): Promise<void> {
    for (const { controller } of this.#jobs.values()) controller.abort(new JobEnded('closed'));
    this.#prefetched.close();
    await this.#renewer.close();
  }

  #fillSlots(): void {
    this.#options.onChange();
    while (this.hasFreeSlot) {
      const job = this.#prefetched.take();
      if (job === undefined) return;
      this.#start(job);
    }
  }

  #start(job: ClaimedJob): void {
    this.#handlerCount += 1;
    const onHandlerEnded = (): void => {
      this.#handlerCount -= 1;
      this.#fillSlots();
    };
    this.#removeAfter(job, job.run(onHandlerEnded)).catch(this.#options.onError);
  }

  #release(job: ClaimedJob): void {
    this.#removeAfter(job, job.release()).catch(this.#options.onError);
  }

  async #removeAfter({ body: { token } }: ClaimedJob, settled: Promise<void>): Promise<void> {
    try {
      await settled;
    } finally {
      this.#jobs.delete(token);
      this.#renewer.end(token);
      this.#options.onChange();
    }
  }
}
