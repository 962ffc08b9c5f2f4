import type { JobBody } from '../../api/jobs/job-body.ts';
import { queueName } from '../../api/jobs/job-fields.ts';
import type { WrittenJob } from '../../api/jobs/new-jobs.ts';
import type { WrittenSettings } from '../../api/jobs/queue-settings.ts';
import { assertArgument } from '../../common/errors/arguments.ts';
import { isAtRest, type JobState } from '../../machines/jobs/job.ts';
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
import type { AddedJob, JobDoor, QueueBody } from './backend.ts';
import { type Cluster, doorTo } from './create-backend.ts';

/** What may be said of a job beside its type and data: see the table in docs/http.md. */
export type JobOptions = Omit<WrittenJob, 'queue' | 'type' | 'payload' | 'runAt'> & {
  readonly runAt?: Date | string | number | undefined;
};
export type NewJobOfQueue<Data> = JobOptions & { readonly type: string; readonly data: Data };

const longPollMaxMs = 30_000;
/** Time that `finished` allows for reading the job once `waitMs` has passed. */
const finalReadMaxMs = 2000;

/** Adds jobs to one queue, and asks what has become of them. */
export class Queue<Data = unknown> {
  readonly name: string;
  readonly #door: JobDoor;

  /** An answer is waited for so long: 30 s, unless `patienceMs` says otherwise. */
  constructor(cluster: Cluster, name: string, options: { readonly patienceMs?: number } = {}) {
    assertArgument('new Queue', 'cluster', clusterSchema, cluster);
    assertArgument('new Queue', 'name', queueName, name);
    assertArgument('new Queue', 'options', queueOptionsSchema, options);
    this.name = name;
    this.#door = doorTo(cluster, options);
  }

  /** Resolves when the job is on a majority's disks. */
  async add(type: string, data: Data, options: JobOptions = {}): Promise<AddedJob> {
    assertRequestFields('Queue.add', 'data', jsonValueSchema, data);
    assertRequestFields('Queue.add', 'options', jobOptionsSchema, options ?? {});
    const [added] = await this.#add([{ ...options, type, data }]);
    return added as AddedJob;
  }

  /** All of them or none, up to 10,000. */
  async addBulk(jobs: readonly NewJobOfQueue<Data>[]): Promise<readonly AddedJob[]> {
    assertRequestFields('Queue.addBulk', 'jobs', bulkJobsSchema, jobs);
    return await this.#add(jobs);
  }

  #add(jobs: readonly NewJobOfQueue<Data>[]): Promise<readonly AddedJob[]> {
    return this.#door.add(
      jobs.map(({ data = null, runAt, ...job }) =>
        Object.assign(job, {
          queue: this.name,
          payload: data,
          runAt: runAt instanceof Date ? runAt.toISOString() : runAt,
        }),
      ),
    );
  }

  /** All about a job, as `GET /v1/jobs/{id}` tells it; undefined when there is none. */
  async get(id: string): Promise<JobBody | undefined> {
    assertJobId('Queue.get', id);
    return await this.#door.get(id, { waitMs: 0, limitMs: Number.POSITIVE_INFINITY });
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
      const leftMs = Math.max(0, Math.ceil(endsAt - performance.now()));
      const limits = { waitMs: Math.min(longPollMaxMs, leftMs), limitMs: leftMs + finalReadMaxMs };
      const job = await this.#door.get(id, limits);
      if (job === undefined) throw new Error(`there is no job ${JSON.stringify(id)} any more`);
      if (isAtRest({ state: job.state as JobState }) || performance.now() >= endsAt) return job;
    }
  }

  /** Its worker hears of it within a second, and its token is void at once. */
  async cancel(id: string): Promise<void> {
    assertJobId('Queue.cancel', id);
    await this.#door.steer(id, 'cancel');
  }

  /** Begins anew with one that came to nothing. */
  async retry(id: string): Promise<void> {
    assertJobId('Queue.retry', id);
    await this.#door.steer(id, 'retry');
  }

  /** It waits no longer. */
  async promote(id: string): Promise<void> {
    assertJobId('Queue.promote', id);
    await this.#door.steer(id, 'promote');
  }

  pause(): Promise<void> {
    return this.configure({ paused: true });
  }

  resume(): Promise<void> {
    return this.configure({ paused: false });
  }

  /** Settings of the queue in the whole cluster: see docs/http.md. */
  async configure(settings: WrittenSettings): Promise<void> {
    assertQueueSettings(settings);
    await this.#door.configure(this.name, settings);
  }

  /** How many jobs are in each state, and its settings. */
  describe(): Promise<QueueBody> {
    return this.#door.queue(this.name);
  }

  close(): void {
    this.#door.close();
  }
}
