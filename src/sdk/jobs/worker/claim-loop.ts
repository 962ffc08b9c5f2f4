import { Backoff } from '../../../common/platform/backoff.ts';
import { system, wait } from '../../../common/platform/system.ts';
import { jobsPerClaimMax } from '../../../machines/jobs/limits.ts';
import type { ClaimOptions, DeliveredJob } from '../backend/backend.ts';
import type { JobPool } from './job-pool.ts';
import type { SettleBatcher } from './settle-batcher.ts';
import type { WorkerReporter } from './worker-reporter.ts';

const claimWaitMs = 30_000;

type ClaimLoopOptions = {
  readonly worker: {
    listenerCount(event: 'drained'): number;
    emit(event: 'drained'): boolean;
  };
  readonly request: Omit<ClaimOptions, 'max'>;
  readonly batcher: SettleBatcher;
  readonly pool: JobPool;
  readonly reporter: WorkerReporter;
  readonly startsPaused: boolean;
  /** Aborts when the worker has closed and cancels its remaining requests. */
  readonly closed: AbortSignal;
  readonly onJobs: (jobs: readonly DeliveredJob[]) => void;
  /** Called after each claim, whether or not it succeeded. */
  readonly onClaimEnded: () => void;
};

/** Claims jobs whenever a worker has room for them, with one request in flight. */
export class ClaimLoop {
  /** Resolves after `stop`, once the last claim has ended. */
  readonly done: Promise<void>;
  readonly #options: ClaimLoopOptions;
  /** Aborted while the loop is paused or stopped. It ends the claim that is waiting for jobs. */
  #claiming = new AbortController();
  readonly #backoff = new Backoff();
  #isStopped = false;
  #isClaimInFlight = false;
  /** Whether jobs have arrived since a claim for a free slot last found none. */
  #hasFoundJobs = false;
  /** Whether the last claim got as many jobs as it requested, so more are probably ready. */
  #hasBacklog = false;
  #isWakeScheduled = false;
  #onWake = (): void => undefined;

  constructor(options: ClaimLoopOptions) {
    this.#options = options;
    if (options.startsPaused) this.pause();
    this.done = this.#run();
  }

  get isPaused(): boolean {
    return this.#claiming.signal.aborted;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  get isClaimInFlight(): boolean {
    return this.#isClaimInFlight;
  }

  pause(): void {
    this.#claiming.abort();
  }

  resume(): void {
    this.#claiming = new AbortController();
    this.wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.pause();
    this.wake();
  }

  /**
   * Checks for room at the end of this event-loop iteration, so that one claim covers all handlers
   * that end in it. They call this before they queue their results, so the claim carries those.
   */
  wake(): void {
    if (this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    system.setImmediate(() => {
      this.#isWakeScheduled = false;
      this.#onWake();
    });
  }

  async #run(): Promise<void> {
    const { pool, reporter, closed } = this.#options;
    // With little CPU, the renewal thread can take longer to start than a lease lasts.
    await pool.started;
    while (!this.#isStopped) {
      const mayClaim = !this.isPaused && (pool.hasFreeSlot || this.#hasBacklog);
      const max = mayClaim ? Math.min(pool.countWanted(), jobsPerClaimMax) : 0;
      try {
        if (max > 0) await this.#claim(max);
      } catch (error) {
        if (closed.aborted) return;
        reporter.reportError(error);
        await wait(this.#backoff.nextMs());
        continue;
      }
      await new Promise<void>(resolve => {
        this.#onWake = resolve;
      });
    }
  }

  async #claim(max: number): Promise<void> {
    const { worker, request, batcher, pool, reporter } = this.#options;
    const { signal } = this.#claiming;
    const { hasFreeSlot } = pool;
    // Only a claim that does not wait can tell that the queues are empty now.
    const isProbe = hasFreeSlot && this.#hasFoundJobs && worker.listenerCount('drained') > 0;
    // A busy worker does not wait, because new jobs should go to idle workers.
    const waitMs = isProbe || !hasFreeSlot ? 0 : claimWaitMs;
    this.#isClaimInFlight = true;
    try {
      const onRetry = (error: Error): void => reporter.reportError(error);
      const jobs = await batcher.claim({ max, ...request }, { waitMs, signal, onRetry });
      if (hasFreeSlot || jobs.length > 0) this.#hasFoundJobs = jobs.length > 0;
      this.#hasBacklog = jobs.length === max;
      this.wake();
      this.#options.onJobs(jobs);
      if (isProbe && jobs.length === 0 && !signal.aborted) worker.emit('drained');
      reporter.reset();
    } finally {
      this.#isClaimInFlight = false;
      this.#options.onClaimEnded();
    }
  }
}
