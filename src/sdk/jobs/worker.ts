import { EventEmitter, once, setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';
import type { SettleRequest } from '../../api/jobs/settle-request.ts';
import { assertArgument, functionSchema } from '../../common/errors/arguments.ts';
import { ClusterError, clusterErrors } from '../../common/errors/cluster-error.ts';
import { jobsPerClaimMax } from '../../machines/jobs/limits.ts';
import { ActiveJob, type AttemptLink } from './active-job.ts';
import {
  closeOptionsSchema,
  clusterSchema,
  jsonValueSchema,
  pauseOptionsSchema,
  workerOptionsSchema,
} from './argument-schemas.ts';
import { awaitHandler, closeAbortGraceMs } from './await-handler.ts';
import type { DeliveredJob, JobBackend, SettleResult } from './backend.ts';
import { unsupportedWorkerEvents, unsupportedWorkerMembers } from './bullmq/advice.ts';
import { renameOptions } from './bullmq/options.ts';
import { rejectMembers, warnAboutEvents } from './bullmq/unsupported.ts';
import { type Cluster, createBackend } from './create-backend.ts';
import { EventLoopMonitor } from './event-loop-monitor.ts';
import {
  type HandlerOutcome,
  outcomeFromError,
  outcomeFromResult,
  unstorableResultOutcome,
} from './handler-outcome.ts';
import { JobEnded } from './job.ts';
import { readDependencies } from './job-reads.ts';
import { LeaseRenewerHandle } from './lease-renewer-handle.ts';
import { LogWriter } from './log-writer.ts';
import { SettleBatcher } from './settle-batcher.ts';
import { waitAtMost } from './time-limit.ts';
import { validateWorkerOptions } from './worker-options.ts';
import type { Processor, WorkerEvents, WorkerOptions } from './worker-types.ts';

type RunningJob = {
  readonly body: DeliveredJob;
  readonly controller: AbortController;
  isHandling: boolean;
  /** Created by the first log line. */
  logWriter: LogWriter | undefined;
};

const claimWaitMs = 30_000;
const retryDelayMs = 500;
/** After the grace period, `close` waits this long for handlers and for its last requests. */
const shutdownMaxMs = closeAbortGraceMs + 3000;
const defaultAbortGraceMs = 5000;
const interruptedMessage = 'the worker closed while the job was running; maxAttempts is 1';
/**
 * Backpressure limit on finished jobs whose results are not committed yet. The worker stops
 * claiming when their number exceeds `concurrency` by this much.
 */
const uncommittedResultsMax = 50;

/**
 * Processes jobs from one or more queues, preferring queues that are listed earlier. The worker
 * starts when it is constructed and runs until it is closed.
 */
export class Worker<
  Data = unknown,
  Result = unknown,
  Type extends string = string,
> extends EventEmitter<WorkerEvents<Data, Result, Type>> {
  readonly name: string;
  readonly #backend: JobBackend;
  readonly #queues: readonly string[];
  readonly #handler: Processor<Data, Result, Type>;
  #concurrency: number;
  readonly #leaseMs: number | undefined;
  readonly #abortGraceMs: number;
  readonly #batcher: SettleBatcher;
  readonly #renewer: LeaseRenewerHandle;
  readonly #loopMonitor: EventLoopMonitor;
  /** Claimed jobs by token. A job stays here until its result is committed. */
  readonly #runningJobs = new Map<number, RunningJob>();
  /** Number of running handlers. */
  #activeHandlerCount = 0;
  readonly #closingController = new AbortController();
  /** Cancels the requests that are still in flight when `close` returns. */
  readonly #closedController = new AbortController();
  /** Emits `free` when a handler returns or a job is settled. */
  readonly #slotEvents = new EventEmitter();
  readonly #claimLoopDone: Promise<void>;
  /** Aborted while the worker is paused or closing. It ends the claim that is waiting for jobs. */
  #claiming = new AbortController();
  #isClaimInFlight = false;
  /** Whether the last claim returned jobs. */
  #hasFoundJobs = false;
  #lastErrorMessage: string | undefined;

  constructor(
    cluster: Cluster,
    queues: string | readonly string[],
    handler: Processor<Data, Result, Type>,
    options: WorkerOptions = {},
  ) {
    super();
    assertArgument('new Worker', 'cluster', clusterSchema, cluster);
    assertArgument('new Worker', 'handler', functionSchema, handler);
    assertArgument('new Worker', 'options', workerOptionsSchema, options);
    const renamed: WorkerOptions = renameOptions('new Worker', options, {
      lockDuration: 'leaseMs',
    });
    const { concurrency = 1, name = `${hostname()}/${process.pid}`, leaseMs } = renamed;
    validateWorkerOptions({ queues, concurrency, name, leaseMs });
    this.name = name;
    setMaxListeners(0, this.#closedController.signal, this.#slotEvents);
    warnAboutEvents(this as EventEmitter, 'Worker', unsupportedWorkerEvents);
    if (options.autorun === false) this.#claiming.abort();
    const { token, ca } = options;
    this.#backend = createBackend('new Worker', cluster, {
      token,
      ca,
      signal: this.#closedController.signal,
    });
    this.#queues = typeof queues === 'string' ? [queues] : queues;
    this.#handler = handler;
    this.#concurrency = concurrency;
    this.#leaseMs = leaseMs;
    this.#abortGraceMs = options.abortGraceMs ?? defaultAbortGraceMs;
    this.#batcher = new SettleBatcher(this.#backend);
    this.#renewer = new LeaseRenewerHandle(this.#backend, {
      onLost: ({ token, standing }) =>
        this.#runningJobs.get(token)?.controller.abort(new JobEnded(standing)),
      onThreadFailure: error => this.#reportError(error),
    });
    this.#loopMonitor = new EventLoopMonitor(ms => this.#reportStall(ms));
    this.#claimLoopDone = this.#claimLoop();
  }

  /** Maximum number of jobs processed at the same time. Lowering it interrupts no job. */
  get concurrency(): number {
    return this.#concurrency;
  }

  set concurrency(concurrency: number) {
    validateWorkerOptions({
      queues: this.#queues,
      concurrency,
      name: this.name,
      leaseMs: undefined,
    });
    this.#concurrency = concurrency;
    this.#slotEvents.emit('free');
  }

  /**
   * Stops this worker from starting jobs. Resolves once its running jobs have ended, or the worker
   * is resumed. With `wait: false` (`true` in BullMQ's form), resolves at once; a handler must use
   * that, or it would wait for itself.
   */
  async pause(options: { readonly wait?: boolean } | boolean = {}): Promise<void> {
    const given = typeof options === 'boolean' ? { wait: !options } : options;
    assertArgument('Worker.pause', 'options', pauseOptionsSchema, given);
    if (!this.isPaused()) {
      this.#claiming.abort();
      this.emit('paused');
    }
    const isBusy = (): boolean => this.#runningJobs.size > 0 || this.#isClaimInFlight;
    while (given.wait !== false && this.isPaused() && isBusy())
      await once(this.#slotEvents, 'free');
  }

  /** Starts claiming jobs again. Has no effect on a running or closed worker. */
  resume(): void {
    if (!this.isPaused() || this.#closingController.signal.aborted) return;
    this.#claiming = new AbortController();
    this.#slotEvents.emit('free');
    this.emit('resumed');
  }

  /** Starts a worker that was created with `autorun: false`. Resolves when it stops claiming. */
  run(): Promise<void> {
    this.resume();
    return this.#claimLoopDone;
  }

  /** Whether the worker starts no jobs: it is paused, not yet started, or closed. */
  isPaused(): boolean {
    return this.#claiming.signal.aborted;
  }

  isRunning(): boolean {
    return !this.isPaused();
  }

  /** Resolves once the cluster has answered a request and lease renewal has started. */
  async waitUntilReady(): Promise<void> {
    await Promise.all([this.#backend.queue(this.#queues[0] ?? ''), this.#renewer.started]);
  }

  /**
   * Stops claiming and waits up to `graceMs` (default 30000) for running jobs. It then aborts their
   * handlers and requeues the jobs without counting the attempt; a started job with
   * `maxAttempts: 1` becomes `dead` instead. Returns within `graceMs` + 5 s, even in an outage.
   * BullMQ's `close(true)` means `graceMs: 0`.
   */
  async close(given: { graceMs?: number | undefined } | boolean = {}): Promise<void> {
    const options = typeof given === 'boolean' ? { graceMs: given ? 0 : undefined } : given;
    assertArgument('Worker.close', 'options', closeOptionsSchema, options);
    const { graceMs = 30_000 } = options;
    const isFirstCall = !this.#closingController.signal.aborted;
    this.#closingController.abort();
    this.#claiming.abort();
    this.#slotEvents.emit('free');
    if (isFirstCall) this.#notify(() => this.emit('closing'));
    const idlePromise = this.#waitUntilIdle();
    await waitAtMost(graceMs, idlePromise);
    for (const { controller, isHandling } of this.#runningJobs.values()) {
      if (isHandling) controller.abort(new JobEnded('closed'));
    }
    await waitAtMost(shutdownMaxMs, idlePromise);
    this.#closedController.abort();
    for (const { controller } of this.#runningJobs.values())
      controller.abort(new JobEnded('closed'));
    this.#loopMonitor.close();
    await this.#renewer.close();
    this.#backend.close();
    if (isFirstCall) this.emit('closed');
  }

  async #waitUntilIdle(): Promise<void> {
    await this.#claimLoopDone;
    while (this.#runningJobs.size > 0) await once(this.#slotEvents, 'free');
  }

  async #claimLoop(): Promise<void> {
    while (!this.#closingController.signal.aborted) {
      const freeSlots = this.#countFreeSlots();
      if (freeSlots <= 0) {
        await once(this.#slotEvents, 'free');
        continue;
      }
      try {
        await this.#claim(freeSlots);
        this.#lastErrorMessage = undefined;
      } catch (error) {
        if (this.#closedController.signal.aborted) return;
        this.#reportError(error);
        await wait(retryDelayMs);
      }
    }
  }

  #countFreeSlots(): number {
    const uncommittedResultCount = this.#runningJobs.size - this.#activeHandlerCount;
    if (this.isPaused() || uncommittedResultCount > uncommittedResultsMax + this.#concurrency)
      return 0;
    return Math.min(this.#concurrency - this.#activeHandlerCount, jobsPerClaimMax);
  }

  async #claim(max: number): Promise<void> {
    const request = { worker: this.name, queues: this.#queues, max, leaseMs: this.#leaseMs };
    const { signal } = this.#claiming;
    // Only a claim that does not wait can tell that the queues are empty now.
    const isProbe = this.#hasFoundJobs && this.listenerCount('drained') > 0;
    this.#isClaimInFlight = true;
    try {
      const jobs = await this.#backend.claim(request, {
        waitMs: isProbe ? 0 : claimWaitMs,
        signal,
      });
      this.#hasFoundJobs = jobs.length > 0;
      this.#startJobs(jobs);
      if (isProbe && jobs.length === 0 && !signal.aborted) this.emit('drained');
    } finally {
      this.#isClaimInFlight = false;
      this.#slotEvents.emit('free');
    }
  }

  #startJobs(jobs: readonly DeliveredJob[]): void {
    if (jobs.length === 0) return;
    this.#renewer.begin(jobs.map(({ id, token, lease_ms: leaseMs }) => ({ id, token, leaseMs })));
    for (const body of jobs) {
      const runningJob = {
        body,
        controller: new AbortController(),
        isHandling: false,
        logWriter: undefined,
      };
      this.#runningJobs.set(body.token, runningJob);
      this.#processJob(runningJob).catch(error => this.#reportError(error));
    }
  }

  async #processJob(runningJob: RunningJob): Promise<void> {
    const { id, token } = runningJob.body;
    try {
      // The worker may have paused, or lowered its concurrency, while the claim was waiting.
      const mayStart = !this.isPaused() && this.#activeHandlerCount < this.#concurrency;
      if (mayStart) await this.#runAttempt(runningJob);
      else await this.#trySend({ action: 'release', id, token });
    } finally {
      this.#runningJobs.delete(token);
      this.#renewer.end(token);
      this.#slotEvents.emit('free');
    }
  }

  async #runAttempt(runningJob: RunningJob): Promise<void> {
    const { signal } = runningJob.controller;
    const link: AttemptLink<Result> = {
      progress: value => this.#sendProgress(job, value),
      log: line => this.#getLogWriter(runningJob).write(line),
      outcome: undefined,
    };
    const job = new ActiveJob<Data, Result, Type>(this.#backend, runningJob.body, link);
    this.#activeHandlerCount += 1;
    runningJob.isHandling = true;
    this.#notify(() => this.emit('active', job));
    const limits = { timeoutMs: runningJob.body.timeout_ms, abortGraceMs: this.#abortGraceMs };
    const handle = () => this.#callHandler(job, signal, link);
    const outcome = await awaitHandler(handle, runningJob.controller, limits);
    link.outcome = outcome;
    runningJob.isHandling = false;
    this.#activeHandlerCount -= 1;
    this.#slotEvents.emit('free');
    // A reader of the finished job should find its whole log.
    if (runningJob.logWriter !== undefined && !signal.aborted) {
      await Promise.race([runningJob.logWriter.flushed, once(signal, 'abort')]);
    }
    if (outcome !== undefined && !signal.aborted) return this.#settle(outcome, runningJob, job);
    const reason = signal.reason as JobEnded;
    if (reason.reason === 'closed') await this.#settleInterrupted(runningJob.body);
    if (outcome === undefined) this.#reportStuck(job, reason);
    this.emit('ended', job, reason);
  }

  async #callHandler(
    job: ActiveJob<Data, Result, Type>,
    signal: AbortSignal,
    { progress, log }: AttemptLink<Result>,
  ): Promise<HandlerOutcome<Result>> {
    const dependencies = <Value>() => readDependencies<Value>(this.#backend, job.id);
    const context = { signal, progress, log, dependencies };
    try {
      // A BullMQ processor expects the signal as its third argument.
      return outcomeFromResult(await Reflect.apply(this.#handler, this, [job, context, signal]));
    } catch (thrownValue) {
      return outcomeFromError(thrownValue);
    }
  }

  async #sendProgress(job: ActiveJob<Data, Result, Type>, value: unknown): Promise<void> {
    assertArgument('progress', 'value', jsonValueSchema, value);
    const { id, token } = job;
    try {
      const result = await this.#batcher.submit({
        action: 'heartbeat',
        id,
        token,
        progress: value,
      });
      if (result.accepted) this.#notify(() => this.emit('progress', job, value));
    } catch (error) {
      // Handlers often do not await progress; a cancelled request must not crash the process.
      if (!this.#closedController.signal.aborted) throw error;
    }
  }

  #getLogWriter(runningJob: RunningJob): LogWriter {
    const { id, token } = runningJob.body;
    runningJob.logWriter ??= new LogWriter(
      lines => this.#backend.admin.appendLog(id, token, lines),
      error => this.#reportError(error),
    );
    return runningJob.logWriter;
  }

  /** Emits an event whose listener must not disturb the caller if it throws. */
  #notify(emit: () => void): void {
    try {
      emit();
    } catch (error) {
      this.#reportError(error);
    }
  }

  /** Reports the outcome, retrying until the cluster responds or the job is lost. */
  async #settle(
    outcome: HandlerOutcome<Result>,
    runningJob: RunningJob,
    job: ActiveJob<Data, Result, Type>,
  ): Promise<void> {
    const { body, controller } = runningJob;
    const request = { id: body.id, token: body.token, ...outcome.request };
    const response = await this.#sendUntilAnswered(request, controller.signal);
    if (response === undefined) this.emit('ended', job, controller.signal.reason as JobEnded);
    else if (response instanceof Error) {
      if ('error' in outcome) throw response;
      await this.#settle(unstorableResultOutcome(response), runningJob, job);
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
      await wait(retryDelayMs);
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

  #reportStuck(job: ActiveJob<Data, Result, Type>, reason: JobEnded): void {
    if (this.emit('stuck', job, reason)) return;
    process.emitWarning(
      `worker ${this.name}: the handler of job ${job.id} ignored its abort signal ` +
        `(${reason.reason}) and may still be running. Make it return when the signal aborts.`,
    );
  }

  /** Reports an error. Repeats of the same message are suppressed until a claim succeeds. */
  #reportError(thrownValue: unknown): void {
    const { error, request } = outcomeFromError(thrownValue);
    if (request.error === this.#lastErrorMessage) return;
    this.#lastErrorMessage = request.error;
    if (this.listenerCount('error') > 0) this.emit('error', error);
    else process.emitWarning(`worker ${this.name}: ${request.error}`);
  }

  #reportStall(ms: number): void {
    if (this.#runningJobs.size === 0) return;
    const hasListener = this.emit('blocked', ms);
    const message = `worker ${this.name}: the event loop was blocked for ${(ms / 1000).toFixed(1)} s`;
    if (!hasListener) process.emitWarning(message);
  }
}
rejectMembers(Worker.prototype, 'Worker', unsupportedWorkerMembers);
rejectMembers(Worker, 'Worker', { RateLimitError: 'throw new RetryError(message, { delayMs })' });
