import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import pLimit from 'p-limit';
import { encode } from '../../../common/codec/codec.ts';
import type { Imported } from '../../../machines/bullmq/import-records.ts';
import type { BullState, JobView } from '../../../machines/bullmq/job-view.ts';
import { toJobKey } from '../../../machines/bullmq/names.ts';
import { pageMaxItems } from '../../../machines/bullmq/queries.ts';
import { schedulerCodec } from '../../../machines/bullmq/records.ts';
import type { JobRef } from '../../../machines/bullmq/state.ts';
import { describe, describeQueue, Findings } from './findings.ts';
import type { ChildSet } from './source.ts';
import type { JobPage, SourceQueue } from './source-queue.ts';
import type { TargetQueue } from './target-queue.ts';

const concurrentReadsMax = 64;

/** Compares the copy with a second reading of Redis, through the queries that BullMQ's getters use. */
export class Verification {
  readonly differences = new Findings();

  async compareJobs(target: TargetQueue, pages: AsyncIterable<JobPage>): Promise<void> {
    const cursors = new Map<BullState, ListCursor>();
    let count = 0;
    for await (const { list, jobs } of pages) {
      const placed: { job: Imported<'job'>; position: number | undefined }[] = [];
      for (const job of jobs) {
        const state = getState(job);
        const cursor = cursors.get(state) ?? new ListCursor(target, state);
        cursors.set(state, cursor);
        // Redis can run a job without regard to its priority. Here it sorts among the prioritized.
        const isReordered = state === 'prioritized' && list !== 'prioritized';
        placed.push({ job, position: isReordered ? 0 : await cursor.seek(job.id) });
      }
      await pLimit(concurrentReadsMax).map(placed, async ({ job, position }) => {
        const difference = await findJobDifference(target, job, position);
        if (difference !== undefined)
          this.differences.add(`${describe('job', job.id, target.name)} ${difference}`);
      });
      count += jobs.length;
    }
    this.#compare(target, 'number of jobs', await target.countJobs(), count);
  }

  async compareSchedulers(source: SourceQueue, target: TargetQueue): Promise<void> {
    let count = 0;
    for await (const schedulers of source.scanSchedulers()) {
      await pLimit(concurrentReadsMax).map(schedulers, async ({ id, record }) => {
        const { found } = await target.read('bullmq.scheduler', { id });
        const expected = record && encode(schedulerCodec, { ...record, queue: target.name });
        if (found === undefined || !expected?.equals(encode(schedulerCodec, found)))
          this.differences.add(`${describe('job scheduler', id, target.name)} differs`);
      });
      count += schedulers.length;
    }
    this.#compare(target, 'number of job schedulers', await target.countSchedulers(), count);
  }

  /** No query returns the ID counter, so `lastId` is the value that was written. */
  async compareSettings(source: SourceQueue, target: TargetQueue, lastId: number): Promise<void> {
    const { changes, counters } = await source.readSettings();
    const { meta, concurrency, rate } = await target.read('bullmq.queue', {});
    for (const change of changes) {
      if (change.type === 'rate') this.#compare(target, 'rate limit', rate, change.rate);
      else if (change.type === 'concurrency')
        this.#compare(target, 'concurrency', concurrency, change.concurrency);
      else if (change.type === 'meta') {
        const copied = change.set.map(({ name }) => meta.find(field => field.name === name));
        this.#compare(target, 'metadata', copied, change.set);
      }
    }
    this.#compare(target, 'ID counter', lastId, counters.lastId);
    for (const kind of ['completed', 'failed'] as const) {
      const { found } = await target.read('bullmq.metrics', { kind });
      this.#compare(target, `metric of ${kind} jobs`, found, counters[kind]);
    }
  }

  /** The two sides list children in different orders, so this holds a hash of each. */
  async compareChildren(target: TargetQueue, { parentId, status, pages }: ChildSet): Promise<void> {
    // The parent is in no list of Redis, or `compareJobs` has reported it.
    if ((await target.read('bullmq.state', { id: parentId })).state === undefined) return;
    const expected = new Set<string>();
    for await (const links of pages)
      for (const { child, value } of links) expected.add(hashLink(child, value));
    let isEqual = true;
    for (let skip = 0; isEqual && expected.size > 0;) {
      const page = { id: parentId, status, skip, limit: pageMaxItems };
      const { items } = await target.read('bullmq.children', page);
      isEqual =
        items.length > 0 && items.every(item => expected.delete(hashLink(item, item.value)));
      skip += items.length;
    }
    if (!isEqual)
      this.differences.add(
        `${describe('job', parentId, target.name)} has other ${status} children`,
      );
  }

  async compareKey(source: SourceQueue, target: TargetQueue, key: Imported<'key'>): Promise<void> {
    const { id, jobId, ttlMs } = key;
    if ((await target.read('bullmq.key', { id })).jobId === jobId) return;
    // The key may have just expired, or have been left behind by a job that has ended.
    if ((await source.readKey(id)) === undefined) return;
    const { state = 'completed' } = await target.read('bullmq.state', { id: jobId });
    if (ttlMs === 0 && (state === 'completed' || state === 'failed')) return;
    this.differences.add(`${describe('deduplication ID', id, target.name)} differs`);
  }

  #compare({ name }: TargetQueue, subject: string, actual: unknown, expected: unknown): void {
    if (isDeepStrictEqual(actual, expected)) return;
    const values = typeof actual === 'number' ? `: ${actual} here, ${expected} in Redis` : '';
    this.differences.add(`${describeQueue(name)} differs in its ${subject}${values}`);
  }
}

/** Walks once through the IDs of a state, so it finds them only in their order. */
class ListCursor {
  readonly #target: TargetQueue;
  readonly #state: BullState;
  #page: readonly string[] = [];
  /** The position of the page in the list, and that of the next ID in the page. */
  #skip = 0;
  #next = 0;
  #hasEnded = false;

  constructor(target: TargetQueue, state: BullState) {
    this.#target = target;
    this.#state = state;
  }

  /** Returns the position of the ID, or undefined if it does not follow the previous one. */
  async seek(id: string): Promise<number | undefined> {
    while (!this.#hasEnded) {
      this.#next = this.#page.indexOf(id, this.#next) + 1;
      if (this.#next > 0) return this.#skip + this.#next - 1;
      this.#skip += this.#page.length;
      const range = {
        state: this.#state,
        isAscending: true,
        skip: this.#skip,
        limit: pageMaxItems,
      };
      this.#page = (await this.#target.read('bullmq.range', range)).items;
      this.#hasEnded = this.#page.length === 0;
    }
    return undefined;
  }
}

const getState = ({ state, job }: Imported<'job'>): BullState =>
  state === 'waiting' && job.priority > 0 ? 'prioritized' : state;

const hashLink = (child: JobRef, value: string | undefined): string =>
  createHash('sha256')
    .update(JSON.stringify([toJobKey(child), value]))
    .digest('base64');

async function findJobDifference(
  target: TargetQueue,
  record: Imported<'job'>,
  position: number | undefined,
): Promise<string | undefined> {
  const { id, logs, dueAtMs } = record;
  const { found } = await target.read('bullmq.job', { id });
  if (found === undefined) return 'is missing';
  const field = findDifferentField(record, found);
  if (field !== undefined) return `differs in its ${field}`;
  if (position === undefined) return 'is out of order';
  if (logs.length > 0 && !isDeepStrictEqual((await target.read('bullmq.logs', { id })).lines, logs))
    return 'differs in its log';
  if (record.state !== 'delayed') return undefined;
  // The delayed jobs are sorted by their times, so two counts pin down this job's.
  const [earlier, untilDue] = await Promise.all([
    target.read('bullmq.delayed', { beforeMs: dueAtMs }),
    target.read('bullmq.delayed', { beforeMs: Math.max(1, dueAtMs) + 1 }),
  ]);
  return earlier.count <= position && position < untilDue.count
    ? undefined
    : 'is due at another time';
}

function findDifferentField(record: Imported<'job'>, view: JobView): string | undefined {
  const { job } = record;
  const { bull } = view;
  const isFinished = record.state === 'completed' || record.state === 'failed';
  const pairs = {
    state: [view.state, getState(record)],
    name: [bull.spec.name, job.name],
    data: [view.data, job.data],
    opts: [bull.spec.options, job.options],
    timestamp: [bull.spec.timestampMs, job.timestampMs],
    parent: [bull.spec.parent, job.parent],
    repeatJobKey: [bull.spec.scheduler, job.scheduler],
    deduplicationId: [bull.spec.deduplicationId, job.deduplication?.id],
    priority: [bull.priority, job.priority],
    delay: [bull.delayMs, job.delayMs],
    attemptsMade: [view.attemptsMade, record.attemptsMade],
    attemptsStarted: [bull.startCount, record.startCount],
    stalledCounter: [bull.stallCount, record.stallCount],
    processedOn: [bull.processedAtMs, record.processedAtMs],
    finishedOn: [bull.finishedAtMs, isFinished ? Math.max(1, record.finishedAtMs) : 0],
    processedBy: [bull.processedBy, record.processedBy],
    failedReason: [bull.failedReason, record.failedReason],
    stacktrace: [bull.stacktrace, record.stacktrace],
    deferredFailure: [bull.deferredFailure, record.deferredFailure],
    progress: [view.progress, record.progress],
    returnvalue: [view.result, record.result],
  };
  return Object.entries(pairs).find(([, [ours, theirs]]) => !isDeepStrictEqual(ours, theirs))?.[0];
}
