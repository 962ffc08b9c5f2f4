import pLimit from 'p-limit';
import { z } from 'zod';
import type { ScheduleBody } from '../../../api/jobs/schedule-body.ts';
import { assertArgument, optionsSchema } from '../../../common/errors/arguments.ts';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { shareIdentity } from '../../../common/errors/share-identity.ts';
import { guardMethods, variadic } from '../../../common/errors/surplus-arguments.ts';
import type { JobState } from '../../../machines/jobs/job.ts';
import { sliceRange } from '../../bullmq/pages.ts';
import { scheduleAdvice, unsupportedQueueMembers } from '../bullmq/advice.ts';
import { type BullMqJobOptions, translateJobOptions } from '../bullmq/options.ts';
import {
  type BullMqJobType,
  type BullMqState,
  bullMqJobTypes,
  bullMqStateOf,
  toJobStates,
} from '../bullmq/states.ts';
import { rejectMembers } from '../bullmq/unsupported.ts';
import type { ScheduleOptions } from '../job-options.ts';
import { NativeQueue } from './native-queue.ts';
import type { StoredJob } from './stored-job.ts';

/** A schedule in the form that BullMQ returns it. Times are in Unix milliseconds. */
export type JobScheduler<Data> = {
  readonly key: string;
  readonly id: string;
  readonly name: string;
  readonly pattern?: string;
  readonly tz?: string;
  readonly every?: number;
  readonly next: number | undefined;
  readonly template: { readonly data: Data };
};
type Repeat = { readonly pattern?: string; readonly tz?: string; readonly every?: number };
type Template<Data, Type> = {
  readonly name?: Type;
  readonly data?: Data;
  readonly opts?: BullMqJobOptions;
};

/** `getJobs` lists a state from its start, so it is limited. `list` has no such limit. */
const scannedJobsMax = 100_000;
const concurrentReadsMax = 20;
const any = z.unknown().optional();
const rangeSchema = z.object({ start: z.int(), end: z.int() });
const repeatSchema = optionsSchema({ pattern: any, tz: any, every: any }, scheduleAdvice);
const templateSchema = optionsSchema({ name: any, data: any, opts: any });
const retryJobsSchema = optionsSchema(
  {
    count: any,
    state: z
      .literal('failed', {
        error: 'expected "failed"; use queue.add() to run a completed job again',
      })
      .optional(),
  },
  { timestamp: 'use queue.retryAll({ state, olderThanMs })' },
);
const obliterateSchema = optionsSchema({ force: z.boolean().optional(), count: any });

/**
 * Adds jobs to one queue, and inspects and manages them. The type parameters describe its jobs'
 * data, results and types; they are not checked at run time. Methods that are named after BullMQ's,
 * such as `getJobs`, take and return BullMQ's state names.
 */
export class Queue<
  Data = unknown,
  Result = unknown,
  Type extends string = string,
> extends NativeQueue<Data, Result, Type> {
  /** Counts jobs by BullMQ state. Without arguments, counts all states. */
  async getJobCounts(...types: BullMqJobType[]): Promise<Record<string, number>> {
    const selected = (types.length === 0 ? bullMqJobTypes : types).map(
      type => [type, toJobStates('Queue.getJobCounts', type)] as const,
    );
    const counts = await this.counts();
    return Object.fromEntries(
      selected.map(([type, states]) => [type, states.reduce((sum, one) => sum + counts[one], 0)]),
    );
  }

  async getJobCountByTypes(...types: BullMqJobType[]): Promise<number> {
    return Object.values(await this.getJobCounts(...types)).reduce((sum, one) => sum + one, 0);
  }

  /** Counts the jobs that wait to run, including delayed and blocked ones. */
  count(): Promise<number> {
    return this.getJobCountByTypes('waiting', 'delayed', 'waiting-children');
  }

  getWaitingCount(): Promise<number> {
    return this.getJobCountByTypes('waiting');
  }

  getWaiting(start = 0, end = -1): Promise<StoredJob<Data, Result, Type>[]> {
    return this.getJobs('waiting', start, end, true);
  }

  getWaitingChildrenCount(): Promise<number> {
    return this.getJobCountByTypes('waiting-children');
  }

  getWaitingChildren(start = 0, end = -1): Promise<StoredJob<Data, Result, Type>[]> {
    return this.getJobs('waiting-children', start, end, true);
  }

  getActiveCount(): Promise<number> {
    return this.getJobCountByTypes('active');
  }

  getActive(start = 0, end = -1): Promise<StoredJob<Data, Result, Type>[]> {
    return this.getJobs('active', start, end, true);
  }

  getDelayedCount(): Promise<number> {
    return this.getJobCountByTypes('delayed');
  }

  getDelayed(start = 0, end = -1): Promise<StoredJob<Data, Result, Type>[]> {
    return this.getJobs('delayed', start, end, true);
  }

  getCompletedCount(): Promise<number> {
    return this.getJobCountByTypes('completed');
  }

  getCompleted(start = 0, end = -1): Promise<StoredJob<Data, Result, Type>[]> {
    return this.getJobs('completed', start, end);
  }

  getFailedCount(): Promise<number> {
    return this.getJobCountByTypes('failed');
  }

  getFailed(start = 0, end = -1): Promise<StoredJob<Data, Result, Type>[]> {
    return this.getJobs('failed', start, end);
  }

  async getJobState(id: string): Promise<BullMqState | 'unknown'> {
    const job = await this.get(id);
    return job === undefined ? 'unknown' : bullMqStateOf[job.state];
  }

  /**
   * Returns jobs `start` to `end` (inclusive) of each state, newest first unless `asc` is set. It
   * reads each job separately; `list` is cheaper.
   */
  async getJobs(
    types: BullMqJobType | readonly BullMqJobType[] = [],
    start = 0,
    end = -1,
    asc = false,
  ): Promise<StoredJob<Data, Result, Type>[]> {
    assertArgument('Queue.getJobs', 'range', rangeSchema, { start, end });
    const selected = [types].flat();
    const ids = new Set<string>();
    for (const type of selected.length === 0 ? bullMqJobTypes : selected) {
      const needed = asc && start >= 0 && end >= 0 ? end + 1 : Number.POSITIVE_INFINITY;
      const all = await this.#listIds(toJobStates('Queue.getJobs', type), needed);
      for (const id of sliceRange(asc ? all : all.reverse(), start, end)) ids.add(id);
    }
    const jobs = await pLimit(concurrentReadsMax).map(ids, id => this.getJob(id));
    return jobs.filter(job => job !== undefined);
  }

  async #listIds(states: readonly JobState[], needed: number): Promise<string[]> {
    const ids: string[] = [];
    for (const state of states) {
      for await (const { id } of this.jobs({ state })) {
        if (ids.push(id) >= needed) return ids;
        if (ids.length <= scannedJobsMax) continue;
        throw new InvalidArgumentError(
          `Queue.getJobs: more than ${scannedJobsMax} jobs are ${state}; use queue.list()`,
        );
      }
    }
    return ids;
  }

  async getJobLogs(
    id: string,
    start = 0,
    end = -1,
    asc = true,
  ): Promise<{ logs: string[]; count: number }> {
    assertArgument('Queue.getJobLogs', 'range', rangeSchema, { start, end });
    const texts = (await this.logs(id))?.lines.map(({ text }) => text) ?? [];
    return { logs: sliceRange(asc ? texts : texts.reverse(), start, end), count: texts.length };
  }

  /** Removes the jobs that are ready and, with `delayed`, those that wait for a delay or a retry. */
  async drain(delayed = false): Promise<void> {
    assertArgument('Queue.drain', 'delayed', z.boolean(), delayed);
    const states = delayed ? (['ready', 'scheduled', 'failed'] as const) : (['ready'] as const);
    for (const state of states) await this.clean({ state });
  }

  /**
   * Removes the queue's schedules and jobs, and resets its settings. With `force`, it cancels
   * running jobs. It rejects, and leaves the queue paused, if any job remains.
   */
  async obliterate(
    options: { readonly force?: boolean; readonly count?: number } = {},
  ): Promise<void> {
    assertArgument('Queue.obliterate', 'options', obliterateSchema, options);
    const { force } = options;
    await this.pause();
    for await (const { id } of this.jobs({ state: 'claimed' })) {
      if (!force) throw new Error('Queue.obliterate: jobs are running; pass { force: true }');
      await this.cancel(id).catch(error => {
        if (!['wrongState', 'jobNotFound'].includes(error.code)) throw error;
      });
    }
    for (const { id } of await this.listSchedules()) await this.removeSchedule(id);
    const states = (Object.keys(bullMqStateOf) as JobState[]).filter(state => state !== 'claimed');
    // Removing a job can free the jobs that it depended on.
    for (let removed = 1; removed > 0; ) {
      removed = 0;
      for (const state of states) removed += (await this.clean({ state })).length;
    }
    const remaining = await this.getJobCountByTypes();
    if (remaining > 0) {
      throw new Error(
        `Queue.obliterate: ${remaining} jobs remain, because jobs of other queues depend on them or they were just added`,
      );
    }
    const limits = { concurrency: null, groupConcurrency: null, rate: null, maxJobs: null };
    const groupRules = { groupOrdered: null, groupRate: null };
    await this.configure({
      ...limits,
      ...groupRules,
      paused: null,
      keep: null,
      keepMs: null,
      defaults: null,
    });
  }

  /** Requeues all `dead` jobs. `count` is BullMQ's batch size, and does not limit the total. */
  async retryJobs(
    options: { readonly count?: number; readonly state?: 'failed' } = {},
  ): Promise<void> {
    assertArgument('Queue.retryJobs', 'options', retryJobsSchema, options);
    await this.retryAll({ state: 'dead' });
  }

  /** Makes all delayed jobs ready. `count` is BullMQ's batch size, and does not limit the total. */
  async promoteJobs(options: { readonly count?: number } = {}): Promise<void> {
    assertArgument('Queue.promoteJobs', 'options', optionsSchema({ count: any }), options);
    await this.promoteAll({ state: 'scheduled' });
    await this.promoteAll({ state: 'failed' });
  }

  setGlobalConcurrency(concurrency: number): Promise<void> {
    return this.configure({ concurrency });
  }

  async getGlobalConcurrency(): Promise<number | null> {
    return (await this.describe()).concurrency;
  }

  removeGlobalConcurrency(): Promise<void> {
    return this.configure({ concurrency: null });
  }

  setGlobalRateLimit(max: number, durationMs: number): Promise<void> {
    return this.configure({ rate: { count: max, perMs: durationMs } });
  }

  async getGlobalRateLimit(): Promise<{ max: number; duration: number } | null> {
    const { rate } = await this.describe();
    return rate && { max: rate.count, duration: rate.per_ms };
  }

  removeGlobalRateLimit(): Promise<void> {
    return this.configure({ rate: null });
  }

  /** Like `schedule`. It returns no job, because each job is created when it is due. */
  async upsertJobScheduler(
    id: string,
    repeat: Repeat,
    template: Template<Data, Type> = {},
  ): Promise<void> {
    const call = 'Queue.upsertJobScheduler';
    assertArgument(call, 'repeat', repeatSchema, repeat);
    assertArgument(call, 'template', templateSchema, template);
    const { name = id, data = {}, opts = {} } = template;
    const timing = { cron: repeat.pattern, timezone: repeat.tz, everyMs: repeat.every };
    const options = { ...translateJobOptions(call, opts, true), ...timing, type: name, data };
    await this.schedule(id, options as ScheduleOptions<Data, Type>);
  }

  async getJobScheduler(id: string): Promise<JobScheduler<Data> | undefined> {
    const schedule = await this.getSchedule(id);
    return schedule && toJobScheduler(schedule);
  }

  /** Returns schedules `start` to `end` (inclusive), latest next run first unless `asc` is set. */
  async getJobSchedulers(start = 0, end = -1, asc = false): Promise<JobScheduler<Data>[]> {
    assertArgument('Queue.getJobSchedulers', 'range', rangeSchema, { start, end });
    const all = (await this.listSchedules()).map(toJobScheduler);
    all.sort((a, b) => (asc ? 1 : -1) * ((a.next ?? 0) - (b.next ?? 0)));
    return sliceRange(all, start, end);
  }

  async getJobSchedulersCount(): Promise<number> {
    return (await this.listSchedules()).length;
  }

  removeJobScheduler(id: string): Promise<boolean> {
    return this.removeSchedule(id);
  }

  /** Resolves once the cluster has answered a request. */
  async waitUntilReady(): Promise<void> {
    await this.describe();
  }
}
guardMethods<Omit<Queue, keyof NativeQueue<unknown, unknown, string>>>(Queue.prototype, 'Queue', {
  getJobCounts: variadic,
  getJobCountByTypes: variadic,
  getWaiting: 2,
  getWaitingChildren: 2,
  getActive: 2,
  getDelayed: 2,
  getCompleted: 2,
  getFailed: 2,
  getJobState: 1,
  getJobs: 4,
  getJobLogs: 4,
  drain: 1,
  obliterate: 1,
  retryJobs: 1,
  promoteJobs: 1,
  setGlobalConcurrency: 1,
  setGlobalRateLimit: 2,
  upsertJobScheduler: 3,
  getJobScheduler: 1,
  getJobSchedulers: 3,
  removeJobScheduler: 1,
});
shareIdentity(Queue, 'Queue');
rejectMembers(Queue.prototype, 'Queue', unsupportedQueueMembers);

function toJobScheduler<Data>(schedule: ScheduleBody<Data>): JobScheduler<Data> {
  const { id, type, next_at: nextAt, payload, cron, timezone, every_ms: every } = schedule;
  return {
    key: id,
    id,
    name: type,
    ...(cron === undefined ? { every } : { pattern: cron, tz: timezone }),
    next: nextAt === null ? undefined : Date.parse(nextAt),
    template: { data: payload },
  };
}
