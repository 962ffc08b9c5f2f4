import { EventEmitter, once, setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import { assertArgument, functionSchema } from '../../../common/errors/arguments.ts';
import { shareIdentity } from '../../../common/errors/share-identity.ts';
import { checkSurplus, guardMethods } from '../../../common/errors/surplus-arguments.ts';
import { waitAtMost } from '../../../common/platform/time-limit.ts';
import { selectOptions } from '../../listener-arguments.ts';
import type { Untyped } from '../../untyped.ts';
import {
  closeOptionsSchema,
  clusterSchema,
  pauseOptionsSchema,
  workerOptionsSchema,
} from '../argument-schemas.ts';
import type { JobBackend } from '../backend/backend.ts';
import { type Cluster, createBackend } from '../backend/create-backend.ts';
import { unsupportedWorkerEvents } from '../bullmq/advice.ts';
import { rejectEvents, rejectUsage } from '../bullmq/unsupported.ts';
import { canUseSteps } from '../steps/handler-scope.ts';
import { closeAbortGraceMs } from './await-handler.ts';
import { ClaimLoop } from './claim-loop.ts';
import { EventLoopMonitor } from './event-loop-monitor.ts';
import { JobAttempt } from './job-attempt.ts';
import { JobPool } from './job-pool.ts';
import { SettleBatcher } from './settle-batcher.ts';
import { validateWorkerOptions } from './worker-options.ts';
import { WorkerReporter } from './worker-reporter.ts';
import type { Processor, WorkerEvents, WorkerOptions } from './worker-types.ts';

/** After the grace period, `close` waits this long for handlers and for its last requests. */
const shutdownMaxMs = closeAbortGraceMs + 3000;
const defaultAbortGraceMs = 5000;

/**
 * Processes jobs from one or more queues, preferring queues that are listed earlier. The worker
 * starts when it is constructed and runs until it is closed.
 *
 * @example
 * const worker = new Worker(client, 'mail', job => `sent to ${job.data.to}`, { concurrency: 4 });
 * worker.on('failed', (job, error) => console.error(job.id, error.message));
 */
export class Worker<
  Data = Untyped,
  Result = unknown,
  Type extends string = string,
> extends EventEmitter<WorkerEvents<Data, Result, Type>> {
  readonly name: string;
  readonly #backend: JobBackend;
  readonly #queues: readonly string[];
  readonly #reporter: WorkerReporter = new WorkerReporter(this);
  readonly #pool: JobPool;
  readonly #claimLoop: ClaimLoop;
  readonly #loopMonitor: EventLoopMonitor;
  /** Cancels the requests that are still in flight when `close` returns. */
  readonly #closedController = new AbortController();
  /** Emits `change` when the worker may have become idle, or is resumed. */
  readonly #changes = new EventEmitter();

  constructor(
    cluster: Cluster,
    queues: string | readonly string[],
    handler: Processor<Data, Result, Type>,
    options: WorkerOptions = {},
  ) {
    super();
    // biome-ignore lint/complexity/noArguments: a rest parameter would change the public type.
    checkSurplus('new Worker', 4, arguments);
    assertArgument('new Worker', 'cluster', clusterSchema, cluster);
    assertArgument('new Worker', 'handler', functionSchema, handler);
    assertArgument('new Worker', 'options', workerOptionsSchema, options);
    if (handler.length > 2)
      rejectUsage('a handler with a third parameter', 'take "signal" from the second');
    const { concurrency = 1, prefetch = 0, name = `${hostname()}/${process.pid}` } = options;
    const { leaseMs, token, ca } = options;
    validateWorkerOptions({ queues, concurrency, prefetch, name, leaseMs });
    this.name = name;
    this.#queues = typeof queues === 'string' ? [queues] : [...queues];
    const { signal: closed } = this.#closedController;
    setMaxListeners(0, closed, this.#changes);
    rejectEvents(this as EventEmitter, 'Worker', unsupportedWorkerEvents);
    const backend = createBackend('new Worker', cluster, { token, ca, signal: closed });
    const reporter = this.#reporter;
    this.#backend = backend;
    this.#pool = new JobPool({
      backend,
      queues: this.#queues,
      concurrency,
      prefetch,
      closed,
      onChange: () => {
        this.#claimLoop.wake();
        this.#changes.emit('change');
      },
      onError: error => reporter.reportError(error),
    });
    this.#loopMonitor = new EventLoopMonitor(ms => this.#reportStall(ms));
    const shared = { worker: this, backend, batcher: new SettleBatcher(backend), reporter, closed };
    const abortGraceMs = options.abortGraceMs ?? defaultAbortGraceMs;
    const context = {
      ...shared,
      handler,
      canUseSteps: canUseSteps(handler),
      abortGraceMs,
    };
    this.#claimLoop = new ClaimLoop({
      ...shared,
      request: { worker: name, queues: this.#queues, leaseMs },
      pool: this.#pool,
      startsPaused: options.autorun === false,
      onJobs: jobs =>
        this.#pool.add(jobs.map(body => new JobAttempt<Data, Result, Type>(context, body))),
      onClaimEnded: () => this.#changes.emit('change'),
    });
  }

  /** Maximum number of jobs processed at the same time. Lowering it interrupts no job. */
  get concurrency(): number {
    return this.#pool.concurrency;
  }

  set concurrency(concurrency: number) {
    validateWorkerOptions({ queues: this.#queues, concurrency, name: this.name });
    this.#pool.concurrency = concurrency;
  }

  /**
   * Stops this worker from starting jobs. Resolves once its running jobs have ended, or the worker
   * is resumed. With `wait: false`, resolves at once; a handler must use
   * that, or it would wait for itself.
   */
  pause(options?: { readonly wait?: boolean }): Promise<void>;
  async pause(...args: unknown[]): Promise<void> {
    const options = selectOptions(args, ['wait']) as { readonly wait?: boolean };
    if (typeof options === 'boolean') rejectUsage('Worker.pause(boolean)', 'pass { wait }');
    assertArgument('Worker.pause', 'options', pauseOptionsSchema, options);
    if (!this.isPaused()) {
      this.#claimLoop.pause();
      this.#pool.pause();
      this.emit('paused');
    }
    const isBusy = (): boolean => this.#pool.size > 0 || this.#claimLoop.isClaimInFlight;
    while (options.wait !== false && this.isPaused() && isBusy())
      await once(this.#changes, 'change');
  }

  /** Starts claiming jobs again. Has no effect on a running or closed worker. */
  resume(): void {
    if (!this.isPaused() || this.#claimLoop.isStopped) return;
    this.#pool.resume();
    this.#claimLoop.resume();
    this.#changes.emit('change');
    this.emit('resumed');
  }

  /** Starts a worker that was created with `autorun: false`. Resolves when it stops claiming. */
  run(): Promise<void> {
    this.resume();
    return this.#claimLoop.done;
  }

  /** Whether the worker starts no jobs: it is paused, not yet started, or closed. */
  isPaused(): boolean {
    return this.#claimLoop.isPaused;
  }

  isRunning(): boolean {
    return !this.isPaused();
  }

  /** Resolves once the cluster has answered a request and lease renewal has started. */
  async waitUntilReady(): Promise<void> {
    await Promise.all([this.#backend.queue(this.#queues[0] ?? ''), this.#pool.started]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Stops claiming and waits up to `graceMs` (default 30000) for running jobs. It then aborts their
   * handlers and requeues the jobs without counting the attempt; a started job with
   * `maxAttempts: 1` becomes `dead` instead. Returns within `graceMs` + 5 s, even in an outage.
   * It can be bound as a signal or event listener.
   */
  close(options?: { graceMs?: number | undefined }): Promise<void>;
  async close(...args: unknown[]): Promise<void> {
    const options = selectOptions(args, ['graceMs']) as { graceMs?: number | undefined };
    if (typeof options === 'boolean') rejectUsage('Worker.close(boolean)', 'pass { graceMs }');
    assertArgument('Worker.close', 'options', closeOptionsSchema, options);
    const { graceMs = 30_000 } = options;
    const isFirstCall = !this.#claimLoop.isStopped;
    this.#claimLoop.stop();
    this.#pool.pause();
    this.#pool.stopSteps();
    if (isFirstCall) this.#reporter.notify(() => this.emit('closing'));
    const idlePromise = this.#waitUntilIdle();
    await waitAtMost(graceMs, idlePromise);
    this.#pool.abortHandlers();
    await waitAtMost(shutdownMaxMs, idlePromise);
    this.#closedController.abort();
    this.#loopMonitor.close();
    await this.#pool.close();
    this.#backend.close();
    if (isFirstCall) this.emit('closed');
  }

  async #waitUntilIdle(): Promise<void> {
    await this.#claimLoop.done;
    while (this.#pool.size > 0) await once(this.#changes, 'change');
  }

  #reportStall(ms: number): void {
    if (this.#pool.size === 0 || this.emit('blocked', ms)) return;
    this.#reporter.warn(`the event loop was blocked for ${(ms / 1000).toFixed(1)} s`);
  }
}
guardMethods<Omit<Worker, keyof EventEmitter>>(Worker.prototype, 'Worker', { pause: 1, close: 1 }, [
  'resume',
  'isPaused',
  'isRunning',
]);
shareIdentity(Worker, 'Worker');
