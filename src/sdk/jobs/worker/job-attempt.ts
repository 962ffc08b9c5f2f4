import { type EventEmitter, once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { isUnsupported } from '../../../api/jobs/job-notes.ts';
import type { SettleRequest } from '../../../api/jobs/settle-request.ts';
import { assertArgument } from '../../../common/errors/arguments.ts';
import { ClusterError, clusterErrors } from '../../../common/errors/cluster-error.ts';
import { Backoff } from '../../../common/platform/backoff.ts';
import { isError } from '../../is-error.ts';
import { runInTrace } from '../../trace-context.ts';
import { jsonValueSchema } from '../argument-schemas.ts';
import type { DeliveredJob, JobBackend, SettleResult } from '../backend/backend.ts';
import { JobEnded } from '../job.ts';
import { readDependencies } from '../queue/job-reads.ts';
import type { LeaseLoss } from '../renewal/lease-renewer.ts';
import { readCompletion } from '../renewal/read-completion.ts';
import { ActiveJob, type AttemptLink } from './active-job.ts';
import { awaitHandler } from './await-handler.ts';
import {
  type FailedOutcome,
  type HandlerOutcome,
  outcomeFromResult,
  outcomeFromThrow,
  refusedPostponementOutcome,
  unstorableResultOutcome,
} from './handler-outcome.ts';
import { LogWriter } from './log-writer.ts';
import type { SettleBatcher } from './settle-batcher.ts';
import { TransactionalCompletion } from './transactional-completion.ts';
import type { WorkerReporter } from './worker-reporter.ts';
import type { Processor, WorkerEvents } from './worker-types.ts';

/** A job that a worker holds. The worker calls either `run` or `release`, once. */
export type ClaimedJob = {
  readonly body: DeliveredJob;
  /** Aborts with a JobEnded when the attempt must end. */
  readonly controller: AbortController;
  /** Whether the handler is running. */
  readonly isHandling: boolean;
  /** Runs the handler, calls `onHandlerEnded`, and resolves once the outcome is reported. */
  run(onHandlerEnded: () => void): Promise<void>;
  /** Returns the job to its queue without counting the attempt. */
  release(): Promise<void>;
  /** Called when the worker no longer holds the job. */
  endLease(leaseLoss: LeaseLoss): void;
};

/** The parts of a worker that its attempts share. */
export type AttemptContext<Data, Result, Type extends string> = {
  /** Emits the job's events, and is the handler's `this`. */
  readonly worker: EventEmitter<WorkerEvents<Data, Result, Type>>;
  readonly handler: Processor<Data, Result, Type>;
  /** Whether the handler gets the abort signal as its third argument. */
  readonly passesSignal: boolean;
  readonly backend: JobBackend;
  readonly batcher: SettleBatcher;
  readonly reporter: WorkerReporter;
  readonly abortGraceMs: number;
  /** Aborts when the worker has closed and cancels its remaining requests. */
  readonly closed: AbortSignal;
};

const completionReadMaxMs = 5000;
const interruptedMessage = 'the worker closed while the job was running; maxAttempts is 1';

/** Runs the handler for one claimed job and reports its progress, log and outcome. */
export class JobAttempt<Data, Result, Type extends string> implements ClaimedJob {
  readonly body: DeliveredJob;
  readonly controller = new AbortController();
  isHandling = false;
  readonly #context: AttemptContext<Data, Result, Type>;
  /** Created by the first log line. */
  #logWriter: LogWriter | undefined;
  readonly #completion: TransactionalCompletion;

  constructor(context: AttemptContext<Data, Result, Type>, body: DeliveredJob) {
    this.#context = context;
    this.body = body;
    this.#completion = new TransactionalCompletion(context.backend, body);
  }

  async run(onHandlerEnded: () => void): Promise<void> {
    const { worker, backend, reporter, abortGraceMs } = this.#context;
    const { signal } = this.controller;
    const link: AttemptLink<Result> = {
      progress: value => {
        const sent = this.#sendProgress(job, value);
        // Handlers often do not await progress, and an unhandled rejection would end the process.
        sent.catch(error => reporter.reportError(error));
        return sent;
      },
      log: line => this.#getLogWriter().write(line),
      outcome: undefined,
    };
    const job = new ActiveJob<Data, Result, Type>(backend, this.body, link);
    this.isHandling = true;
    reporter.notify(() => worker.emit('active', job));
    const limits = { timeoutMs: this.body.timeout_ms, abortGraceMs };
    const outcome = await awaitHandler(() => this.#callHandler(job, link), this.controller, limits);
    if (outcome !== undefined && ('result' in outcome || 'error' in outcome))
      link.outcome = outcome;
    this.isHandling = false;
    onHandlerEnded();
    // A reader of the finished job should find its whole log.
    if (this.#logWriter !== undefined && !signal.aborted) {
      await Promise.race([this.#logWriter.flushed, once(signal, 'abort')]);
    }
    if (outcome !== undefined && !signal.aborted) return this.#settle(outcome, job, link);
    const reason = signal.reason as JobEnded;
    if (reason.reason === 'closed' && this.#completion.committed === undefined)
      await this.#settleInterrupted();
    if (outcome === undefined && !worker.emit('stuck', job, reason)) {
      reporter.warn(
        `the handler of job ${this.body.id} ignored its abort signal (${reason.reason}) and may still ` +
          'be running. Make it return when the signal aborts.',
      );
    }
    this.#reportEnded(job, link, reason);
  }

  endLease(leaseLoss: LeaseLoss): void {
    if (leaseLoss.standing === 'completed') this.#completion.committed ??= leaseLoss;
    if (this.#completion.committed !== undefined) return;
    this.controller.abort(new JobEnded(leaseLoss.standing === 'cancelled' ? 'cancelled' : 'lost'));
  }

  async release(): Promise<void> {
    await this.#trySend({ action: 'release', id: this.body.id, token: this.body.token });
  }

  async #callHandler(
    job: ActiveJob<Data, Result, Type>,
    { progress, log }: AttemptLink<Result>,
  ): Promise<HandlerOutcome<Result>> {
    const { worker, handler, passesSignal, backend, reporter } = this.#context;
    const { signal } = this.controller;
    const dependencies = <Value>() => readDependencies<Value>(backend, this.body.id);
    const complete = this.#completion.createFunction(error => reporter.reportError(error));
    const context = { signal, progress, log, dependencies, complete };
    const args = passesSignal ? [job, context, signal] : [job, context];
    try {
      const result = await runInTrace(this.body.trace, () => Reflect.apply(handler, worker, args));
      // The worker's own report must not overtake a transaction that the handler did not await.
      for (const call of this.#completion.pendingCalls) await call;
      return outcomeFromResult(result);
    } catch (thrownValue) {
      await Promise.allSettled(this.#completion.pendingCalls);
      return outcomeFromThrow(thrownValue);
    }
  }

  async #sendProgress(job: ActiveJob<Data, Result, Type>, progress: unknown): Promise<void> {
    assertArgument('progress', 'value', jsonValueSchema, progress);
    const { worker, batcher, reporter, closed } = this.#context;
    const { id, token } = this.body;
    try {
      const result = await batcher.submit({ action: 'heartbeat', id, token, progress });
      if (result.accepted) reporter.notify(() => worker.emit('progress', job, progress));
    } catch (error) {
      // Closing the worker cancels the request, which is not an error.
      if (!closed.aborted) throw error;
    }
  }

  #getLogWriter(): LogWriter {
    const { backend, reporter } = this.#context;
    const { id, token } = this.body;
    this.#logWriter ??= new LogWriter(
      lines => backend.admin.appendLog(id, token, lines),
      error => reporter.reportError(error),
    );
    return this.#logWriter;
  }

  /** Reports the outcome, retrying until the cluster responds or the job is lost. */
  async #settle(
    outcome: HandlerOutcome<Result>,
    job: ActiveJob<Data, Result, Type>,
    link: AttemptLink<Result>,
  ): Promise<void> {
    if (this.#completion.committed !== undefined) return this.#reportCompleted(job, link);
    const { worker, backend } = this.#context;
    const { id, token } = this.body;
    const response = await this.#sendUntilAnswered({ id, token, ...outcome.request });
    if (response === undefined) return this.#reportEnded(job, link, this.controller.signal.reason);
    if (isError(response)) return this.#settle(toFallbackOutcome(outcome, response), job, link);
    if (!response.accepted) {
      // The handler may have completed the job through a client of its own.
      if (response.state === 'done')
        this.#completion.committed ??= await readCompletion(
          backend,
          this.body,
          completionReadMaxMs,
        );
      this.#reportEnded(job, link, new JobEnded(response.cancelled ? 'cancelled' : 'lost'));
    } else if ('error' in outcome) worker.emit('failed', job, outcome.error);
    else if ('result' in outcome) worker.emit('completed', job, outcome.result);
    else worker.emit('postponed', job, outcome.request.delayMs);
  }

  /** Reports an attempt whose outcome the cluster did not accept from the worker. */
  #reportEnded(
    job: ActiveJob<Data, Result, Type>,
    link: AttemptLink<Result>,
    reason: JobEnded,
  ): void {
    if (this.#completion.committed !== undefined) this.#reportCompleted(job, link);
    else this.#context.worker.emit('ended', job, reason);
  }

  /** Reports a job that a transaction has completed. A later error of its handler cannot fail it. */
  #reportCompleted(job: ActiveJob<Data, Result, Type>, link: AttemptLink<Result>): void {
    const { worker, reporter } = this.#context;
    const { outcome } = link;
    const result = this.#completion.committed?.result as Result;
    if (outcome !== undefined && 'error' in outcome) reporter.reportError(outcome.error);
    link.outcome = { result };
    worker.emit('completed', job, result);
  }

  async #sendUntilAnswered(request: SettleRequest): Promise<SettleResult | Error | undefined> {
    const backoff = new Backoff();
    while (!this.controller.signal.aborted) {
      const response = await this.#trySend(request);
      if (response !== undefined) return response;
      await wait(backoff.nextMs());
    }
    return undefined;
  }

  /** Returns an Error if the request is invalid, and undefined if it can be retried. */
  async #trySend(request: SettleRequest): Promise<SettleResult | Error | undefined> {
    try {
      return await this.#context.batcher.submit(request);
    } catch (error) {
      const isInvalid =
        !(error instanceof ClusterError) ||
        clusterErrors[error.code].status === 400 ||
        (request.action === 'postpone' && isUnsupported(error));
      if (isInvalid) return error as Error;
      this.#context.reporter.reportError(error);
      return undefined;
    }
  }

  /**
   * Reports a job whose handler was interrupted by `close`. The job is released, unless it allows
   * only one attempt: a release does not count as an attempt, so such a job is failed instead.
   */
  async #settleInterrupted(): Promise<void> {
    const { id, token, max_attempts: maxAttempts } = this.body;
    if (maxAttempts === 1)
      await this.#trySend({ action: 'fail', id, token, error: interruptedMessage, retry: false });
    else await this.release();
  }
}

/** Returns the failure to report in place of an outcome that the cluster has refused. */
function toFallbackOutcome<Result>(outcome: HandlerOutcome<Result>, refusal: Error): FailedOutcome {
  const { request } = outcome;
  if (request.action === 'fail') throw refusal;
  return request.action === 'postpone'
    ? refusedPostponementOutcome(refusal, request.delayMs)
    : unstorableResultOutcome(refusal);
}
