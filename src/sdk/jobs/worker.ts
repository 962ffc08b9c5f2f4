import { EventEmitter, once, setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';
import type { SettleRequest } from '../../api/jobs/settle-request.ts';
import { assertArgument, functionSchema } from '../../common/errors/arguments.ts';
import { ClusterError, clusterErrors } from '../../common/errors/cluster-error.ts';
import { timerMaxMs } from '../../common/types.ts';
import { jobsPerClaimMax } from '../../machines/jobs/worker-operations.ts';
import { type AccessOptions, resolveAccess } from '../http/access-options.ts';
import {
  closeOptionsSchema,
  clusterSchema,
  jsonValueSchema,
  workerOptionsSchema,
} from './argument-schemas.ts';
import type { DeliveredJob, JobBackend, SettleResult } from './backend.ts';
import { type Cluster, createBackend } from './create-backend.ts';
import { EventLoopMonitor } from './event-loop-monitor.ts';
import {
  fromReturned,
  fromThrown,
  fromUnstorableResult,
  type HandlerOutcome,
} from './handler-outcome.ts';
import { type Job, JobEnded, toJob } from './job.ts';
import { LeaseRenewerHandle } from './lease-renewer-handle.ts';
import { SettleBatcher } from './settle-batcher.ts';
import { waitAtMost } from './time-limit.ts';
import { validateWorkerOptions } from './worker-options.ts';

export type HandlerContext = {
  /** Aborts with a JobEnded if the job is cancelled, lost or timed out, or the worker closes. */
  readonly signal: AbortSignal;
  /** Reports progress: any JSON value of up to 4 KiB. */
  readonly progress: (value: unknown) => Promise<void>;
};
/** Processes a job. The return value becomes the job's result; throwing fails the attempt. */
export type Handler<Data, Result> = (
  job: Job<Data>,
  context: HandlerContext,
) => Promise<Result> | Result;

export type WorkerOptions = AccessOptions & {
  /** Maximum number of jobs processed at the same time, from 1 to 100,000. Defaults to 1. */
  readonly concurrency?: number;
  /** Name shown in worker lists and in a job's attempts. Defaults to `hostname/pid`. */
  readonly name?: string;
  /** Lease duration in milliseconds for claimed jobs. Defaults to each job's own `leaseMs`. */
  readonly leaseMs?: number;
  /**
   * Milliseconds a handler has to return after its job timed out, was cancelled or was lost. The
   * worker then emits `stuck` and reuses the slot, although the handler may still be running.
   * Defaults to 5000.
   */
  readonly abortGraceMs?: number;
};

type Events<Data, Result> = {
  /** The cluster has committed the job's result. */
  completed: [job: Job<Data>, result: Result];
  failed: [job: Job<Data>, error: Error];
  /** The attempt was aborted: the job was cancelled, lost or timed out, or the worker closed. */
  ended: [job: Job<Data>, reason: JobEnded];
  /** A handler ignored its abort signal and its slot was freed. `ended` follows. */
  stuck: [job: Job<Data>, reason: JobEnded];
  /** The event loop was blocked for `ms` milliseconds while jobs were running. */
  blocked: [ms: number];
  /** A request, the lease renewal thread or a listener failed. The worker keeps running. */
  error: [error: Error];
};

type RunningJob = {
  readonly body: DeliveredJob;
  readonly controller: AbortController;
  isHandling: boolean;
};

const claimWaitMs = 30_000;
const retryMs = 500;
/** Time that a handler aborted by `close` has to return before its job is released. */
const closeAbortGraceMs = 2000;
/** After the grace period, `close` waits this long for handlers and for its last requests. */
const shutdownMaxMs = closeAbortGraceMs + 3000;
const defaultAbortGraceMs = 5000;
const interruptedMessage = 'the worker closed while the job was running; maxAttempts is 1';
/**
 * Backpressure limit on finished jobs whose results are not committed yet. The worker stops
 * claiming when their number exceeds `concurrency` by this much.
 */
const unsettledMax = 50;

/**
 * Processes jobs from one or more queues, preferring queues that are listed earlier. The worker
 * starts when it is constructed and runs until it is closed.
 */
export class Worker<Data = unknown, Result = unknown> extends EventEmitter<Events<Data, Result>> {
  readonly name: string;
  readonly #backend: JobBackend;
  readonly #queues: readonly string[];
  readonly #handler: Handler<Data, Result>;
  readonly #concurrency: number;
  readonly #leaseMs: number | undefined;
  readonly #abortGraceMs: number;
  readonly #batcher: SettleBatcher;
  readonly #renewer: LeaseRenewerHandle;
  readonly #loopMonitor: EventLoopMonitor;
  /** Claimed jobs by token. A job stays here until its result is committed. */
  readonly #running = new Map<number, RunningJob>();
  /** Number of running handlers. */
  #activeHandlers = 0;
  readonly #closing = new AbortController();
  /** Cancels the requests that are still in flight when `close` returns. */
  readonly #closed = new AbortController();
  /** Emits `free` when a handler returns or a job is settled. */
  readonly #slotEvents = new EventEmitter();
  readonly #claimLoopDone: Promise<void>;
  #lastError: string | undefined;

  constructor(
    cluster: Cluster,
    queues: string | readonly string[],
    handler: Handler<Data, Result>,
    options: WorkerOptions = {},
  ) {
    super();
    assertArgument('new Worker', 'cluster', clusterSchema, cluster);
    assertArgument('new Worker', 'handler', functionSchema, handler);
    assertArgument('new Worker', 'options', workerOptionsSchema, options);
    const { concurrency = 1, name = `${hostname()}/${process.pid}`, leaseMs } = options;
    validateWorkerOptions({ queues, concurrency, name, leaseMs });
    this.name = name;
    setMaxListeners(0, this.#closed.signal);
    const access = resolveAccess('new Worker', cluster, options);
    this.#backend = createBackend(cluster, { ...access, signal: this.#closed.signal });
    this.#queues = typeof queues === 'string' ? [queues] : queues;
    this.#handler = handler;
    this.#concurrency = concurrency;
    this.#leaseMs = leaseMs;
    this.#abortGraceMs = options.abortGraceMs ?? defaultAbortGraceMs;
    this.#batcher = new SettleBatcher(this.#backend);
    this.#renewer = new LeaseRenewerHandle(this.#backend, {
      onLost: ({ token, standing }) =>
        this.#running.get(token)?.controller.abort(new JobEnded(standing)),
      onThreadFailure: error => this.#reportError(error),
    });
    this.#loopMonitor = new EventLoopMonitor(ms => this.#reportStall(ms));
    this.#claimLoopDone = this.#claimLoop();
  }

  /**
   * Stops claiming and waits up to `graceMs` (default 30000) for running jobs. It then aborts their
   * handlers and requeues the jobs without counting the attempt; a started job with
   * `maxAttempts: 1` becomes `dead` instead. Returns within `graceMs` + 5 s, even in an outage.
   */
  async close(options: { graceMs?: number | undefined } = {}): Promise<void> {
    assertArgument('Worker.close', 'options', closeOptionsSchema, options);
    const { graceMs = 30_000 } = options;
    this.#closing.abort();
    this.#slotEvents.emit('free');
    const idle = this.#waitUntilIdle();
    await waitAtMost(graceMs, idle);
    for (const { controller, isHandling } of this.#running.values()) {
      if (isHandling) controller.abort(new JobEnded('closed'));
    }
    await waitAtMost(shutdownMaxMs, idle);
    this.#closed.abort();
    for (const { controller } of this.#running.values()) controller.abort(new JobEnded('closed'));
    this.#loopMonitor.close();
    await this.#renewer.close();
    this.#backend.close();
  }

  async #waitUntilIdle(): Promise<void> {
    await this.#claimLoopDone;
    while (this.#running.size > 0) await once(this.#slotEvents, 'free');
  }

  async #claimLoop(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      const unsettledCount = this.#running.size - this.#activeHandlers;
      const isBehind = unsettledCount > unsettledMax + this.#concurrency;
      const freeSlots = isBehind
        ? 0
        : Math.min(this.#concurrency - this.#activeHandlers, jobsPerClaimMax);
      if (freeSlots <= 0) {
        await once(this.#slotEvents, 'free');
        continue;
      }
      const request = {
        worker: this.name,
        queues: this.#queues,
        max: freeSlots,
        leaseMs: this.#leaseMs,
      };
      try {
        this.#startJobs(await this.#backend.claim(request, { waitMs: claimWaitMs, signal }));
        this.#lastError = undefined;
      } catch (error) {
        if (this.#closed.signal.aborted) return;
        this.#reportError(error);
        await wait(retryMs);
      }
    }
  }

  #startJobs(jobs: readonly DeliveredJob[]): void {
    if (jobs.length === 0) return;
    this.#renewer.begin(jobs.map(({ id, token, lease_ms: leaseMs }) => ({ id, token, leaseMs })));
    for (const body of jobs) {
      const running = { body, controller: new AbortController(), isHandling: false };
      this.#running.set(body.token, running);
      this.#processJob(running).catch(error => this.#reportError(error));
    }
  }

  async #processJob(running: RunningJob): Promise<void> {
    const { id, token } = running.body;
    try {
      if (this.#closing.signal.aborted) await this.#trySend({ action: 'release', id, token });
      else await this.#runAttempt(running, toJob<Data>(running.body));
    } finally {
      this.#running.delete(token);
      this.#renewer.end(token);
      this.#slotEvents.emit('free');
    }
  }

  async #runAttempt(running: RunningJob, job: Job<Data>): Promise<void> {
    const { signal } = running.controller;
    this.#activeHandlers += 1;
    running.isHandling = true;
    const outcome = await this.#awaitHandler(running, job);
    running.isHandling = false;
    this.#activeHandlers -= 1;
    this.#slotEvents.emit('free');
    if (outcome !== undefined && !signal.aborted) return this.#settle(outcome, running, job);
    const reason = signal.reason as JobEnded;
    if (reason.reason === 'closed') await this.#settleInterrupted(running.body);
    if (outcome === undefined) this.#reportStuck(job, reason);
    this.emit('ended', job, reason);
  }

  /** Resolves with undefined if the handler does not return in time after it was aborted. */
  #awaitHandler(
    { body, controller }: RunningJob,
    job: Job<Data>,
  ): Promise<HandlerOutcome<Result> | undefined> {
    const { timeout_ms: timeoutMs } = body;
    const { signal } = controller;
    let timer =
      // A timeout beyond the timer limit (about 24 days) is not enforced locally.
      timeoutMs === null || timeoutMs > timerMaxMs
        ? undefined
        : setTimeout(() => controller.abort(new JobEnded('timedOut')), timeoutMs);
    return new Promise<HandlerOutcome<Result> | undefined>((resolve, reject) => {
      signal.addEventListener('abort', () => {
        const isClosing = (signal.reason as JobEnded).reason === 'closed';
        const graceMs = isClosing ? closeAbortGraceMs : this.#abortGraceMs;
        clearTimeout(timer);
        timer = setTimeout(() => resolve(undefined), graceMs).unref();
      });
      this.#handle(job, signal).then(resolve, reject);
    }).finally(() => clearTimeout(timer));
  }

  async #handle(job: Job<Data>, signal: AbortSignal): Promise<HandlerOutcome<Result>> {
    const { id, token } = job;
    const progress = async (value: unknown): Promise<void> => {
      assertArgument('progress', 'value', jsonValueSchema, value);
      await this.#batcher
        .submit({ action: 'heartbeat', id, token, progress: value })
        .catch(error => {
          // Handlers often do not await progress; a cancelled request must not crash the process.
          if (!this.#closed.signal.aborted) throw error;
        });
    };
    try {
      return fromReturned(await this.#handler(job, { signal, progress }));
    } catch (thrown) {
      return fromThrown(thrown);
    }
  }

  /** Reports the outcome, retrying until the cluster responds or the job is lost. */
  async #settle(
    outcome: HandlerOutcome<Result>,
    running: RunningJob,
    job: Job<Data>,
  ): Promise<void> {
    const { body, controller } = running;
    const request = { id: body.id, token: body.token, ...outcome.request };
    const response = await this.#sendUntilAnswered(request, controller.signal);
    if (response === undefined) this.emit('ended', job, controller.signal.reason as JobEnded);
    else if (response instanceof Error) {
      if ('error' in outcome) throw response;
      await this.#settle(fromUnstorableResult(response), running, job);
    } else if (!response.accepted) {
      this.emit('ended', job, new JobEnded(response.cancelled ? 'cancelled' : 'lost'));
    } else if ('error' in outcome) this.emit('failed', job, outcome.error);
    else this.emit('completed', job, outcome.result);
  }

  async #sendUntilAnswered(
    request: SettleRequest,
    signal: AbortSignal,
  ): Promise<SettleResult | Error | undefined> {
    while (!signal.aborted) {
      const response = await this.#trySend(request);
      if (response !== undefined) return response;
      await wait(retryMs);
    }
    return undefined;
  }

  /** Returns an Error if the request is invalid, and undefined if it can be retried. */
  async #trySend(request: SettleRequest): Promise<SettleResult | Error | undefined> {
    try {
      return await this.#batcher.submit(request);
    } catch (error) {
      const isInvalid =
        !(error instanceof ClusterError) || clusterErrors[error.code].status === 400;
      if (isInvalid) return error as Error;
      this.#reportError(error);
      return undefined;
    }
  }

  /**
   * Reports a job whose handler was interrupted by `close`. The job is released, unless it allows
   * only one attempt: a release does not count as an attempt, so such a job is failed instead.
   */
  async #settleInterrupted({ id, token, max_attempts: maxAttempts }: DeliveredJob): Promise<void> {
    await this.#trySend(
      maxAttempts === 1
        ? { action: 'fail', id, token, error: interruptedMessage, retry: false }
        : { action: 'release', id, token },
    );
  }

  #reportStuck(job: Job<Data>, reason: JobEnded): void {
    if (this.emit('stuck', job, reason)) return;
    process.emitWarning(
      `worker ${this.name}: the handler of job ${job.id} ignored its abort signal ` +
        `(${reason.reason}) and may still be running. Make it return when the signal aborts.`,
    );
  }

  /** Reports an error. Repeats of the same message are suppressed until a claim succeeds. */
  #reportError(thrown: unknown): void {
    const { error, request } = fromThrown(thrown);
    if (request.error === this.#lastError) return;
    this.#lastError = request.error;
    if (this.listenerCount('error') > 0) this.emit('error', error);
    else process.emitWarning(`worker ${this.name}: ${request.error}`);
  }

  #reportStall(ms: number): void {
    if (this.#running.size === 0) return;
    const hasListener = this.emit('blocked', ms);
    const message = `worker ${this.name}: the event loop was blocked for ${(ms / 1000).toFixed(1)} s`;
    if (!hasListener) process.emitWarning(message);
  }
}
