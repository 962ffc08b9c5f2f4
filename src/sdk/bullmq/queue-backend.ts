import type { FinishedStatus } from 'bullmq';
import type { BullOperation } from '../../api/bullmq/requests.ts';
import { isInvalidCall, unsupported } from './errors.ts';
import { toCount, yearMs } from './jobs.ts';
import { ReadBackend, toState } from './read-backend.ts';

type BulkAction = Extract<BullOperation, { readonly op: 'bullmq.steerMany' }>['action'];

type Sweep = Extract<BullOperation, { readonly op: 'bullmq.sweep' }>;
type SweepAction = Sweep['action'];
type SweepCursor = Sweep['from'];

const jobsPerActionMax = 1000;
/** By the code of the machine's refusal. Applications match BullMQ's texts for the first two. */
const obliterateRefusals = [
  undefined,
  'Cannot obliterate non-paused queue',
  'Cannot obliterate queue with active jobs',
  'Cannot obliterate queue with jobs that unfinished Gossip-Raft jobs depend on',
];

/** The metadata fields that are settings of the queue, which our own API shares. */
const settingFields: ReadonlySet<string> = new Set(['paused', 'concurrency', 'max', 'duration']);

/** BullMQ's operations on a whole queue. */
export class QueueBackend extends ReadBackend {
  /** Where a large sweep has stopped. BullMQ continues one by repeating its call. */
  #lastSweep: { readonly action: string; readonly next: SweepCursor } | undefined;

  async pause(isPaused: boolean): Promise<void> {
    await this.configure({ type: 'pause', isPaused });
  }

  async isMaxed(): Promise<boolean> {
    const [[active = 0], { concurrency = Number.POSITIVE_INFINITY }] = await Promise.all([
      this.getCounts(['active']),
      this.read('bullmq.queue', {}),
    ]);
    return active >= concurrency;
  }

  async getQueueMeta(): Promise<Record<string, string>> {
    const { meta, isPaused, concurrency, rate } = await this.read('bullmq.queue', {});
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
      paused !== undefined && this.configure({ type: 'pause', isPaused: true }),
      concurrency !== undefined &&
        this.configure({ type: 'concurrency', concurrency: Number(concurrency) }),
      max !== undefined &&
        this.configure({
          type: 'rate',
          rate: { count: Number(max), perMs: Math.floor(Number(duration)) },
        }),
      set.length > 0 && this.configure({ type: 'meta', set, unset: [] }),
    ]);
  }

  async removeQueueMetaFields(names: string[]): Promise<number> {
    const unset = names.filter(name => !settingFields.has(name));
    return await sum([
      names.includes('paused') && this.configure({ type: 'pause', isPaused: false }),
      names.includes('concurrency') &&
        this.configure({ type: 'concurrency', concurrency: undefined }),
      (names.includes('max') || names.includes('duration')) &&
        this.configure({ type: 'rate', rate: undefined }),
      unset.length > 0 && this.configure({ type: 'meta', set: [], unset }),
    ]);
  }

  /** Without any limit, returns the rest of the window, or -2 if none is open. */
  async getRateLimitTtl(maxJobs?: number): Promise<number> {
    const { window, rate } = await this.read('bullmq.queue', {});
    const max = maxJobs || rate?.count;
    if (max === undefined) return window?.remainingMs ?? -2;
    return window !== undefined && window.count >= max ? window.remainingMs : 0;
  }

  async setRateLimit(expireTimeMs: number): Promise<void> {
    await this.configure({ type: 'closeWindow', durationMs: toCount(expireTimeMs, yearMs) });
  }

  removeRateLimitKey(): Promise<number> {
    return this.configure({ type: 'resetWindow' });
  }

  removeDeduplicationKey(id: string, jobId: string): Promise<number> {
    return this.configure({ type: 'releaseKey', id: String(id), jobId });
  }

  deleteDeduplicationKey(id: string): Promise<number> {
    return this.configure({ type: 'releaseKey', id: String(id), jobId: undefined });
  }

  /** That key exists only in data of old BullMQ versions. */
  async removeDeprecatedPriorityKey(): Promise<number> {
    return 0;
  }

  /** A job and its state are one record, so there are no orphans. */
  async removeOrphanedJobs(): Promise<number> {
    return 0;
  }

  #steerMany(action: BulkAction, count = jobsPerActionMax) {
    const limit = Math.max(1, toCount(count, jobsPerActionMax));
    return this.write({
      op: 'bullmq.steerMany',
      queue: this.queue,
      atMs: Date.now(),
      action,
      limit,
    });
  }

  /** Applies an action to up to `max` jobs, in one pass over their list. */
  async #sweep(
    action: SweepAction,
    max: number,
  ): Promise<{ readonly count: number; readonly ids: string[] }> {
    const ids: string[] = [];
    let count = 0;
    const key = JSON.stringify(action);
    let from = this.#lastSweep?.action === key ? this.#lastSweep.next : undefined;
    this.#lastSweep = undefined;
    for (let hasMore = true; hasMore && count < max; ) {
      const limit = Math.min(jobsPerActionMax, max - count);
      const page = await this.#sweepPage(action, limit, from);
      ids.push(...page.ids);
      count += page.count;
      ({ next: from, hasMore } = page);
    }
    if (max >= jobsPerActionMax) this.#lastSweep = { action: key, next: from };
    return { count, ids };
  }

  async #sweepPage(action: SweepAction, limit: number, from: SweepCursor) {
    try {
      const request = { queue: this.queue, atMs: Date.now(), action, limit, from };
      const page = await this.write({ op: 'bullmq.sweep', ...request });
      return { ...page, hasMore: page.next !== undefined };
    } catch (error) {
      if (!isInvalidCall(error)) throw error;
      // Below feature level 14, each page starts at the front of the list.
      const { ids, hasMore } = await this.#steerMany(action, limit);
      return { ids, count: hasMore ? limit : ids.length, next: undefined, hasMore };
    }
  }

  /** Returns 1 if BullMQ should call again. */
  async retryFinishedJobs(
    state: FinishedStatus = 'failed',
    count = jobsPerActionMax,
    timestamp = Date.now(),
  ): Promise<number> {
    const max = Math.max(1, toCount(count));
    const action = { type: 'retry', state, untilMs: toCount(timestamp) } as const;
    return Number((await this.#sweep(action, max)).count === max);
  }

  async promoteJobs(count?: number): Promise<number> {
    return Number((await this.#steerMany({ type: 'promote' }, count)).hasMore);
  }

  async drain(includesDelayed: boolean): Promise<void> {
    // Producers can add jobs between the pages, so the number of pages is fixed first.
    const counts = await this.getCounts(['waiting', 'prioritized', 'delayed']);
    let pages = counts.reduce((total, count) => total + count, 1) / jobsPerActionMax;
    for (let hasMore = true; hasMore && pages > 0; pages -= 1)
      ({ hasMore } = await this.#steerMany({ type: 'drain', includesDelayed }));
  }

  async cleanJobsByState(type: string, timestamp: number, limit = 0): Promise<string[]> {
    const state = toState(type);
    const max = limit ? toCount(limit) : Number.POSITIVE_INFINITY;
    const action = state && ({ type: 'clean', state, untilMs: toCount(timestamp) } as const);
    const { ids } = action === undefined ? { ids: [] } : await this.#sweep(action, max);
    await this.#steerMany({ type: 'cleaned', count: ids.length });
    return ids;
  }

  async obliterate({ force, count }: { force: boolean; count: number }): Promise<number> {
    const { code, hasMore } = await this.#steerMany(
      { type: 'obliterate', isForced: Boolean(force) },
      count,
    );
    if (code !== 0) throw new Error(obliterateRefusals[code]);
    return Number(hasMore);
  }
}

async function sum(counts: readonly (Promise<number> | false)[]): Promise<number> {
  return (await Promise.all(counts)).reduce<number>((total, count) => total + Number(count), 0);
}
