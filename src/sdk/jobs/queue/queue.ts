import { deduplicationId } from '../../../api/jobs/deduplication.ts';
import type { JobBody } from '../../../api/jobs/job-body.ts';
import { queueNameSchema } from '../../../api/jobs/job-fields.ts';
import type { JobLogBody } from '../../../api/jobs/job-log.ts';
import { describeKeptFailures } from '../../../api/jobs/kept-failures.ts';
import type { QueueSettingsInput } from '../../../api/jobs/queue-settings.ts';
import { cleanPageMax } from '../../../api/jobs/removal.ts';
import type { ScheduleBody } from '../../../api/jobs/schedule-body.ts';
import { stepNameSchema } from '../../../api/jobs/steps.ts';
import { copyJson, copyOptions } from '../../../common/copy-arguments.ts';
import { assertArgument } from '../../../common/errors/arguments.ts';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { shareIdentity } from '../../../common/errors/share-identity.ts';
import { checkSurplus, guardMethods, variadic } from '../../../common/errors/surplus-arguments.ts';
import type { JobState } from '../../../machines/jobs/job.ts';
import type { AccessOptions } from '../../http/access-options.ts';
import { addTrace } from '../../trace-context.ts';
import {
  assertDefaultJobOptions,
  assertJobId,
  assertQueueSettings,
  assertRequestFields,
  bulkJobsSchema,
  cleanOptionsSchema,
  clusterSchema,
  finishedOptionsSchema,
  jobFilterSchema,
  jobOptionsSchema,
  jsonValueSchema,
  listOptionsSchema,
  promoteAllSchema,
  promoteOptionsSchema,
  queueOptionsSchema,
  retryAllSchema,
  retryOptionsSchema,
  scheduleIdSchema,
  scheduleOptionsSchema,
} from '../argument-schemas.ts';
import type { Dependency, JobPage, JobSummary } from '../backend/admin-backend.ts';
import {
  type AddedJob,
  defaultRequestTimeoutMs,
  type JobBackend,
  type QueueBody,
} from '../backend/backend.ts';
import { type Cluster, createBackend } from '../backend/create-backend.ts';
import { unsupportedQueueMethods } from '../bullmq/advice.ts';
import { describeRejectedMethods, rejectUsage } from '../bullmq/unsupported.ts';
import {
  type JobOptions,
  type OwnJobOption,
  type ScheduleOptions,
  toJobInput,
  withDefaults,
} from '../job-options.ts';
import { readDependencies, readFinishedJob, readJob, unlessMissing } from './job-reads.ts';
import { type QueuedJob, toQueuedJob } from './queued-job.ts';

export type BulkJob<Data, Type extends string = string> = JobOptions & {
  readonly type: Type;
  readonly data: Data;
};

/** A job as `GET /v1/jobs/{id}` returns it, with the queue's types. */
export type TypedJobBody<Data, Result> = JobBody & {
  readonly payload: Data;
  readonly result?: Result;
};

export type QueueOptions = AccessOptions & {
  /** Time limit in milliseconds for each request, including retries. Defaults to 30000. */
  readonly requestTimeoutMs?: number;
  /**
   * Options for the jobs and schedules that this object adds, unless they set their own. They take
   * precedence over the cluster-wide `configure({ defaults })`.
   */
  readonly defaultJobOptions?: Omit<JobOptions, OwnJobOption>;
};

type RetryOptions = { readonly from?: string };
type PromoteOptions = { readonly step?: string };

export type JobFilter<Type extends string = string> = {
  /** Lists this state, in queue order. By default, lists all states in the order of addition. */
  readonly state?: JobState;
  readonly type?: Type;
};
export type ListOptions<Type extends string = string> = JobFilter<Type> & {
  /** Maximum number of jobs, from 1 to 1000. Defaults to 100. */
  readonly limit?: number | undefined;
  /** The `cursor` of the previous page. */
  readonly cursor?: string | null | undefined;
};

type Selection<State extends JobState> = {
  readonly state: State;
  /** Selects only jobs that have been in the state for this many milliseconds. Defaults to 0. */
  readonly olderThanMs?: number;
};
export type CleanOptions = Selection<Exclude<JobState, 'claimed'>> & {
  /** Maximum number of jobs to remove. Defaults to all. */
  readonly limit?: number;
};

const defaultPageSize = 100;
const pageSizeMax = 1000;

/**
 * Adds jobs to one queue, and inspects and manages them. The type parameters describe its jobs'
 * data, results and types; they are not checked at run time.
 */
export class Queue<Data = unknown, Result = unknown, Type extends string = string> {
  readonly name: string;
  readonly #backend: JobBackend;
  readonly #defaults: JobOptions | undefined;

  constructor(cluster: Cluster, name: string, options: QueueOptions = {}) {
    // biome-ignore lint/complexity/noArguments: a rest parameter would change the public type.
    checkSurplus('new Queue', 3, arguments);
    assertArgument('new Queue', 'cluster', clusterSchema, cluster);
    assertArgument('new Queue', 'name', queueNameSchema, name);
    assertArgument('new Queue', 'options', queueOptionsSchema, options);
    this.name = name;
    assertDefaultJobOptions(options.defaultJobOptions);
    this.#defaults = options.defaultJobOptions;
    const requestTimeoutMs = options.requestTimeoutMs ?? defaultRequestTimeoutMs;
    const { token, ca } = options;
    this.#backend = createBackend('new Queue', cluster, { token, ca, requestTimeoutMs });
  }

  /**
   * Adds a job. Resolves once a majority of the servers has it on disk. For a duplicate, resolves
   * with the existing job and `duplicate: true`.
   *
   * @example const { id } = await queue.add('welcome', { to: 'ada' }, { maxAttempts: 5 });
   */
  async add(type: Type, data: Data, options?: JobOptions): Promise<QueuedJob<Result>> {
    assertRequestFields('Queue.add', 'data', jsonValueSchema, data);
    assertRequestFields('Queue.add', 'options', jobOptionsSchema, options ?? {});
    const [added] = await this.#add([{ ...options, type, data }]);
    return toQueuedJob(this.#backend, added as AddedJob);
  }

  /** Adds up to 10,000 jobs atomically. */
  async addBulk(jobs: readonly BulkJob<Data, Type>[]): Promise<readonly AddedJob[]> {
    assertRequestFields('Queue.addBulk', 'jobs', bulkJobsSchema, jobs);
    return await this.#add(jobs);
  }

  #add(jobs: readonly BulkJob<Data>[]): Promise<readonly AddedJob[]> {
    const inputs = jobs.map(job => toJobInput(this.name, withDefaults(job, this.#defaults)));
    return this.#backend.add(addTrace(inputs));
  }

  /** Returns the job as `GET /v1/jobs/{id}` does, or undefined if it does not exist. */
  async get(id: string): Promise<TypedJobBody<Data, Result> | undefined> {
    assertJobId('Queue.get', id);
    return (await readJob(this.#backend, id)) as TypedJobBody<Data, Result> | undefined;
  }

  /**
   * Resolves when the job reaches a terminal state, or with its current state after `waitMs`
   * (default: no limit). In an outage it rejects with a ClusterError within `waitMs` + 2 s.
   * Rejects with `jobNotFound` if the job has been removed. If the job ended during the wait, the
   * error's `reason` is its last state.
   *
   * @example const { state, result } = await queue.finished(id, { waitMs: 10_000 });
   */
  async finished(
    id: string,
    options: { waitMs?: number } = {},
  ): Promise<TypedJobBody<Data, Result>> {
    assertJobId('Queue.finished', id);
    assertArgument('Queue.finished', 'options', finishedOptionsSchema, options);
    return (await readFinishedJob(this.#backend, id, options.waitMs)) as TypedJobBody<Data, Result>;
  }

  /** Returns the states and results of the jobs in a job's `after`, in that order. */
  async dependencies<Value = unknown>(id: string): Promise<Dependency<Value>[]> {
    assertJobId('Queue.dependencies', id);
    return await readDependencies(this.#backend, id);
  }

  /** Returns a job's log, or undefined if the job does not exist. */
  async logs(id: string): Promise<JobLogBody | undefined> {
    assertJobId('Queue.logs', id);
    return await unlessMissing('jobNotFound', this.#backend.admin.readLog(id));
  }

  /** Returns one page of jobs, without their data. Only the last page has fewer than `limit`. */
  async list(options: ListOptions<Type> = {}): Promise<JobPage> {
    assertArgument('Queue.list', 'options', listOptionsSchema, options);
    const { state, type, limit = defaultPageSize } = options;
    const jobs: JobSummary[] = [];
    let { cursor } = options;
    // A server ends a page after scanning 10,000 jobs, even if none matched.
    do {
      const request = { queue: this.name, state, type, limit: limit - jobs.length };
      const page = await this.#backend.admin.list({ ...request, cursor: cursor ?? undefined });
      jobs.push(...page.jobs);
      cursor = page.cursor;
    } while (cursor !== null && jobs.length < limit);
    return { jobs, cursor };
  }

  /** Iterates over all pages of `list`. A job that changes state meanwhile may be missed. */
  jobs(filter: JobFilter<Type> = {}): AsyncGenerator<JobSummary, void> {
    return this.#iterate(copyOptions(filter));
  }

  async *#iterate(filter: JobFilter<Type>): AsyncGenerator<JobSummary, void> {
    assertArgument('Queue.jobs', 'filter', jobFilterSchema, filter);
    for (let cursor: string | null | undefined; cursor !== null;) {
      const page: JobPage = await this.list({ ...filter, limit: pageSizeMax, cursor });
      yield* page.jobs;
      cursor = page.cursor;
    }
  }

  /** Returns the number of jobs in each state. */
  async counts(): Promise<Readonly<Record<JobState, number>>> {
    return (await this.describe()).jobs;
  }

  /** Cancels a job. Its token is invalid immediately, and its worker notices within a second. */
  async cancel(id: string): Promise<void> {
    assertJobId('Queue.cancel', id);
    await this.#backend.applyAction(id, 'cancel', this.name);
  }

  /**
   * Sends a message to an unfinished job, which keeps it until its handler calls `receive(name)`.
   * `data` is any JSON value of up to 1 MiB, and defaults to null.
   */
  async send(id: string, name: string, data?: unknown, ...rest: never[]): Promise<void> {
    assertJobId('Queue.send', id);
    if (rest.length > 0) {
      throw new InvalidArgumentError(
        "Queue.send takes no options; for an idempotencyKey, use client.transaction with { op: 'send' }",
      );
    }
    assertArgument('Queue.send', 'name', stepNameSchema, name);
    assertRequestFields('Queue.send', 'data', jsonValueSchema, data);
    await this.#backend.admin.send(id, { name, data: copyJson(data), queue: this.name });
  }

  /**
   * Requeues a job that ended without success. A failed step runs again, unless a later step may have
   * undone the job's work, which causes a process warning.
   */
  retry(id: string): Promise<void>;
  /** Runs the step `from` again in any case. If it had not failed, so do the steps that started after it. */
  retry(id: string, options: RetryOptions): Promise<void>;
  async retry(id: string, given?: RetryOptions | number): Promise<void> {
    assertJobId('Queue.retry', id);
    const options = unlessIndex(given);
    assertArgument('Queue.retry', 'options', retryOptionsSchema, options);
    if (options.from !== undefined)
      return await this.#backend.admin.steerStep(id, 'retry', options.from, this.name);
    const kept = await this.#backend.applyAction(id, 'retry', this.name);
    if (kept === undefined) return;
    process.emitWarning(
      describeKeptFailures(
        id,
        kept,
        step => `call queue.retry(id, { from: ${JSON.stringify(step)} })`,
      ),
    );
  }

  /** Requeues all jobs in a state, and returns their number. */
  async retryAll(selection: Selection<'dead' | 'cancelled' | 'expired'>): Promise<number> {
    assertArgument('Queue.retryAll', 'selection', retryAllSchema, selection);
    const { state, olderThanMs = 0 } = selection;
    const request = { action: 'retry', queue: this.name, state, olderThanMs } as const;
    return await this.#backend.admin.applyToAll(request);
  }

  /** Makes a delayed job ready to run now. */
  promote(id: string): Promise<void>;
  /**
   * Ends the wait named `step` now: a sleep ends, a `receive` times out, and a step skips its backoff.
   * Rejects with `wrongState` unless the job's `waiting_for` has it.
   */
  promote(id: string, options: PromoteOptions): Promise<void>;
  async promote(id: string, given?: PromoteOptions | number): Promise<void> {
    assertJobId('Queue.promote', id);
    const options = unlessIndex(given);
    assertArgument('Queue.promote', 'options', promoteOptionsSchema, options);
    if (options.step !== undefined)
      return await this.#backend.admin.steerStep(id, 'promote', options.step, this.name);
    await this.#backend.applyAction(id, 'promote', this.name);
  }

  /** Makes all jobs in a state ready to run now, and returns their number. */
  async promoteAll(selection: Selection<'scheduled' | 'failed'>): Promise<number> {
    assertArgument('Queue.promoteAll', 'selection', promoteAllSchema, selection);
    const { state, olderThanMs = 0 } = selection;
    const request = { action: 'promote', queue: this.name, state, olderThanMs } as const;
    return await this.#backend.admin.applyToAll(request);
  }

  /**
   * Removes a job and its log. Resolves with false if this queue has no such job. Rejects with
   * `wrongState` if a worker holds it or an unfinished job depends on it.
   */
  async remove(id: string, ...rest: never[]): Promise<boolean> {
    assertJobId('Queue.remove', id);
    if (rest.length > 0) {
      throw new InvalidArgumentError(
        'Queue.remove takes no options; remove the jobs from queue.dependencies(id) separately',
      );
    }
    const removal = this.#backend.admin.remove(id, this.name).then(() => true);
    return (await unlessMissing('jobNotFound', removal)) ?? false;
  }

  /**
   * Removes the jobs in a state, in queue order, and returns their IDs. It skips jobs that are
   * still needed or enter the state meanwhile. Each 1,000 jobs are removed separately, so an error
   * may leave some.
   */
  async clean(options: CleanOptions): Promise<string[]> {
    if (typeof options === 'number')
      rejectUsage('Queue.clean(grace, limit, type)', 'pass { state, olderThanMs, limit }');
    assertArgument('Queue.clean', 'options', cleanOptionsSchema, options);
    const { state, olderThanMs = 0, limit = Number.POSITIVE_INFINITY } = options;
    const ids: string[] = [];
    for (let cursor: string | null | undefined; cursor !== null && ids.length < limit;) {
      const request = { state, olderThanMs, limit: Math.min(cleanPageMax, limit - ids.length) };
      const page: { ids: readonly string[]; cursor: string | null } =
        await this.#backend.admin.clean(this.name, { ...request, cursor });
      ids.push(...page.ids);
      cursor = page.cursor;
    }
    return ids;
  }

  /** Frees a deduplication ID early, and resolves with whether it was in use. */
  async removeDeduplicationKey(id: string): Promise<boolean> {
    assertArgument('Queue.removeDeduplicationKey', 'id', deduplicationId, id);
    return await this.#backend.admin.releaseDeduplication(this.name, id);
  }

  /**
   * Creates or replaces a schedule, which adds a job at each occurrence. Repeating the call keeps
   * its timing. Schedule IDs are cluster-wide; one of another queue is rejected with `idConflict`.
   *
   * @example
   * await queue.schedule('weekly', { cron: '0 8 * * MON', type: 'report', data: { days: 7 } });
   */
  async schedule(id: string, options: ScheduleOptions<Data, Type>): Promise<void> {
    assertArgument('Queue.schedule', 'id', scheduleIdSchema, id);
    assertRequestFields('Queue.schedule', 'options', scheduleOptionsSchema, options);
    const { delayMs: _, ...defaults } = this.#defaults ?? {};
    const { data = null, ...fields } = copyJson(withDefaults(options, defaults));
    await this.#backend.admin.putSchedule(id, { ...fields, queue: this.name, payload: data });
  }

  /** Returns a schedule of this queue as `GET /v1/schedules/{id}` does, or undefined. */
  async getSchedule(id: string): Promise<ScheduleBody<Data> | undefined> {
    assertArgument('Queue.getSchedule', 'id', scheduleIdSchema, id);
    const found = await unlessMissing('scheduleNotFound', this.#backend.admin.getSchedule(id));
    return found?.queue === this.name ? (found as ScheduleBody<Data>) : undefined;
  }

  /** Returns this queue's schedules, ordered by ID. */
  async listSchedules(): Promise<ScheduleBody<Data>[]> {
    const all: ScheduleBody[] = [];
    for (let start: string | null | undefined; start !== null;) {
      const { schedules, next } = await this.#backend.admin.listSchedules(this.name, start);
      all.push(...schedules);
      start = next;
    }
    return all as ScheduleBody<Data>[];
  }

  /**
   * Removes a schedule but not its jobs. Resolves with false if this queue has no such schedule.
   */
  async removeSchedule(id: string): Promise<boolean> {
    assertArgument('Queue.removeSchedule', 'id', scheduleIdSchema, id);
    const removal = this.#backend.admin.removeSchedule(id, this.name).then(() => true);
    return (await unlessMissing('scheduleNotFound', removal)) ?? false;
  }

  /** Stops all workers from claiming this queue's jobs. Running jobs continue. */
  pause(): Promise<void> {
    return this.configure({ paused: true });
  }

  resume(): Promise<void> {
    return this.configure({ paused: false });
  }

  async isPaused(): Promise<boolean> {
    return (await this.describe()).paused;
  }

  /** Updates the queue's cluster-wide settings. See docs/guides/jobs.md. */
  async configure(settings: QueueSettingsInput): Promise<void> {
    assertQueueSettings(settings);
    await this.#backend.configure(this.name, copyJson(settings));
  }

  /** Returns the queue's settings and the number of jobs in each state. */
  describe(): Promise<QueueBody> {
    return this.#backend.queue(this.name);
  }

  /** Resolves once the cluster has answered a request. */
  async waitUntilReady(): Promise<void> {
    await this.describe();
  }

  close(): void {
    this.#backend.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
guardMethods(
  Queue.prototype,
  'Queue',
  {
    add: 3,
    addBulk: 1,
    get: 1,
    finished: 2,
    dependencies: 1,
    logs: 1,
    list: 1,
    jobs: 1,
    cancel: 1,
    send: variadic,
    retry: 2,
    retryAll: 1,
    promote: 2,
    promoteAll: 1,
    remove: variadic,
    clean: 1,
    removeDeduplicationKey: 1,
    schedule: 2,
    getSchedule: 1,
    removeSchedule: 1,
    configure: 1,
  },
  ['jobs', 'close'],
);
shareIdentity(Queue, 'Queue');
Object.defineProperties(Queue.prototype, describeRejectedMethods('Queue', unsupportedQueueMethods));

/** A method that is passed to `map` gets an index in place of its options. */
const unlessIndex = <Options extends object>(
  given: Options | number | undefined,
): Partial<Options> => (typeof given === 'number' ? {} : (given ?? {}));
