import type { JobJson, Queue } from 'bullmq';
import type { Imported } from '../../../machines/bullmq/import-records.ts';
import { unqualify } from '../../../machines/bullmq/names.ts';
import type { QueueChange } from '../../../machines/bullmq/queue-operation.ts';
import { type Metrics, metricPointsMax } from '../../../machines/bullmq/records.ts';
import { toScheduledJobId } from '../../../machines/bullmq/scheduler-jobs.ts';
import { toCount, toNewJob } from '../jobs.ts';
import { type SourceScheduler, toChanges, toJobRecord, toScheduler } from './convert.ts';
import { type RedisConnection, toPairs } from './redis-connection.ts';

/**
 * The collections of job IDs, in the order in which they are copied. An active job runs again first.
 * BullMQ 5 moves the waiting jobs of a paused queue to `paused`.
 */
const jobLists = [
  { name: 'active', isSorted: false, state: 'waiting' },
  { name: 'paused', isSorted: false, state: 'waiting' },
  { name: 'wait', isSorted: false, state: 'waiting' },
  { name: 'prioritized', isSorted: true, state: 'waiting' },
  { name: 'delayed', isSorted: true, state: 'delayed' },
  { name: 'waiting-children', isSorted: true, state: 'waiting-children' },
  { name: 'completed', isSorted: true, state: 'completed' },
  { name: 'failed', isSorted: true, state: 'failed' },
] as const;
type JobList = (typeof jobLists)[number];
const finishedLists: readonly JobList['name'][] = ['completed', 'failed'];
type Entry = readonly [id: string, score: string];

export type JobPage = {
  readonly list: JobList['name'];
  /** In the order in which they run, or have finished. */
  readonly jobs: readonly Imported<'job'>[];
  /** The IDs of the list for which Redis has no job. */
  readonly danglingIds: readonly string[];
  /** The number of finished jobs that were left out. */
  readonly skippedCount: number;
};

export type SourceSettings = {
  readonly isPaused: boolean;
  /** Set the limits and the metadata. */
  readonly changes: readonly QueueChange[];
  readonly counters: Imported<'counters'>;
};

const itemsPerPage = 200;
/** The score of a delayed job is its time multiplied by this, plus a counter. */
const delayedScoreFactor = 0x1000;
/** Early versions of BullMQ put such entries into the lists, to wake workers. */
const isMarker = (id: string): boolean => /^0:\d+$/.test(id);

/**
 * Reads one queue. BullMQ decodes the jobs and finds the workers. Its other getters do not suffice:
 * those for jobs and schedulers delete stale entries, and none gives the time of a delayed job.
 */
export class SourceQueue {
  /** The queue's name in the cluster. */
  readonly name: string;
  readonly #redis: RedisConnection;
  readonly #queue: Queue;
  readonly #skipsFinished: boolean;

  constructor(redis: RedisConnection, qualifiedName: string, skipsFinished: boolean) {
    const end = qualifiedName.lastIndexOf(':');
    this.name = unqualify(qualifiedName);
    this.#redis = redis;
    this.#skipsFinished = skipsFinished;
    this.#queue = redis.createQueue(qualifiedName.slice(0, end), qualifiedName.slice(end + 1));
  }

  /** Returns undefined if Redis does not list its clients. */
  async countWorkers(): Promise<number | undefined> {
    const workers = await this.#queue.getWorkers().catch(() => undefined);
    // BullMQ returns a placeholder if Redis does not know the command.
    if (workers === undefined || workers.some(({ addr }) => addr === undefined)) return undefined;
    return workers.filter(({ db = '0' }) => Number(db) === this.#redis.database).length;
  }

  /** Whether a worker has renewed the lock of an active job within its `lockDuration`. */
  async hasLockedJob(): Promise<boolean> {
    for await (const entries of this.#scanList(jobLists[0])) {
      const locks = entries.map(([id]) => this.#queue.toKey(`${id}:lock`));
      if (locks.length > 0 && (await this.#redis.read('EXISTS', ...locks)) > 0) return true;
    }
    return false;
  }

  async countJobs(): Promise<number> {
    const counts = await Promise.all(jobLists.map(list => this.#count(list)));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  async *scanJobs(): AsyncIterable<JobPage> {
    for (const list of jobLists) {
      for await (const listed of this.#scanList(list)) {
        const entries = await this.#omitSkipped(list, listed);
        const skippedCount = listed.length - entries.length;
        const jobs = await Promise.all(entries.map(entry => this.#readRecord(list, entry)));
        const danglingIds = entries.flatMap(([id], index) => (jobs[index] ? [] : [id]));
        yield {
          list: list.name,
          jobs: jobs.filter(job => job !== undefined),
          danglingIds,
          skippedCount,
        };
      }
    }
  }

  /** Whether the import leaves this job out. */
  async isSkipped(id: string): Promise<boolean> {
    if (!this.#skipsFinished) return false;
    const scores = await Promise.all(
      finishedLists.map(name => this.#redis.read('ZSCORE', this.#queue.toKey(name), id)),
    );
    return scores.some(score => score !== null) && !(await this.#isInOpenFlow(id));
  }

  async #omitSkipped({ name }: JobList, entries: readonly Entry[]): Promise<readonly Entry[]> {
    if (!this.#skipsFinished || !finishedLists.includes(name)) return entries;
    const areNeeded = await Promise.all(entries.map(([id]) => this.#isInOpenFlow(id)));
    return entries.filter((_, index) => areNeeded[index]);
  }

  /** Whether the job's parent waits for its retry, or one of its children has yet to report to it. */
  async #isInOpenFlow(id: string): Promise<boolean> {
    const key = this.#queue.toKey(id);
    if ((await this.#redis.read('EXISTS', `${key}:dependencies`)) === 1) return true;
    const parent = await this.#redis.read('HGET', key, 'parentKey');
    return (
      parent !== null && (await this.#redis.read('SISMEMBER', `${parent}:dependencies`, key)) === 1
    );
  }

  async *scanSchedulers(): AsyncIterable<readonly SourceScheduler[]> {
    for await (const entries of this.#scanList({ name: 'repeat', isSorted: true })) {
      yield await Promise.all(
        entries.map(async ([id, score]) => {
          const nextAtMs = Number(score);
          const [fields, newestJob] = await Promise.all([
            this.#redis.readHash(this.#queue.toKey(`repeat:${id}`)),
            this.#readJob(toScheduledJobId(id, nextAtMs)),
          ]);
          const templateOptions = this.#redis.parseOptions(fields['opts']);
          return toScheduler(this.name, { id, nextAtMs, fields, templateOptions, newestJob });
        }),
      );
    }
  }

  /** Reads a deduplication key, with the duplicate that waits for its job to finish. */
  async readKey(id: string): Promise<Imported<'key'> | undefined> {
    const key = this.#queue.toKey(`de:${id}`);
    const [jobId, ttlMs, { name = '', data, opts, jid, pd }] = await Promise.all([
      this.#redis.read('GET', key),
      this.#redis.read('PTTL', key),
      this.#redis.readHash(this.#queue.toKey(`dn:${id}`)),
    ]);
    const isEndless = ttlMs === -1;
    if (jobId === null || (!isEndless && ttlMs <= 0)) return undefined;
    const job = { name, opts: this.#redis.parseOptions(opts), parent: pd && JSON.parse(pd) };
    // Early versions choose the ID when they add the duplicate.
    const nextId = jid ?? `${jobId}-next`;
    const next =
      data === undefined ? undefined : toNewJob(this.name, { ...job, data, timestamp: 0 }, nextId);
    return { type: 'key', id, jobId, ttlMs: isEndless ? 0 : ttlMs, next };
  }

  async readSettings(): Promise<SourceSettings> {
    const limiter = this.#queue.toKey('limiter');
    const [meta, lastId, count, remainingMs, completed, failed] = await Promise.all([
      this.#redis.readHash(this.#queue.toKey('meta')),
      this.#redis.read('GET', this.#queue.toKey('id')),
      this.#redis.read('GET', limiter),
      this.#redis.read('PTTL', limiter),
      this.#readMetrics('completed'),
      this.#readMetrics('failed'),
    ]);
    const window = remainingMs > 0 ? { remainingMs, count: toCount(count) } : undefined;
    return {
      isPaused: meta['paused'] !== undefined,
      changes: toChanges(meta),
      counters: { type: 'counters', lastId: toCount(lastId), window, completed, failed },
    };
  }

  async #readMetrics(kind: 'completed' | 'failed'): Promise<Metrics | undefined> {
    const key = this.#queue.toKey(`metrics:${kind}`);
    const { count, prevTS, prevCount } = await this.#redis.readHash(key);
    if (count === undefined) return undefined;
    // This reads one point more than the limit, so that the check finds a longer list.
    const points = await this.#redis.read('LRANGE', `${key}:data`, 0, metricPointsMax);
    return {
      count: toCount(count),
      lastAtMs: toCount(prevTS),
      lastCount: toCount(prevCount),
      points: points.map(point => toCount(point)),
    };
  }

  #count({ name, isSorted }: { readonly name: string; readonly isSorted: boolean }) {
    return this.#redis.read(isSorted ? 'ZCARD' : 'LLEN', this.#queue.toKey(name));
  }

  /** Stops at the initial length, so that a producer cannot prolong the scan. */
  async *#scanList(list: {
    readonly name: string;
    readonly isSorted: boolean;
  }): AsyncIterable<readonly Entry[]> {
    const key = this.#queue.toKey(list.name);
    const length = await this.#count(list);
    for (let first = 0; first < length; first += itemsPerPage) {
      const last = first + itemsPerPage - 1;
      if (list.isSorted) {
        yield toPairs(await this.#redis.read('ZRANGE', key, first, last, 'WITHSCORES'));
      } else {
        // Workers take jobs from the end of a list.
        const ids = await this.#redis.read('LRANGE', key, -last - 1, -first - 1);
        yield ids.reverse().flatMap((id): Entry[] => (isMarker(id) ? [] : [[id, '0']]));
      }
    }
  }

  #readJob(id: string): Promise<JobJson | undefined> {
    const subject = `job ${JSON.stringify(id)} of queue ${JSON.stringify(this.name)} from`;
    return this.#redis.guard(this.#queue.getBackend().getJobData(id), subject);
  }

  async #readRecord({ state }: JobList, [id, score]: Entry): Promise<Imported<'job'> | undefined> {
    const [job, logs] = await Promise.all([
      this.#readJob(id),
      this.#redis.read('LRANGE', this.#queue.toKey(`${id}:logs`), 0, -1),
    ]);
    const dueAtMs = state === 'delayed' ? Math.floor(Number(score) / delayedScoreFactor) : 0;
    if (job === undefined) return undefined;
    // BullMQ parses the progress, which rounds large numbers.
    const text =
      job.progress === 0 ? null : await this.#redis.read('HGET', this.#queue.toKey(id), 'progress');
    return toJobRecord(this.name, job, { id, state, dueAtMs, logs, progress: text ?? undefined });
  }
}
