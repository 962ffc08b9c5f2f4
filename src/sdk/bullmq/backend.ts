// biome-ignore-all lint/style/noExcessiveLinesPerFile: one class implements BullMQ's interface

import { EventEmitter } from 'node:events';
import { hostname } from 'node:os';
import type {
  DependenciesOpts,
  FinishedStatus,
  IQueueBackend,
  JobJson,
  JobProgress,
  JobState,
  JobsOptions,
  JobType,
  KeepJobs,
  KeysMap,
  MinimalJob,
  MoveToDelayedOpts,
  MoveToWaitingChildrenOpts,
  QueueBaseOptions,
  RetryJobOpts,
  RetryOptions,
  StreamReadRaw,
  WorkerOptions,
} from 'bullmq';
import { pollMaxMs } from '../../api/bullmq/requests.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import { timerMaxMs } from '../../common/types.ts';
import type { Fetched, FetchRequest } from '../../machines/bullmq/fetch.ts';
import type { BullState } from '../../machines/bullmq/job-view.ts';
import {
  defaultPrefix,
  settingsEvent,
  toJobKey,
  toQueueName,
  unqualify,
} from '../../machines/bullmq/names.ts';
import type { NewBullJob } from '../../machines/bullmq/records.ts';
import type { ChildStatus } from '../../machines/jobs/bull/bull-links.ts';
import { jobsPerClaimMax } from '../../machines/jobs/limits.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import { isOutOfRoom } from '../session/patience.ts';
import { type AddedListener, addFlow, addJobs, type Entries } from './add-jobs.ts';
import { BackendCalls } from './backend-calls.ts';
import { QueueKeys } from './bullmq-package.ts';
import type { Channel } from './channel.ts';
import { combinePages } from './combine-pages.ts';
import { requireSuccess, rethrowAsFinal, unsupported } from './errors.ts';
import { JobFetcher, type WakeUp } from './job-fetcher.ts';
import { JobPager } from './job-pager.ts';
import {
  type Input,
  toCount,
  toFailure,
  toJobJson,
  toNewJob,
  toRetention,
  toTiming,
  yearMs,
} from './jobs.ts';
import { type Lock, LockKeeper } from './lock-keeper.ts';
import { readRange, sliceRange } from './pages.ts';
import { shorten } from './shorten.ts';
import { jobsPerActionMax, Sweeper } from './sweeper.ts';

/** A worker's backend also receives the worker's options. */
type BackendOptions = QueueBaseOptions & Partial<WorkerOptions>;
type Role = 'worker' | 'listener' | 'other';
type Move = Omit<Input<'bullmq.move'>, 'op' | 'queue'>;
type MoveOptions = {
  readonly command: string;
  readonly token: string | undefined;
  readonly failure?: Move['failure'];
  readonly fetchNext?: boolean | undefined;
  readonly atMs?: number;
};
type Removal = boolean | number | KeepJobs | undefined;
type Finished = Awaited<ReturnType<IQueueBackend['moveToCompleted']>>;
type Dependencies = Awaited<ReturnType<IQueueBackend['getDependencies']>>;
type ListPage<Name extends 'bullmq.range' | 'bullmq.children'> = Omit<QueryFields<Name>, 'queue'>;
type Child = { readonly queue: string; readonly id: string; readonly value: string | undefined };

/** A crashed client stays in `getWorkers()` for this long. */
const clientTtlMs = 60_000;
/** The cluster itself recovers a stalled job only if no BullMQ worker has done so for this long. */
const graceMinMs = 60_000;
const logLineMaxBytes = 4096;
const defaultChildrenPerPage = 20;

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
function toState(type: string): BullState | undefined {
  const state = states.find(name => name === (type === 'wait' ? 'waiting' : type));
  if (state === undefined && type !== 'paused') throw unsupported(`the job state "${type}"`);
  return state;
}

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

/** By the code of the machine's refusal. Applications match BullMQ's texts for the first two. */
const obliterateRefusals = [
  undefined,
  'Cannot obliterate non-paused queue',
  'Cannot obliterate queue with active jobs',
  'Cannot obliterate queue with jobs that unfinished or failed Gossip-Raft jobs depend on',
];

/** The metadata fields that are settings of the queue, which our own API shares. */
const settingFields: ReadonlySet<string> = new Set(['paused', 'concurrency', 'max', 'duration']);

const toEventId = (atMs: number, cursor: number): string => `${atMs}-${cursor}`;

/**
 * Implements each method of BullMQ's backend interface with operations and queries of the machine
 * `bullmq`. All reads are linearizable.
 */
export class Backend extends EventEmitter implements IQueueBackend {
  readonly qualifiedName: string;
  readonly keys: KeysMap;
  readonly minimumBlockTimeout = 0.001;
  readonly maximumBlockTimeout = pollMaxMs / 1000;
  closing: Promise<void> | undefined;
  readonly #options: BackendOptions;
  readonly #role: Role;
  readonly #prefix: string;
  readonly #name: string;
  /** The queue's name in our own API. */
  readonly #queue: string;
  readonly #clientId =
    `${hostname().slice(0, 64)}:${process.pid}:${system.randomUUID().slice(0, 8)}`;
  readonly #lockMs: number;
  readonly #calls: BackendCalls;
  readonly #fetcher: JobFetcher;
  readonly #sweeper: Sweeper;
  readonly #locks: LockKeeper;
  readonly #pager = new JobPager({
    readOne: id => this.#calls.read('bullmq.job', { id }),
    readMany: ids => this.#calls.read('bullmq.jobs', { ids }),
  });
  #ready: Promise<void> | undefined;
  #listing: { readonly name: string; readonly timer: Timer } | undefined;
  /** The cursor at which a listener starts, unless it names an event. */
  #start: Promise<number> | undefined;
  #listed: Promise<void> | undefined;
  /** The last event ID that `readEvents` received or returned, and the cursor it has reached since. */
  #position: { readonly id: string; readonly cursor: number } | undefined;

  constructor(channel: Channel, name: string, options: BackendOptions, role: Role) {
    super();
    this.#role = role;
    this.#options = options;
    this.#prefix = options.prefix ?? defaultPrefix;
    this.#name = name;
    this.#queue = toQueueName(this.#prefix, name);
    this.qualifiedName = `${this.#prefix}:${name}`;
    this.keys = new QueueKeys(this.#prefix).getKeys(name);
    this.#calls = new BackendCalls(channel, this.#queue, role === 'worker', error => {
      const isRunning = this.#listing !== undefined && this.closing === undefined;
      if (isRunning && this.listenerCount('error') > 0) this.emit('error', error);
    });
    this.#fetcher = new JobFetcher(this.#calls);
    this.#sweeper = new Sweeper(this.#calls);
    this.#lockMs = Math.max(1, toCount(options.lockDuration ?? 30_000, yearMs));
    // BullMQ's last renewal can be half a lock old, and the first one here takes up to two periods.
    const periodMs = Math.min(timerMaxMs, Math.max(10, this.#lockMs / 8));
    this.#locks = new LockKeeper(periodMs, locks => this.#extend(locks, this.#lockMs));
  }

  /* Identity and lifecycle */

  forQueue(name: string, prefix = this.#prefix): Backend {
    return new Backend(this.#calls.channel, name, { ...this.#options, prefix }, 'other');
  }

  toKey(type: string): string {
    return `${this.qualifiedName}:${type}`;
  }

  /** A queue name has no colon, but a prefix may, and so does the ID of a scheduler's job. */
  parseNodeKey(key: string): { prefix: string; queueName: string; id: string } {
    const [, prefix = '', queueName = '', id = key] =
      /^(.*?):([^:]*):(repeat:.*:\d+)$/s.exec(key) ?? /^(.*):([^:]*):([^:]*)$/s.exec(key) ?? [];
    return { prefix, queueName, id };
  }

  clientName(suffix = ''): string {
    return `${this.#prefix}:${Buffer.from(this.#name).toString('base64')}${suffix}`;
  }

  /** Resolves once the cluster has answered. BullMQ calls this before many operations. */
  waitUntilReady(): Promise<void> {
    this.#ready ??= this.#connect().then(
      () => void this.emit('ready'),
      error => {
        this.#ready = undefined;
        throw error;
      },
    );
    return this.#ready;
  }

  /** A flow producer has no queue, and a producer may lack the right to read its own. */
  async #connect(): Promise<void> {
    const { name } = this.#options;
    if (this.#role === 'worker') await this.#listClient(this.clientName(name ? `:w:${name}` : ''));
    if (this.#role !== 'listener') return;
    await (this.#start ?? this.#readCursor());
    // Our own API's changes emit events only in a queue that BullMQ is known to use.
    await this.#listed;
  }

  async #readCursor(): Promise<number> {
    return (await this.#calls.read('bullmq.queue', {})).cursor;
  }

  /** A listener calls this as it starts. Being listed needs a right that listening does not. */
  async setName(name: string): Promise<void> {
    this.#start = this.#readCursor();
    // After a failure, `readEvents` tries again.
    const reading = this.#start.catch(() => {
      this.#start = undefined;
    });
    this.#listed = this.#listClient(name).catch(() => undefined);
    await Promise.all([reading, this.#listed]);
  }

  /** Lists this client in `getWorkers()` or `getQueueEvents()` until it closes. */
  async #listClient(name: string): Promise<void> {
    if (this.closing !== undefined) return;
    const report = (): Promise<unknown> =>
      this.#calls.configure({ type: 'client', id: this.#clientId, name, ttlMs: clientTtlMs });
    system.clearTimeout(this.#listing?.timer);
    // The next report makes up for one that fails.
    const timer = system
      .setInterval(() => report().catch(() => undefined), clientTtlMs / 3)
      .unref();
    this.#listing = { name, timer };
    await report().catch((error: unknown) => {
      // Full storage must not keep a worker from starting.
      if (!isOutOfRoom(error)) throw error;
    });
  }

  close(force = false): Promise<void> {
    this.closing ??= this.#close(force);
    return this.closing;
  }

  async #close(force: boolean): Promise<void> {
    await this.disconnect();
    // Without a cluster, closing must not take a call's whole time limit.
    await this.#calls.close(force ? 1000 : 5000);
    this.emit('close');
  }

  /** Ends this backend's waits. The connections belong to the factory, as a shared one does in Redis. */
  async disconnect(): Promise<void> {
    this.#calls.interruptWaits();
    if (this.#listing === undefined) return;
    const { name, timer } = this.#listing;
    this.#listing = undefined;
    system.clearTimeout(timer);
    const change = { type: 'client', id: this.#clientId, name, ttlMs: undefined } as const;
    // After a failure, the entry expires.
    this.#calls.configure(change).catch(() => undefined);
  }

  async disconnectBlocking(): Promise<void> {
    this.#calls.interruptWaits();
  }

  /** Each wait is a request of its own. */
  async reconnectBlocking(): Promise<void> {}

  /* Reading jobs */

  async getJobData(jobId: string, queue = this.#queue): Promise<JobJson | undefined> {
    const id = String(jobId);
    const { found } = await (this.#calls.isListing && queue === this.#queue
      ? this.#pager.read(id)
      : this.#calls.read('bullmq.job', { id }, queue));
    return found && toJobJson(found);
  }

  async getState(jobId: string): Promise<JobState | 'unknown'> {
    if (!jobId) return 'unknown';
    return (await this.#calls.read('bullmq.state', { id: String(jobId) })).state ?? 'unknown';
  }

  async isJobInState(state: string, jobId: string): Promise<boolean> {
    return toState(state) === (await this.getState(jobId));
  }

  async isFinished(jobId: string, returnValue = false): Promise<number | [number, string]> {
    const { found } = await this.#calls.read('bullmq.job', { id: String(jobId) });
    let outcome: [number, string] = [0, ''];
    if (found === undefined) outcome = [-1, `Missing key for job ${this.toKey(jobId)}. isFinished`];
    else if (found.state === 'completed') outcome = [1, found.result ?? 'null'];
    else if (found.state === 'failed') outcome = [2, found.bull.failedReason ?? ''];
    return returnValue ? outcome : outcome[0];
  }

  async getCounts(types: JobType[], delayedTimestamp?: number): Promise<number[]> {
    const { counts } = await this.#calls.read('bullmq.queue', {});
    const reads = types.map(async type => {
      if (type === 'repeat') return await this.getJobSchedulersCount();
      if (type === 'delayed' && delayedTimestamp !== undefined) {
        const beforeMs = toCount(delayedTimestamp);
        return (await this.#calls.read('bullmq.delayed', { beforeMs })).count;
      }
      const state = toState(type);
      return (state && counts[states.indexOf(state)]) ?? 0;
    });
    return await Promise.all(reads);
  }

  async getCountsPerPriority(priorities: number[]): Promise<number[]> {
    return [...(await this.#calls.read('bullmq.priorities', { priorities })).counts];
  }

  async getRanges(types: JobType[], start = 0, end = 1, isAscending = false): Promise<[string][]> {
    const readPage = combinePages(
      (page: ListPage<'bullmq.range'>) => this.#calls.read('bullmq.range', page),
      pages => this.#calls.read('bullmq.ranges', { pages }),
    );
    const ranges = types.map(async type => {
      const state = type === 'repeat' ? undefined : toState(type);
      if (state === undefined) return [];
      const { items } = await readRange(
        page => readPage({ state, isAscending, ...page }),
        start,
        end,
      );
      // BullMQ expects these two from a Redis list, and reverses them.
      const isList = state === 'waiting' || state === 'active';
      return isAscending && isList ? items.toReversed() : items;
    });
    return (await Promise.all(ranges)) as [string][];
  }

  async getJobLogs(
    jobId: string,
    start: number,
    end: number,
    isAscending: boolean,
  ): Promise<{ logs: string[]; count: number }> {
    const { lines } = await this.#calls.read('bullmq.logs', { id: String(jobId) });
    return {
      logs: sliceRange(isAscending ? lines : lines.toReversed(), start, end),
      count: lines.length,
    };
  }

  async getDeduplicationJobId(id: string): Promise<string | null> {
    return (await this.#calls.read('bullmq.key', { id: String(id) })).jobId ?? null;
  }

  /** Returns a function that reads a range of children. Its concurrent calls see the same instant. */
  #createChildReader(id: string) {
    const readPage = combinePages(
      (page: ListPage<'bullmq.children'>) => this.#calls.read('bullmq.children', page),
      pages => this.#calls.read('bullmq.childPages', { pages }),
    );
    return (status: ChildStatus, start = 0, end = -1) =>
      readRange(page => readPage({ id, status, ...page }), start, end);
  }

  #readChildren(id: string, status: ChildStatus, start = 0, end = -1) {
    return this.#createChildReader(id)(status, start, end);
  }

  getDependencyCounts(id: string, types: string[]): Promise<number[]> {
    const read = this.#createChildReader(id);
    // This range is empty.
    return Promise.all(types.map(async type => (await read(type as ChildStatus, 1, 0)).total));
  }

  async getDependencies(id: string, options: DependenciesOpts = {}): Promise<Dependencies> {
    const isPaged = childLists.some(({ status }) => options[status]);
    const read = this.#createChildReader(id);
    const parts = childLists.map(async ({ status, cursorName, convert }) => {
      if (!isPaged) return { [status]: convert((await read(status)).items) };
      if (!options[status]) return {};
      const { cursor = 0, count = defaultChildrenPerPage } = options[status];
      const end = cursor + Math.max(1, count) - 1;
      const { items, total } = await read(status, cursor, end);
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
    const { found } = await this.#calls.read('bullmq.metrics', { kind });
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
    const { clients } = await this.#calls.read('bullmq.clients', {});
    const toValue = (text: string): string => text.replaceAll(/\s/g, '_');
    const lines = clients.map(
      ({ id, name }) => `id=${toValue(id)} addr=${toValue(id)} name=${toValue(name)}`,
    );
    return [lines.join('\n')];
  }

  /* The queue as a whole */

  async pause(isPaused: boolean): Promise<void> {
    await this.#calls.configure({ type: 'pause', isPaused });
  }

  async isMaxed(): Promise<boolean> {
    const [[active = 0], { concurrency = Number.POSITIVE_INFINITY }] = await Promise.all([
      this.getCounts(['active']),
      this.#calls.read('bullmq.queue', {}),
    ]);
    return active >= concurrency;
  }

  async getQueueMeta(): Promise<Record<string, string>> {
    const { meta, isPaused, concurrency, rate } = await this.#calls.read('bullmq.queue', {});
    return {
      ...Object.fromEntries(meta.map(({ name, value }) => [name, value])),
      ...(isPaused && { paused: '1' }),
      ...(concurrency !== undefined && { concurrency: String(concurrency) }),
      ...(rate !== undefined && { max: String(rate.count), duration: String(rate.perMs) }),
    };
  }

  async getQueueMetaFields(names: string[]): Promise<(string | null)[]> {
    const meta = new Map(Object.entries(await this.getQueueMeta()));
    return names.map(name => meta.get(name) ?? null);
  }

  async getQueueMetaField(name: string): Promise<string | null> {
    return (await this.getQueueMetaFields([name]))[0] ?? null;
  }

  async hasQueueMetaField(name: string): Promise<boolean> {
    return (await this.getQueueMetaField(name)) !== null;
  }

  async setQueueMeta(values: Record<string, string | number>): Promise<number> {
    const { paused, concurrency, max, duration } = values;
    if ((max === undefined) !== (duration === undefined))
      throw unsupported('setting only one of "max" and "duration"');
    const set = Object.entries(values).flatMap(([name, value]) =>
      settingFields.has(name) ? [] : { name, value: String(value) },
    );
    return await sum([
      paused !== undefined && this.#calls.configure({ type: 'pause', isPaused: true }),
      concurrency !== undefined &&
        this.#calls.configure({ type: 'concurrency', concurrency: Number(concurrency) }),
      max !== undefined &&
        this.#calls.configure({
          type: 'rate',
          rate: { count: Number(max), perMs: Math.floor(Number(duration)) },
        }),
      set.length > 0 && this.#calls.configure({ type: 'meta', set, unset: [] }),
    ]);
  }

  async removeQueueMetaFields(names: string[]): Promise<number> {
    const unset = names.filter(name => !settingFields.has(name));
    return await sum([
      names.includes('paused') && this.#calls.configure({ type: 'pause', isPaused: false }),
      names.includes('concurrency') &&
        this.#calls.configure({ type: 'concurrency', concurrency: undefined }),
      (names.includes('max') || names.includes('duration')) &&
        this.#calls.configure({ type: 'rate', rate: undefined }),
      unset.length > 0 && this.#calls.configure({ type: 'meta', set: [], unset }),
    ]);
  }

  /** Without any limit, returns the rest of the window, or -2 if none is open. */
  async getRateLimitTtl(maxJobs?: number): Promise<number> {
    const { window, rate } = await this.#calls.read('bullmq.queue', {});
    const max = maxJobs || rate?.count;
    if (max === undefined) return window?.remainingMs ?? -2;
    return window !== undefined && window.count >= max ? window.remainingMs : 0;
  }

  async setRateLimit(expireTimeMs: number): Promise<void> {
    await this.#calls.configure({ type: 'closeWindow', durationMs: toCount(expireTimeMs, yearMs) });
  }

  removeRateLimitKey(): Promise<number> {
    return this.#calls.configure({ type: 'resetWindow' });
  }

  removeDeduplicationKey(id: string, jobId: string): Promise<number> {
    return this.#calls.configure({ type: 'releaseKey', id: String(id), jobId });
  }

  deleteDeduplicationKey(id: string): Promise<number> {
    return this.#calls.configure({ type: 'releaseKey', id: String(id), jobId: undefined });
  }

  /** That key exists only in data of old BullMQ versions. */
  async removeDeprecatedPriorityKey(): Promise<number> {
    return 0;
  }

  /** A job and its state are one record, so there are no orphans. */
  async removeOrphanedJobs(): Promise<number> {
    return 0;
  }

  /** Returns 1 if BullMQ should call again. */
  async retryFinishedJobs(
    state: FinishedStatus = 'failed',
    count = jobsPerActionMax,
    timestamp = system.wallNow(),
  ): Promise<number> {
    const max = Math.max(1, toCount(count));
    const action = { type: 'retry', state, untilMs: toCount(timestamp) } as const;
    return Number((await this.#sweeper.sweep(action, max)).count === max);
  }

  async promoteJobs(count?: number): Promise<number> {
    return Number((await this.#sweeper.steerMany({ type: 'promote' }, count)).hasMore);
  }

  async drain(includesDelayed: boolean): Promise<void> {
    // Producers can add jobs between the pages, so the number of pages is fixed first.
    const counts = await this.getCounts(['waiting', 'prioritized', 'delayed']);
    let pages = counts.reduce((total, count) => total + count, 1) / jobsPerActionMax;
    for (let hasMore = true; hasMore && pages > 0; pages -= 1)
      ({ hasMore } = await this.#sweeper.steerMany({ type: 'drain', includesDelayed }));
  }

  async cleanJobsByState(type: string, timestamp: number, limit = 0): Promise<string[]> {
    const state = toState(type);
    const max = limit ? toCount(limit) : Number.POSITIVE_INFINITY;
    const action = state && ({ type: 'clean', state, untilMs: toCount(timestamp) } as const);
    const { ids } = action === undefined ? { ids: [] } : await this.#sweeper.sweep(action, max);
    await this.#sweeper.steerMany({ type: 'cleaned', count: ids.length });
    return ids;
  }

  async obliterate({ force, count }: { force: boolean; count: number }): Promise<number> {
    const action = { type: 'obliterate', isForced: Boolean(force) } as const;
    const { code, hasMore } = await this.#sweeper.steerMany(action, count);
    if (code !== 0) throw new Error(obliterateRefusals[code]);
    return Number(hasMore);
  }

  /* Adding and changing jobs, without a lock */

  async addJob(job: JobJson, jobId: string): Promise<string> {
    const [id = ''] = await this.addJobs([{ job, jobId }]);
    return id;
  }

  addJobs(entries: Entries<'addJobs'>, onAdded?: AddedListener): Promise<string[]> {
    return addJobs(this.#calls, entries, onAdded);
  }

  addFlow(entries: Entries<'addFlow'>): Promise<[Error | null, string | number][]> {
    return addFlow(this.#calls, entries);
  }

  async #update(
    jobId: string,
    change: Input<'bullmq.update'>['change'],
    command: string,
  ): Promise<number> {
    const update = this.#calls.write('bullmq.update', { id: String(jobId), change });
    const { code, lineCount } = await update.catch(rethrowAsFinal);
    if (change.type !== 'trimLog') requireSuccess({ code, jobId, command });
    return lineCount;
  }

  async updateData<Data>({ id = '' }: Pick<MinimalJob, 'id'>, data: Data): Promise<void> {
    await this.#update(id, { type: 'data', data: JSON.stringify(data) ?? '{}' }, 'updateData');
  }

  async updateProgress(jobId: string, progress: JobProgress): Promise<void> {
    const change = { type: 'progress', progress: JSON.stringify(progress) ?? 'null' } as const;
    await this.#update(jobId, change, 'updateProgress');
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
    const input = { id: String(jobId), atMs: system.wallNow(), action };
    const { code } = await this.#calls.write('bullmq.steer', input);
    requireSuccess({ code, jobId, ...context });
    return code;
  }

  async promote(jobId: string): Promise<void> {
    await this.#steer(jobId, { type: 'promote' }, { command: 'promote', state: 'delayed' });
  }

  async changeDelay(jobId: string, delay: number): Promise<void> {
    const action = { type: 'delay', delayMs: toCount(delay) } as const;
    await this.#steer(jobId, action, { command: 'changeDelay', state: 'delayed' });
  }

  async changePriority(jobId: string, priority = 0, isLifo = false): Promise<void> {
    const action = { type: 'prioritize', priority, isLifo } as const;
    await this.#steer(jobId, action, { command: 'changePriority' });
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
    const context = { command: 'removeChildDependency', parentKey };
    return (await this.#steer(jobId, { type: 'detach' }, context)) === 0;
  }

  async #remove(jobId: string, scope: Input<'bullmq.remove'>['scope']): Promise<number> {
    const input = { id: String(jobId), atMs: system.wallNow(), scope };
    const { code } = await this.#calls.write('bullmq.remove', input);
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

  /* Job schedulers */

  #toScheduledJob(id: string, name: string, data: string, opts: JobsOptions): NewBullJob {
    const { count = 1 } = (opts as { repeat?: { count?: number } }).repeat ?? {};
    return {
      ...toNewJob(this.#queue, { name, data, opts, timestamp: 0 }, undefined),
      delayMs: 0,
      scheduler: { id, count },
    };
  }

  async addJobScheduler(
    ...[id, nextMillis, data, templateOptions, repeat, jobOptions]: Parameters<
      IQueueBackend['addJobScheduler']
    >
  ): Promise<[string, number]> {
    const { code, jobId, delayMs } = await this.#calls.write('bullmq.schedule', {
      id,
      atMs: system.wallNow(),
      timing: toTiming(repeat),
      nextAtMs: toCount(nextMillis),
      templateOptions: JSON.stringify(templateOptions),
      job: this.#toScheduledJob(id, repeat.name, data, jobOptions),
    });
    requireSuccess({ code, command: 'addJobScheduler' });
    return [jobId ?? '', delayMs];
  }

  async updateJobSchedulerNextMillis(
    ...[id, nextMillis, , jobOptions, startedId]: Parameters<
      IQueueBackend['updateJobSchedulerNextMillis']
    >
  ): Promise<string | null> {
    if (!startedId) return null;
    // The machine keeps the scheduler's name and data.
    const job = this.#toScheduledJob(id, '', '{}', jobOptions);
    const input = { id, atMs: system.wallNow(), startedId, nextAtMs: toCount(nextMillis), job };
    return (await this.#calls.write('bullmq.advance', input)).jobId ?? null;
  }

  /** As in Redis, 0 means that the scheduler was removed. */
  async removeJobScheduler(id: string): Promise<number> {
    return Number(!(await this.#calls.write('bullmq.unschedule', { id })).wasThere);
  }

  async #readScheduler(id: string) {
    const { found } = await this.#calls.read('bullmq.scheduler', { id });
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
      page => this.#calls.read('bullmq.schedulers', { isAscending, ...page }),
      start,
      end,
    );
    return items.flatMap(({ id, nextAtMs }) => [id, String(nextAtMs)]);
  }

  async getJobSchedulersCount(): Promise<number> {
    const page = { isAscending: true, skip: 0, limit: 0 };
    return (await this.#calls.read('bullmq.schedulers', page)).total;
  }

  /* Taking, keeping and giving up the lock on a job */

  #toFetchRequest(token: string, name = this.#options.name): FetchRequest {
    const { limiter, maxStalledCount = 1, stalledInterval } = this.#options;
    return {
      token: String(token),
      lockMs: this.#lockMs,
      worker: this.#clientId,
      name: name || undefined,
      limiter: limiter && {
        count: toCount(limiter.max),
        perMs: toCount(Math.floor(Math.abs(limiter.duration))),
      },
      stallsMax: toCount(maxStalledCount),
      graceMs: Math.max(graceMinMs, toCount(2 * (stalledInterval ?? 0), yearMs)),
    };
  }

  /** Returns the job, its ID, the time to wait for a rate limit, and the time of the next delayed job. */
  async #toNextJob(fetched: Fetched): Promise<unknown[]> {
    const { id, job, waitMs, dueAtMs } = fetched;
    const data = job === undefined ? id && (await this.getJobData(id)) : toJobJson(job);
    return [data ?? null, id ?? 0, waitMs, dueAtMs];
  }

  async moveToActive(token: string, name?: string): Promise<unknown[]> {
    return await this.#toNextJob(await this.#fetcher.fetch(this.#toFetchRequest(token, name)));
  }

  async #move(jobId: string, to: Move['to'], options: MoveOptions) {
    const { command, token = '', failure, fetchNext, atMs = system.wallNow() } = options;
    const next = fetchNext && this.closing === undefined ? this.#toFetchRequest(token) : undefined;
    const lock = { id: String(jobId), token: String(token) };
    const move = { ...lock, atMs, to, failure, next };
    const { code, windowMs, fetched } = await this.#locks.keepDuring(lock, this.#report(move));
    requireSuccess({ code, jobId, command, state: 'active' });
    if (fetched !== undefined) this.#fetcher.record(fetched);
    const result = fetched === undefined ? [] : await this.#toNextJob(fetched);
    return { code, windowMs, result, finishedOn: atMs };
  }

  /** If storage is short, the outcome is recorded without claiming the next job. */
  async #report(move: Move) {
    try {
      return await this.#calls.write('bullmq.move', move);
    } catch (error) {
      if (move.next === undefined || !isOutOfRoom(error)) throw error;
      return await this.#calls.write('bullmq.move', { ...move, next: undefined });
    }
  }

  #toFinishFields(own: Removal, workers: Removal) {
    const metricPoints = toCount(this.#options.metrics?.maxDataPoints);
    return { retention: toRetention(own === undefined ? workers : own), metricPoints };
  }

  async moveToCompleted(
    job: Pick<MinimalJob, 'id'>,
    value: unknown,
    removal: Removal,
    token: string,
    fetchNext: boolean,
  ): Promise<Finished> {
    const fields = this.#toFinishFields(removal, this.#options.removeOnComplete);
    const to = { type: 'completed', result: JSON.stringify(value) ?? 'null', ...fields } as const;
    const options = { command: 'moveToFinished', token, fetchNext };
    return await this.#move(job.id ?? '', to, options).catch(rethrowAsFinal);
  }

  async moveToFailed(
    job: Pick<MinimalJob, 'id'>,
    reason: string,
    removal: Removal,
    token: string,
    fetchNext: boolean,
    updates?: Record<string, unknown>,
  ): Promise<Finished> {
    const fields = this.#toFinishFields(removal, this.#options.removeOnFail);
    const failure = toFailure(reason, updates);
    const options = { command: 'moveToFinished', token, fetchNext, failure };
    return await this.#move(job.id ?? '', { type: 'failed', ...fields }, options);
  }

  async moveToDelayed(
    jobId: string,
    timestamp: number,
    delay: number,
    token = '0',
    { skipAttempt, fieldsToUpdate: updates, fetchNext }: MoveToDelayedOpts = {},
  ): Promise<unknown[]> {
    const failure = skipAttempt ? undefined : toFailure(updates?.['failedReason'], updates);
    const to = { type: 'delayed', delayMs: toCount(delay) } as const;
    const atMs = toCount(timestamp);
    const options = { command: 'moveToDelayed', token, failure, fetchNext, atMs };
    const { result } = await this.#move(jobId, to, options);
    if (result[0]) return result;
    // BullMQ expects nothing here without a job, so the next wait reports the time.
    const [, , waitMs = 0, dueAtMs = 0] = result as (number | undefined)[];
    if (waitMs > 0) this.#fetcher.fetchAgainAt(system.wallNow() + waitMs);
    else if (dueAtMs > 0) this.#fetcher.fetchAgainAt(dueAtMs);
    return [];
  }

  async retryJob(
    jobId: string,
    lifo: boolean,
    token = '0',
    { fieldsToUpdate: updates }: RetryJobOpts = {},
  ): Promise<void> {
    const failure = toFailure(updates?.['failedReason'], updates);
    const to = { type: 'retried', isLifo: Boolean(lifo) } as const;
    await this.#move(jobId, to, { command: 'retryJob', token, failure });
  }

  async moveJobFromActiveToWait(jobId: string, token = '0'): Promise<number> {
    const options = { command: 'moveJobFromActiveToWait', token };
    return (await this.#move(jobId, { type: 'waiting' }, options)).windowMs;
  }

  async moveToWaitingChildren(
    jobId: string,
    token: string,
    { child: ref }: MoveToWaitingChildrenOpts = {},
  ): Promise<boolean> {
    const child = ref && { queue: unqualify(ref.queue), id: String(ref.id) };
    const options = { command: 'moveToWaitingChildren', token };
    return (await this.#move(jobId, { type: 'children', child }, options)).code === 0;
  }

  extendLocks(jobIds: string[], tokens: string[], duration: number): Promise<string[]> {
    const locks = jobIds.map((id, at) => ({ id: String(id), token: String(tokens[at] ?? '') }));
    return this.#locks.listLost(this.#extend(locks, Math.max(1, toCount(duration, yearMs))));
  }

  /** Returns the IDs of the jobs whose locks are lost. */
  async #extend(all: readonly Lock[], lockMs: number): Promise<string[]> {
    const pages: Promise<string[]>[] = [];
    for (let start = 0; start < all.length; start += jobsPerClaimMax) {
      const locks = all.slice(start, start + jobsPerClaimMax);
      const page = this.#calls.write('bullmq.extend', { locks, lockMs });
      pages.push(page.then(({ lost }) => lost.flatMap(index => locks[index]?.id ?? [])));
    }
    return (await Promise.all(pages)).flat();
  }

  async extendLock(jobId: string, token: string, duration: number): Promise<number> {
    return 1 - (await this.extendLocks([jobId], [token], duration)).length;
  }

  async moveStalledJobsToWait(): Promise<string[]> {
    const stallsMax = toCount(this.#options.maxStalledCount ?? 1);
    return [...(await this.#calls.write('bullmq.recover', { stallsMax })).ids];
  }

  /* Waiting for jobs and events */

  async waitForJob(timeoutSeconds: number): Promise<WakeUp | null> {
    if (this.closing !== undefined) return { member: '1', score: Number.POSITIVE_INFINITY };
    return await this.#fetcher.wait(timeoutSeconds);
  }

  async readEvents(id: string, timeoutMs: number): Promise<StreamReadRaw> {
    const signal = this.#calls.waitSignal;
    // An ID without a cursor, such as `0-0`, is a time.
    const [, sinceMs = '0', named = '0'] = /^(\d+)(?:-(\d+))?$/.exec(id) ?? [];
    const known = this.#position?.id === id ? this.#position.cursor : undefined;
    const after = known ?? (id === '$' ? await (this.#start ?? this.#readCursor()) : Number(named));
    const waitMs = toCount(timeoutMs, pollMaxMs) || pollMaxMs;
    if (this.closing !== undefined) return null;
    const page = await this.#calls.poll({ after, waitMs }, signal);
    if (page === undefined) return null;
    if (page.isCompacted && after > 0) {
      const message = `events of queue "${this.#queue}" may have been missed: the cluster has dropped them`;
      this.emit('error', new ClusterError('forgotten', message));
    }
    const fromMs = named === '0' ? Number(sinceMs) : 0;
    const events = page.events
      .filter(({ atMs, fields }) => atMs >= fromMs && fields[1] !== settingsEvent)
      .map((event): [string, string[]] => [toEventId(event.atMs, event.cursor), [...event.fields]]);
    this.#position = { id: events.at(-1)?.[0] ?? id, cursor: page.through };
    return events.length === 0 ? null : [[this.toKey('events'), events]];
  }

  /** The cluster limits the events of all queues, so the call's own limit does not apply. */
  async publishEvent(values: Record<string, string | number>): Promise<string> {
    const change = { type: 'publish', fields: Object.entries(values).flat().map(String) } as const;
    const { atMs, count } = await this.#calls.write('bullmq.configure', { change });
    return toEventId(atMs, count);
  }

  trimEvents(maxLength: number): Promise<number> {
    return this.#calls.configure({ type: 'trimEvents', keptCount: toCount(maxLength) });
  }
}

async function sum(counts: readonly (Promise<number> | false)[]): Promise<number> {
  return (await Promise.all(counts)).reduce<number>((total, count) => total + Number(count), 0);
}
