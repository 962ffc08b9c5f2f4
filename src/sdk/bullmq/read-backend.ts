import type { DependenciesOpts, IQueueBackend, JobJson, JobState, JobType } from 'bullmq';
import type { BullState } from '../../machines/bullmq/job-view.ts';
import { toJobKey } from '../../machines/bullmq/names.ts';
import type { ChildStatus } from '../../machines/jobs/bull-links.ts';
import { BaseBackend } from './base-backend.ts';
import { unsupported } from './errors.ts';
import { JobPager } from './job-pager.ts';
import { toCount, toJobJson } from './jobs.ts';
import { readRange, sliceRange } from './pages.ts';

/** In the order of the machine's counts. */
const states: readonly BullState[] = [
  'waiting',
  'prioritized',
  'delayed',
  'waiting-children',
  'active',
  'completed',
  'failed',
];

/** Returns undefined for `paused`, in which BullMQ 6 keeps no jobs. */
export function toState(type: string): BullState | undefined {
  const state = states.find(name => name === (type === 'wait' ? 'waiting' : type));
  if (state === undefined && type !== 'paused') throw unsupported(`the job state "${type}"`);
  return state;
}

type Dependencies = Awaited<ReturnType<IQueueBackend['getDependencies']>>;
type Child = { readonly queue: string; readonly id: string; readonly value: string | undefined };

const toValues = (children: readonly Child[]): Record<string, string> =>
  Object.fromEntries(children.map(child => [toJobKey(child), child.value ?? '']));
const toResults = (children: readonly Child[]): Record<string, unknown> =>
  Object.fromEntries(children.map(child => [toJobKey(child), JSON.parse(child.value ?? 'null')]));
const toKeys = (children: readonly Child[]): string[] => children.map(toJobKey);

const childLists = [
  { status: 'processed', cursorName: 'nextProcessedCursor', convert: toResults },
  { status: 'unprocessed', cursorName: 'nextUnprocessedCursor', convert: toKeys },
  { status: 'ignored', cursorName: 'nextIgnoredCursor', convert: toValues },
  { status: 'failed', cursorName: 'nextFailedCursor', convert: toKeys },
] as const;
const defaultChildrenPerPage = 20;

/** BullMQ's reads of jobs. All are linearizable. */
export class ReadBackend extends BaseBackend {
  readonly #pager = new JobPager({
    readOne: id => this.read('bullmq.job', { id }),
    readMany: ids => this.read('bullmq.jobs', { ids }),
  });

  async getJobData(jobId: string, queue = this.queue): Promise<JobJson | undefined> {
    const id = String(jobId);
    const { found } = await (this.isListing && queue === this.queue
      ? this.#pager.read(id)
      : this.read('bullmq.job', { id }, queue));
    return found && toJobJson(found);
  }

  async getState(jobId: string): Promise<JobState | 'unknown'> {
    if (!jobId) return 'unknown';
    return (await this.read('bullmq.state', { id: String(jobId) })).state ?? 'unknown';
  }

  async isJobInState(state: string, jobId: string): Promise<boolean> {
    return toState(state) === (await this.getState(jobId));
  }

  async isFinished(jobId: string, returnValue = false): Promise<number | [number, string]> {
    const { found } = await this.read('bullmq.job', { id: String(jobId) });
    let outcome: [number, string] = [0, ''];
    if (found === undefined) outcome = [-1, `Missing key for job ${this.toKey(jobId)}. isFinished`];
    else if (found.state === 'completed') outcome = [1, found.result ?? 'null'];
    else if (found.state === 'failed') outcome = [2, found.bull.failedReason ?? ''];
    return returnValue ? outcome : outcome[0];
  }

  async getCounts(types: JobType[], delayedTimestamp?: number): Promise<number[]> {
    const { counts } = await this.read('bullmq.queue', {});
    return await Promise.all(
      types.map(async type => {
        if (type === 'repeat') return await this.getJobSchedulersCount();
        if (type === 'delayed' && delayedTimestamp !== undefined)
          return (await this.read('bullmq.delayed', { beforeMs: toCount(delayedTimestamp) })).count;
        const state = toState(type);
        return (state && counts[states.indexOf(state)]) ?? 0;
      }),
    );
  }

  async getCountsPerPriority(priorities: number[]): Promise<number[]> {
    return [...(await this.read('bullmq.priorities', { priorities })).counts];
  }

  async getRanges(types: JobType[], start = 0, end = 1, isAscending = false): Promise<[string][]> {
    const ranges = types.map(async type => {
      const state = type === 'repeat' ? undefined : toState(type);
      if (state === undefined) return [];
      const { items } = await readRange(
        page => this.read('bullmq.range', { state, isAscending, ...page }),
        start,
        end,
      );
      // BullMQ expects these two from a Redis list, and reverses them.
      return isAscending && (state === 'waiting' || state === 'active')
        ? items.toReversed()
        : items;
    });
    return (await Promise.all(ranges)) as [string][];
  }

  async getJobLogs(
    jobId: string,
    start: number,
    end: number,
    isAscending: boolean,
  ): Promise<{ logs: string[]; count: number }> {
    const { lines } = await this.read('bullmq.logs', { id: String(jobId) });
    return {
      logs: sliceRange(isAscending ? lines : lines.toReversed(), start, end),
      count: lines.length,
    };
  }

  async getDeduplicationJobId(id: string): Promise<string | null> {
    return (await this.read('bullmq.key', { id: String(id) })).jobId ?? null;
  }

  async getJobSchedulersCount(): Promise<number> {
    return (await this.read('bullmq.schedulers', { isAscending: true, skip: 0, limit: 0 })).total;
  }

  #readChildren(id: string, status: ChildStatus, start = 0, end = -1) {
    return readRange(page => this.read('bullmq.children', { id, status, ...page }), start, end);
  }

  getDependencyCounts(id: string, types: string[]): Promise<number[]> {
    const counts = types.map(async type => {
      const query = { id, status: type as ChildStatus, skip: 0, limit: 0 };
      return (await this.read('bullmq.children', query)).total;
    });
    return Promise.all(counts);
  }

  async getDependencies(id: string, options: DependenciesOpts = {}): Promise<Dependencies> {
    const isPaged = childLists.some(({ status }) => options[status]);
    const parts = childLists.map(async ({ status, cursorName, convert }) => {
      if (!isPaged) return { [status]: convert((await this.#readChildren(id, status)).items) };
      if (!options[status]) return {};
      const { cursor = 0, count = defaultChildrenPerPage } = options[status];
      const { items, total } = await this.#readChildren(
        id,
        status,
        cursor,
        cursor + Math.max(1, count) - 1,
      );
      const next = cursor + items.length;
      return { [status]: convert(items), [cursorName]: next < total ? next : 0 };
    });
    return Object.assign({}, ...(await Promise.all(parts)));
  }

  async getProcessedChildrenValues(id: string): Promise<Record<string, string>> {
    return toValues((await this.#readChildren(id, 'processed')).items);
  }

  async getIgnoredChildrenFailures(id: string): Promise<Record<string, string>> {
    return toValues((await this.#readChildren(id, 'ignored')).items);
  }

  /** BullMQ pages through a job's processed or unprocessed children with this. */
  async paginate(
    key: string,
    options: { start: number; end: number; fetchJobs?: boolean },
  ): ReturnType<IQueueBackend['paginate']> {
    const ownKey = key.startsWith(this.toKey('')) ? key.slice(this.toKey('').length) : '';
    const [, id, list] = /^(.+):(processed|dependencies)$/s.exec(ownKey) ?? [];
    if (id === undefined) throw unsupported(`paginate() on the key "${key}"`);
    const status = list === 'processed' ? list : 'unprocessed';
    const { items, total } = await this.#readChildren(id, status, options.start, options.end);
    const jobs = options.fetchJobs
      ? await Promise.all(items.map(child => this.getJobData(child.id, child.queue)))
      : [];
    return {
      cursor: '0',
      total,
      items: items.map(child => ({
        id: toJobKey(child),
        ...(child.value !== undefined && { v: JSON.parse(child.value) }),
      })),
      jobs: jobs.flatMap(job => job ?? []),
    };
  }

  async getMetrics(
    kind: 'completed' | 'failed',
    start = 0,
    end = -1,
  ): Promise<[string[], string[], number]> {
    const { found } = await this.read('bullmq.metrics', { kind });
    if (found === undefined) return [[], [], 0];
    const { count, lastAtMs, lastCount, points } = found;
    return [
      [count, lastAtMs, lastCount].map(String),
      sliceRange(points, start, end).map(String),
      points.length,
    ];
  }

  /** BullMQ parses the format of Redis's CLIENT LIST, whose values cannot contain white space. */
  async getClientList(): Promise<string[]> {
    const { clients } = await this.read('bullmq.clients', {});
    const toValue = (text: string): string => text.replaceAll(/\s/g, '_');
    const lines = clients.map(
      ({ id, name }) => `id=${toValue(id)} addr=${toValue(id)} name=${toValue(name)}`,
    );
    return [lines.join('\n')];
  }
}
