import { randomUUID } from 'node:crypto';
import type {
  IQueueBackend,
  JobJson,
  JobProgress,
  JobsOptions,
  MinimalJob,
  RetryOptions,
} from 'bullmq';
import type { BullOperation } from '../../api/bullmq/requests.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { mebibyte } from '../../common/types.ts';
import { flowJobsMax, flowPartsMax, toJobKey, toQueueName } from '../../machines/bullmq/names.ts';
import type { NewBullJob } from '../../machines/bullmq/records.ts';
import { isInvalidCall, isRefusal, requireSuccess, rethrowAsFinal } from './errors.ts';
import { toCount, toNewJob, toTiming } from './jobs.ts';
import { readRange } from './pages.ts';
import { QueueBackend } from './queue-backend.ts';
import { shorten } from './shorten.ts';

type Input<Op> = Extract<BullOperation, { readonly op: Op }>;
type Entries<Method extends 'addJobs' | 'addFlow'> = Parameters<IQueueBackend[Method]>[0];

/** A larger `addBulk` is split. Escaping can double the length, and a request may have 8 MiB. */
const bulkMaxJobs = 10_000;
const bulkMaxLength = 3 * mebibyte;
const logLineMaxBytes = 4096;

function* splitBulk(jobs: readonly NewBullJob[]): Generator<readonly NewBullJob[]> {
  let chunk: NewBullJob[] = [];
  let length = 0;
  for (const job of jobs) {
    const jobLength = Buffer.byteLength(job.data) + job.options.length + 200;
    if (chunk.length === bulkMaxJobs || (chunk.length > 0 && length + jobLength > bulkMaxLength)) {
      yield chunk;
      [chunk, length] = [[], 0];
    }
    chunk.push(job);
    length += jobLength;
  }
  if (chunk.length > 0) yield chunk;
}

const requireAdded = (code: number, job: NewBullJob | undefined): void =>
  requireSuccess({
    code,
    command: 'addJob',
    ...(job?.parent && { parentKey: toJobKey(job.parent) }),
  });

/** BullMQ's operations on jobs and schedulers that need no lock. */
export class JobBackend extends QueueBackend {
  async #add(jobs: readonly NewBullJob[], isFlow = false) {
    const { jobs: outcomes } = await this.write({
      op: 'bullmq.add',
      atMs: Date.now(),
      jobs,
      isFlow,
    });
    return outcomes.map(({ code, id }, index) => ({ code, id: id ?? jobs[index]?.id ?? '' }));
  }

  async addJob(job: JobJson, jobId: string): Promise<string> {
    const [id = ''] = await this.addJobs([{ job, jobId }]);
    return id;
  }

  async addJobs(
    entries: Entries<'addJobs'>,
    onAdded?: (index: number, id: string) => void,
  ): Promise<string[]> {
    const jobs = entries.map(({ job, jobId }) => toNewJob(this.queue, job, jobId));
    const outcomes: { readonly code: number; readonly id: string }[] = [];
    for (const chunk of splitBulk(jobs)) {
      for (const outcome of await this.#add(chunk)) {
        if (outcome.code === 0) onAdded?.(outcomes.length, outcome.id);
        outcomes.push(outcome);
      }
    }
    for (const [index, { code }] of outcomes.entries())
      if (code !== 0) requireAdded(code, jobs[index]);
    return outcomes.map(({ id }) => id);
  }

  async addFlow(entries: Entries<'addFlow'>): Promise<[Error | null, string | number][]> {
    const jobs = entries.map(({ prefix, queueName, jobData, jobId, parentKeyOpts }) => ({
      ...toNewJob(toQueueName(prefix, queueName), jobData, jobId),
      hasChildren: Boolean(parentKeyOpts.addToWaitingChildren),
    }));
    const parts = [...splitBulk(jobs)];
    const outcomes = await (parts.length > 1
      ? this.#addInParts(jobs, parts)
      : this.#add(jobs, true));
    return outcomes.map(({ code, id }) => [null, code === 0 ? id : code]);
  }

  /** Uploads a large flow in parts, and then adds it in one step. */
  async #addInParts(jobs: readonly NewBullJob[], parts: readonly (readonly NewBullJob[])[]) {
    if (jobs.length > flowJobsMax || parts.length > flowPartsMax) {
      const limits = `${flowJobsMax} jobs and ${(flowPartsMax * bulkMaxLength) / mebibyte} MiB`;
      throw new ClusterError(
        'tooMuch',
        `the flow of ${jobs.length} jobs exceeds the limit of ${limits}; split it`,
      );
    }
    const flow = { queue: jobs[0]?.queue ?? '', id: randomUUID() };
    const finish = (partCount: number) =>
      this.write({ op: 'bullmq.addStaged', ...flow, atMs: Date.now(), partCount });
    let storedCount = 0;
    try {
      for (const part of parts) {
        await this.write({ op: 'bullmq.stage', ...flow, index: storedCount, jobs: part });
        storedCount += 1;
      }
      const outcomes = jobs.map(({ id = '' }) => ({ code: 0, id }));
      for (const { index, code, id } of (await finish(parts.length)).jobs)
        outcomes[index] = { code, id: id ?? jobs[index]?.id ?? '' };
      return outcomes;
    } catch (error) {
      // Below feature level 14, a flow must fit into one request.
      if (storedCount === 0 && isInvalidCall(error)) return await this.#add(jobs, true);
      // Otherwise the parts expire.
      if (isRefusal(error)) await finish(0).catch(() => undefined);
      throw error;
    }
  }

  async #update(
    jobId: string,
    change: Input<'bullmq.update'>['change'],
    command: string,
  ): Promise<number> {
    const { code, lineCount } = await this.write({
      op: 'bullmq.update',
      queue: this.queue,
      id: String(jobId),
      change,
    }).catch(rethrowAsFinal);
    if (change.type !== 'trimLog') requireSuccess({ code, jobId, command });
    return lineCount;
  }

  async updateData<Data>({ id = '' }: Pick<MinimalJob, 'id'>, data: Data): Promise<void> {
    await this.#update(id, { type: 'data', data: JSON.stringify(data) ?? '{}' }, 'updateData');
  }

  async updateProgress(jobId: string, progress: JobProgress): Promise<void> {
    await this.#update(
      jobId,
      { type: 'progress', progress: JSON.stringify(progress) ?? 'null' },
      'updateProgress',
    );
  }

  addLog(jobId: string, row: string, keepLogs?: number): Promise<number> {
    const line = shorten(String(row), logLineMaxBytes);
    return this.#update(jobId, { type: 'log', line, keptCount: toCount(keepLogs) }, 'addLog');
  }

  async clearLogs(jobId: string, keepLogs?: number): Promise<void> {
    await this.#update(jobId, { type: 'trimLog', keptCount: toCount(keepLogs) }, 'clearLogs');
  }

  async #steer(
    jobId: string,
    action: Input<'bullmq.steer'>['action'],
    context: { readonly command: string; readonly state?: string; readonly parentKey?: string },
  ): Promise<number> {
    const { code } = await this.write({
      op: 'bullmq.steer',
      queue: this.queue,
      id: String(jobId),
      atMs: Date.now(),
      action,
    });
    requireSuccess({ code, jobId, ...context });
    return code;
  }

  async promote(jobId: string): Promise<void> {
    await this.#steer(jobId, { type: 'promote' }, { command: 'promote', state: 'delayed' });
  }

  async changeDelay(jobId: string, delay: number): Promise<void> {
    await this.#steer(
      jobId,
      { type: 'delay', delayMs: toCount(delay) },
      { command: 'changeDelay', state: 'delayed' },
    );
  }

  async changePriority(jobId: string, priority = 0, isLifo = false): Promise<void> {
    await this.#steer(
      jobId,
      { type: 'prioritize', priority, isLifo },
      { command: 'changePriority' },
    );
  }

  async retryFinishedJob(
    { id = '', opts }: Pick<MinimalJob, 'id' | 'opts'>,
    state: 'failed' | 'completed',
    options: RetryOptions = {},
  ): Promise<void> {
    const action = {
      type: 'retry',
      state,
      isLifo: Boolean(opts.lifo),
      resetsAttempts: Boolean(options.resetAttemptsMade),
      resetsStarts: Boolean(options.resetAttemptsStarted),
    } as const;
    await this.#steer(id, action, { command: 'reprocessJob', state });
  }

  async removeChildDependency(jobId: string, parentKey: string): Promise<boolean> {
    return (
      (await this.#steer(
        jobId,
        { type: 'detach' },
        { command: 'removeChildDependency', parentKey },
      )) === 0
    );
  }

  async #remove(jobId: string, scope: Input<'bullmq.remove'>['scope']): Promise<number> {
    const { code } = await this.write({
      op: 'bullmq.remove',
      queue: this.queue,
      id: String(jobId),
      atMs: Date.now(),
      scope,
    });
    requireSuccess({ code, jobId, command: 'removeJob' });
    if (code > 1)
      throw new Error(
        `cannot remove over 50,000 jobs of a flow at once; remove the children of job ${jobId} first`,
      );
    return Number(code === 0);
  }

  remove(jobId: string, removeChildren: boolean): Promise<number> {
    return this.#remove(jobId, removeChildren ? 'flow' : 'job');
  }

  async removeUnprocessedChildren(jobId: string): Promise<void> {
    await this.#remove(jobId, 'unprocessed');
  }

  #toScheduledJob(id: string, name: string, data: string, opts: JobsOptions): NewBullJob {
    const { count = 1 } = (opts as { repeat?: { count?: number } }).repeat ?? {};
    return {
      ...toNewJob(this.queue, { name, data, opts, timestamp: 0 }, undefined),
      delayMs: 0,
      scheduler: { id, count },
    };
  }

  async addJobScheduler(
    ...[id, nextMillis, data, templateOptions, repeat, jobOptions]: Parameters<
      IQueueBackend['addJobScheduler']
    >
  ): Promise<[string, number]> {
    const {
      code,
      jobId = '',
      delayMs,
    } = await this.write({
      op: 'bullmq.schedule',
      queue: this.queue,
      id,
      atMs: Date.now(),
      timing: toTiming(repeat),
      nextAtMs: toCount(nextMillis),
      templateOptions: JSON.stringify(templateOptions),
      job: this.#toScheduledJob(id, repeat.name, data, jobOptions),
    });
    requireSuccess({ code, command: 'addJobScheduler' });
    return [jobId, delayMs];
  }

  async updateJobSchedulerNextMillis(
    ...[id, nextMillis, , jobOptions, startedId]: Parameters<
      IQueueBackend['updateJobSchedulerNextMillis']
    >
  ): Promise<string | null> {
    if (!startedId) return null;
    // The machine keeps the scheduler's name and data.
    const job = this.#toScheduledJob(id, '', '{}', jobOptions);
    const request = {
      queue: this.queue,
      id,
      atMs: Date.now(),
      startedId,
      nextAtMs: toCount(nextMillis),
      job,
    };
    return (await this.write({ op: 'bullmq.advance', ...request })).jobId ?? null;
  }

  /** As in Redis, 0 means that the scheduler was removed. */
  async removeJobScheduler(id: string): Promise<number> {
    return Number(!(await this.write({ op: 'bullmq.unschedule', queue: this.queue, id })).wasThere);
  }

  async #readScheduler(id: string) {
    const { found } = await this.read('bullmq.scheduler', { id });
    if (found === undefined) return undefined;
    const { timing, job, templateOptions, iteration, nextAtMs } = found;
    const fields = Object.entries({
      name: job.name,
      ic: iteration,
      every: timing.everyMs,
      offset: timing.offsetMs,
      pattern: timing.pattern,
      tz: timing.timezone,
      startDate: timing.startsAtMs,
      endDate: timing.endsAtMs,
      limit: timing.limit,
      data: job.data === '{}' ? undefined : job.data,
      opts: templateOptions === '{}' ? undefined : templateOptions,
    });
    return {
      nextAtMs,
      fields: fields.flatMap(([name, value]) =>
        value === undefined ? [] : [[name, String(value)] as const],
      ),
    };
  }

  async getJobScheduler(id: string): Promise<[string[] | null, string | null]> {
    const scheduler = await this.#readScheduler(id);
    return scheduler === undefined
      ? [null, null]
      : [scheduler.fields.flat(), String(scheduler.nextAtMs)];
  }

  async getJobSchedulerData(id: string): Promise<Record<string, string>> {
    return Object.fromEntries((await this.#readScheduler(id))?.fields ?? []);
  }

  async isJobScheduler(id: string): Promise<boolean> {
    return (await this.#readScheduler(id)) !== undefined;
  }

  async getJobSchedulersRange(start: number, end: number, isAscending: boolean): Promise<string[]> {
    const { items } = await readRange(
      page => this.read('bullmq.schedulers', { isAscending, ...page }),
      start,
      end,
    );
    return items.flatMap(({ id, nextAtMs }) => [id, String(nextAtMs)]);
  }
}
