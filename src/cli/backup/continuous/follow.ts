import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { AbortScope, sleep } from '../../../common/platform/abort.ts';
import { computeBackoffMs } from '../../../common/platform/backoff.ts';
import { hourMs } from '../../../common/units.ts';
import type { LogBuffer } from './log-buffer.ts';
import { StoreError } from './store.ts';
import {
  ForkedLogError,
  getBaseIntervalMs,
  TargetWriter,
  type WriterOptions,
} from './target-writer.ts';

const defaultTiming = {
  /** A trim or an erasure deletes the whole log, and gives its readers only 500 ms. */
  pullMs: 200,
  uploadMs: 5000,
  /** The backup age is reset at this interval, if the target is no further behind than that. */
  recordMs: 10_000,
  /** While it uploads, the backup checks this often that the target still has a base. */
  checkMs: 20_000,
};
const logBackoff = { firstMs: 100, maxMs: 2000 };
/** A start can cost the store a listing, and the leader a copy of its state. */
const startBackoff = { firstMs: 500, maxMs: 60_000, growth: 1.3 };

export type FollowOptions = WriterOptions & {
  readonly maxAgeMs: number;
  readonly timing?: typeof defaultTiming;
};

/** Keeps a target up to date until the signal aborts, and then uploads what it has pulled. */
export async function followCluster(options: FollowOptions): Promise<void> {
  let hasStarted = false;
  const onStarted = (): void => {
    hasStarted = true;
  };
  // Once the backup has worked, such a refusal may come from a store or a proxy that is restarting.
  const isFatal = (error: unknown): boolean =>
    error instanceof ForkedLogError || (!hasStarted && isWrongSetting(error));
  for (let retries = 0; !options.signal.aborted; retries += 1) {
    try {
      await new RangeFollower(options).run(onStarted);
      retries = -1;
    } catch (error) {
      if (isFatal(error)) throw error;
      if (options.signal.aborted) throw stoppedEarlyError((error as Error).message);
      options.report(`cannot start the backup: ${(error as Error).message}; retrying`);
      await sleep(computeBackoffMs(retries, startBackoff), options.signal);
    }
  }
}

export const stoppedEarlyError = (reason: string): StartupError =>
  new StartupError(`stopped before the target was up to date (${reason}); run the backup again`);

const isWrongSetting = (error: unknown): boolean =>
  error instanceof StoreError
    ? !error.isTransient
    : error instanceof ClusterError &&
      ['unauthenticated', 'permissionDenied', 'notUnderstood', 'refused'].includes(error.code);

/**
 * Extends one restorable range until the cluster's log no longer continues it. Pulling, uploading,
 * reporting and making bases are separate loops, so that none waits for another.
 */
class RangeFollower {
  readonly #options: FollowOptions;
  readonly #timing: typeof defaultTiming;
  readonly #end: AbortScope;
  /** The monotonic time at which the cluster had no change that the target lacks now. */
  #storedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: FollowOptions) {
    this.#options = options;
    this.#timing = options.timing ?? defaultTiming;
    this.#end = new AbortScope(options.signal);
  }

  async run(onStarted: () => void): Promise<void> {
    const { source, store, report } = this.#options;
    let pulling: Promise<void> | undefined;
    const loops: Promise<void>[] = [];
    try {
      const { clusterId } = await source.readLog();
      // A base must finish even if the log breaks off meanwhile, or a slow store would never get one.
      const target = new TargetWriter(this.#options, clusterId);
      const buffer = await target.resume(started => {
        pulling = this.#pull(started);
      });
      onStarted();
      report(
        `following the cluster from log entry ${buffer.storedIndex} into ${store.name}${clusterId}/`,
      );
      loops.push(this.#record(), this.#maintain(target, buffer));
      await this.#upload(buffer);
      await pulling;
      await buffer.upload();
      if (await target.wasEmptied()) throw new StartupError(`${store.name} has lost its bases`);
    } finally {
      this.#end.abort();
      await Promise.all([pulling, ...loops]);
    }
  }

  async #pull(buffer: LogBuffer): Promise<void> {
    const { source, signal } = this.#options;
    const pullPage = async (): Promise<number | undefined> => {
      if (buffer.isFull) return undefined;
      const page = await source.readLog(buffer.end.index);
      if (!buffer.add(page)) this.#end.abort();
      return page.entries.length > 0 && buffer.end.index < page.appliedIndex
        ? 0
        : this.#timing.pullMs;
    };
    await this.#repeat('read the log', logBackoff, pullPage);
    // Include the writes of the last pause in an orderly stop, unless the cluster has stopped too.
    if (signal.aborted)
      await Promise.race([
        pullPage().catch(() => 0),
        wait(this.#timing.uploadMs, 0, { ref: false }),
      ]);
  }

  #upload(buffer: LogBuffer): Promise<void> {
    const { uploadMs } = this.#timing;
    let [checkedAtMs, uploadedAtMs] = [Number.NEGATIVE_INFINITY, performance.now()];
    return this.#repeat('upload the log', logBackoff, async () => {
      const nowMs = performance.now();
      if (nowMs - checkedAtMs < uploadMs && !buffer.fillsObject) return undefined;
      const { currentAtMs } = buffer;
      if (buffer.fillsObject || buffer.hasChanges || nowMs - uploadedAtMs >= hourMs) {
        await buffer.upload();
        uploadedAtMs = nowMs;
      }
      checkedAtMs = nowMs;
      this.#storedAtMs = currentAtMs;
      return 0;
    });
  }

  #record(): Promise<void> {
    const { source, maxAgeMs } = this.#options;
    const { recordMs } = this.#timing;
    return this.#repeat(
      'reset the backup age',
      { firstMs: recordMs, maxMs: recordMs },
      async () => {
        if (performance.now() - this.#storedAtMs > recordMs) return undefined;
        await source.record(maxAgeMs);
        return recordMs;
      },
    );
  }

  #maintain(target: TargetWriter, buffer: LogBuffer): Promise<void> {
    const intervalMs = Math.min(hourMs, getBaseIntervalMs(this.#options.keepMs));
    const backoff = { firstMs: this.#timing.uploadMs, maxMs: intervalMs };
    let [dueAtMs, checkedIndex] = [0, 0];
    return this.#repeat('store a base or delete old objects', backoff, async () => {
      const { storedIndex } = buffer;
      const isDue = performance.now() >= dueAtMs;
      if (isDue || (storedIndex > checkedIndex && (await target.wasEmptied()))) {
        await target.prune(await target.renewBase(storedIndex));
        dueAtMs = performance.now() + intervalMs;
      }
      checkedIndex = storedIndex;
      return Math.min(intervalMs, this.#timing.checkMs);
    });
  }

  /**
   * Repeats a step, and reports each outage and its end. The step returns the pause before the next,
   * or undefined if it made no attempt.
   */
  async #repeat(
    action: string,
    backoff: typeof logBackoff,
    step: () => Promise<number | undefined>,
  ): Promise<void> {
    const { report } = this.#options;
    let [retries, lastProblem] = [0, ''];
    while (!this.#end.signal.aborted) {
      try {
        const pauseMs = await step();
        if (pauseMs !== undefined && retries > 0) {
          report(`can ${action} again`);
          [retries, lastProblem] = [0, ''];
        }
        await sleep(pauseMs ?? this.#timing.pullMs, this.#end.signal);
      } catch (error) {
        if (this.#end.signal.aborted) return;
        const { message } = error as Error;
        if (message !== lastProblem) report(`cannot ${action}: ${message}; retrying`);
        lastProblem = message;
        await sleep(computeBackoffMs(retries, backoff), this.#end.signal);
        retries += 1;
      }
    }
  }
}
