import type { JobBody } from '../../api/jobs/job-body.ts';
import { queueName } from '../../api/jobs/job-fields.ts';
import type { JobInput } from '../../api/jobs/new-jobs.ts';
import type { QueueSettingsInput } from '../../api/jobs/queue-settings.ts';
import { assertArgument } from '../../common/errors/arguments.ts';
import { isTerminal, type JobState } from '../../machines/jobs/job.ts';
import { type AccessOptions, resolveAccess } from '../http/access-options.ts';
import {
  assertJobId,
  assertQueueSettings,
  assertRequestFields,
  bulkJobsSchema,
  clusterSchema,
  finishedOptionsSchema,
  jobOptionsSchema,
  jsonValueSchema,
  queueOptionsSchema,
} from './argument-schemas.ts';
import {
  type AddedJob,
  defaultRequestTimeoutMs,
  type JobBackend,
  type QueueBody,
} from './backend.ts';
import { type Cluster, createBackend } from './create-backend.ts';

/** Options of a job. docs/guides/jobs.md describes them. */
export type JobOptions = Omit<JobInput, 'queue' | 'type' | 'payload' | 'runAt'> & {
  /** Earliest start, as a Date, an ISO 8601 string or Unix milliseconds. Defaults to now. */
  readonly runAt?: Date | string | number | undefined;
};
export type BulkJob<Data> = JobOptions & { readonly type: string; readonly data: Data };

export type QueueOptions = AccessOptions & {
  /** Time limit in milliseconds for each request, including retries. Defaults to 30000. */
  readonly requestTimeoutMs?: number;
  /** @deprecated Use `requestTimeoutMs`. */
  readonly patienceMs?: number;
};

const longPollMaxMs = 30_000;
/** Time that `finished` allows for reading the job once `waitMs` has passed. */
const finalReadMaxMs = 2000;

/** Adds jobs to one queue, and inspects and manages them. */
export class Queue<Data = unknown> {
  readonly name: string;
  readonly #backend: JobBackend;

  constructor(cluster: Cluster, name: string, options: QueueOptions = {}) {
    assertArgument('new Queue', 'cluster', clusterSchema, cluster);
    assertArgument('new Queue', 'name', queueName, name);
    assertArgument('new Queue', 'options', queueOptionsSchema, options);
    this.name = name;
    const requestTimeoutMs =
      options.requestTimeoutMs ?? options.patienceMs ?? defaultRequestTimeoutMs;
    const access = resolveAccess('new Queue', cluster, options);
    this.#backend = createBackend(cluster, { ...access, requestTimeoutMs });
  }

  /** Adds a job. Resolves once a majority of the servers has it on disk. */
  async add(type: string, data: Data, options: JobOptions = {}): Promise<AddedJob> {
    assertRequestFields('Queue.add', 'data', jsonValueSchema, data);
    assertRequestFields('Queue.add', 'options', jobOptionsSchema, options ?? {});
    const [added] = await this.#add([{ ...options, type, data }]);
    return added as AddedJob;
  }

  /** Adds up to 10,000 jobs atomically. */
  async addBulk(jobs: readonly BulkJob<Data>[]): Promise<readonly AddedJob[]> {
    assertRequestFields('Queue.addBulk', 'jobs', bulkJobsSchema, jobs);
    return await this.#add(jobs);
  }

  #add(jobs: readonly BulkJob<Data>[]): Promise<readonly AddedJob[]> {
    return this.#backend.add(
      jobs.map(({ data = null, runAt, ...job }) =>
        Object.assign(job, {
          queue: this.name,
          payload: data,
          runAt: runAt instanceof Date ? runAt.toISOString() : runAt,
        }),
      ),
    );
  }

  /** Returns the job as `GET /v1/jobs/{id}` does, or undefined if it does not exist. */
  async get(id: string): Promise<JobBody | undefined> {
    assertJobId('Queue.get', id);
    return await this.#backend.get(id, { waitMs: 0, limitMs: Number.POSITIVE_INFINITY });
  }

  /**
   * Resolves when the job reaches a terminal state, or with its current state after `waitMs`
   * (default: no limit). In an outage it rejects with a ClusterError within `waitMs` + 2 s.
   */
  async finished(id: string, options: { waitMs?: number | undefined } = {}): Promise<JobBody> {
    assertJobId('Queue.finished', id);
    assertArgument('Queue.finished', 'options', finishedOptionsSchema, options);
    const endsAt = performance.now() + (options.waitMs ?? Number.POSITIVE_INFINITY);
    for (;;) {
      const remainingMs = Math.max(0, Math.ceil(endsAt - performance.now()));
      const limits = {
        waitMs: Math.min(longPollMaxMs, remainingMs),
        limitMs: remainingMs + finalReadMaxMs,
      };
      const job = await this.#backend.get(id, limits);
      if (job === undefined) throw new Error(`job ${JSON.stringify(id)} does not exist`);
      if (isTerminal({ state: job.state as JobState }) || performance.now() >= endsAt) return job;
    }
  }

  /** Cancels a job. Its token is invalid immediately, and its worker notices within a second. */
  async cancel(id: string): Promise<void> {
    assertJobId('Queue.cancel', id);
    await this.#backend.applyAction(id, 'cancel');
  }

  /** Requeues a job that ended without success. */
  async retry(id: string): Promise<void> {
    assertJobId('Queue.retry', id);
    await this.#backend.applyAction(id, 'retry');
  }

  /** Makes a delayed job ready to run now. */
  async promote(id: string): Promise<void> {
    assertJobId('Queue.promote', id);
    await this.#backend.applyAction(id, 'promote');
  }

  pause(): Promise<void> {
    return this.configure({ paused: true });
  }

  resume(): Promise<void> {
    return this.configure({ paused: false });
  }

  /** Updates the queue's cluster-wide settings. See docs/guides/jobs.md. */
  async configure(settings: QueueSettingsInput): Promise<void> {
    assertQueueSettings(settings);
    await this.#backend.configure(this.name, settings);
  }

  /** Returns the queue's settings and the number of jobs in each state. */
  describe(): Promise<QueueBody> {
    return this.#backend.queue(this.name);
  }

  close(): void {
    this.#backend.close();
  }
}
