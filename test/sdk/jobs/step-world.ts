import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { toClaimedJob } from '../../../src/api/jobs/job-body.ts';
import type { SettleRequest } from '../../../src/api/jobs/settle-request.ts';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { getState } from '../../../src/machines/contract/draft.ts';
import { isTerminal } from '../../../src/machines/jobs/job.ts';
import { jobsSlot } from '../../../src/machines/jobs/state.ts';
import type { DeliveredJob, JobBackend } from '../../../src/sdk/jobs/backend/backend.ts';
import { createGrpcAdmin } from '../../../src/sdk/jobs/backend/grpc-admin.ts';
import { JobAttempt } from '../../../src/sdk/jobs/worker/job-attempt.ts';
import { SettleBatcher } from '../../../src/sdk/jobs/worker/settle-batcher.ts';
import { WorkerReporter } from '../../../src/sdk/jobs/worker/worker-reporter.ts';
import type { Processor } from '../../../src/sdk/jobs/worker/worker-types.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { addJob, claimJobs } from '../../fixtures/state-fillers.ts';
import { BullmqLog } from '../../machines/bullmq/bullmq-log.ts';

export type Fault = 'crash' | 'close' | 'lostResponse';
type Run = { readonly crashed: AbortController; isOver: boolean; close(): void };

/** Runs one job with the worker's code against the jobs machine, with seeded delays in between. */
export class StepWorld {
  readonly log = new BullmqLog();
  readonly progress: unknown[] = [];
  readonly errors: Error[] = [];
  /** The request with which the worker ended the job. */
  end: SettleRequest | undefined;
  /** Called before and after each request takes effect. */
  onPoint: () => Fault | undefined = () => undefined;
  readonly #random: Random;
  #runCount = 0;
  #firstLine = 0;
  /** Replaces fields of the job as the worker gets it. */
  overrides: Partial<DeliveredJob> = {};

  constructor(seed = 1) {
    this.#random = new Random(seed);
    this.log.do(addJob('a'));
  }

  get job() {
    return this.log.table.find('a') ?? assert.fail('no job');
  }

  get lines(): string[] {
    return (
      this.log
        .query('jobs.logs', { id: 'a' })
        .found?.lines.slice(this.#firstLine)
        .map(({ text }) => text) ?? []
    );
  }

  send(name: string, value: unknown = name): void {
    const data = encodeUtf8(JSON.stringify(value));
    if (!isTerminal(this.job))
      this.log.do({ op: 'jobs.send', id: 'a', queue: undefined, name, data });
  }

  pass(ms: number): void {
    this.log.wallMs += ms;
    this.log.tick();
  }

  async delay(): Promise<void> {
    for (let count = this.#random.pick([0, 0, 1, 3, 12]); count > 0; count -= 1) await nextTurn();
  }

  /** Claims the job, and resolves when the handler has ended, is suspended, or has crashed. */
  async run(handler: Processor<unknown, unknown>): Promise<void> {
    const run: Run = {
      crashed: new AbortController(),
      isOver: false,
      close: () => attempt.stopSteps(),
    };
    const backend = this.#createBackend(run);
    const worker = Object.assign(new EventEmitter(), { name: 'worker' });
    worker.on('error', error => error instanceof ClusterError || this.errors.push(error));
    // A crashed run never returns.
    worker.on('stuck', () => undefined);
    const context = {
      worker: worker as never,
      handler,
      backend,
      canUseSteps: true,
      batcher: new SettleBatcher(backend),
      reporter: new WorkerReporter(worker),
      abortGraceMs: 0,
      closed: run.crashed.signal,
    };
    const attempt: JobAttempt<unknown, unknown, string> = new JobAttempt(context, this.#claim());
    await new Promise((resolve, reject) => {
      run.crashed.signal.addEventListener('abort', resolve);
      attempt.run(() => undefined).then(resolve, reject);
    });
    run.isOver = true;
    attempt.controller.abort();
    if (this.job.run.claim !== undefined) this.pass(this.job.run.claim.leaseMs);
  }

  #claim() {
    this.#runCount += 1;
    const claim = `claim-${this.#runCount}`;
    this.log.do({ op: 'jobs.steer', action: 'promote', ids: ['a'] }, claimJobs(claim, 1));
    const { found = assert.fail('no job') } = this.log.query('jobs.get', { id: 'a' });
    const { steps } = getState(this.log.state.states, jobsSlot);
    // Until its first step is stored, a job is an ordinary one, whose every attempt reports anew.
    if (steps.size === 0) {
      this.#firstLine += this.lines.length;
      this.progress.length = 0;
    }
    return {
      ...toClaimedJob(found),
      payload: null,
      payloadText: 'null',
      progress: this.progress.at(-1),
      step_count: steps.size,
      ...this.overrides,
    };
  }

  #createBackend(run: Run): JobBackend {
    const passPoint = async (isRepeatable: boolean): Promise<void> => {
      await this.delay();
      const fault = run.isOver ? 'crash' : this.onPoint();
      if (fault === 'close') run.close();
      if (fault === 'lostResponse' && isRepeatable)
        throw new ClusterError('outcomeUnknown', 'lost');
      if (fault !== 'crash') return;
      run.isOver = true;
      run.crashed.abort();
      await new Promise(() => undefined);
    };
    const request = async <Value>(apply: () => Value, isRepeatable = false): Promise<Value> => {
      await passPoint(isRepeatable);
      this.log.wallMs += 1;
      const response = apply();
      await passPoint(isRepeatable);
      return response;
    };
    const backend: Partial<JobBackend> = {
      admin: createGrpcAdmin({
        execute: operation =>
          request(() => this.log.answer(operation) as never, operation.op !== 'jobs.log'),
        query: (name, fields) => request(() => this.log.query(name, fields), true),
      }),
      settle: reports => request(() => reports.map(report => this.#settle(report))),
      get: async () => undefined,
      checkHeld: async () => [],
    };
    return backend as JobBackend;
  }

  #settle(report: SettleRequest) {
    const { id, token } = report;
    if (report.action === 'heartbeat') this.progress.push(report.progress);
    else if (report.action === 'release')
      this.log.do({ op: 'jobs.settle', words: [{ type: 'release', id, token }] });
    else {
      this.end = report;
      this.log.do({ op: 'jobs.finish', id, token, result: undefined });
    }
    return { id, accepted: true, cancelled: false, state: this.job.state };
  }
}
