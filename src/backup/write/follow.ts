import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { NotGatewayError } from '../../common/errors/not-gateway-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { AbortScope, sleep, unlessAborted } from '../../common/platform/abort.ts';
import { computeBackoffMs } from '../../common/platform/backoff.ts';
import { hourMs } from '../../common/units.ts';
import { getBaseIntervalMs } from '../maintenance/prune.ts';
import { StoreError } from '../stores/store.ts';
import { isSameEntry } from '../target/stored-entry.ts';
import type { LogBuffer } from './log-buffer.ts';
import { defaultMaxAgeMs, RetryLimit } from './retry-limit.ts';
import { TargetWriter, type WriterOptions } from './target-writer.ts';

const defaultTiming = {
  /** A trim or an erasure deletes the whole log, and gives its readers only 500 ms. */
  pullMs: 200,
  uploadMs: 5000,
  /** The backup age is reset at this interval, if the target is no further behind than that. */
  recordMs: 10_000,
  /** While it uploads, the backup checks this often that the target still has a base. */
  checkMs: 20_000,
  /** After this long without a page, the cluster may have been replaced by a copy of itself. */
  silenceMs: 3000,
};
const logBackoff = { firstMs: 100, maxMs: 2000 };
/** Without reading and uploading the log, the target falls behind. */
const essentialRetries = { ...logBackoff, isEssential: true };
/** A start can cost the store a listing, and the leader a copy of its state. */
const startBackoff = { firstMs: 500, maxMs: 60_000, growth: 1.3 };

export type FollowOptions = WriterOptions & {
  readonly maxAgeMs: number;
  readonly timing?: typeof defaultTiming;
};

/** Keeps a target up to date until the signal aborts, and then uploads what it has pulled. */
export async function followCluster(options: FollowOptions): Promise<void> {
  const limit = new RetryLimit(options.maxAgeMs, { isEssential: true });
  const proxyDeadlineMs = performance.now() + (options.maxAgeMs || defaultMaxAgeMs);
  let hasStarted = false;
  const onStarted = (): void => {
    limit.reset();
    hasStarted = true;
  };
  const leftovers = new Set<Promise<unknown>>();
  /** Returns the notice of a failed start, or throws if another attempt cannot succeed. */
  const check = (error: unknown): string => {
    // Once the backup has worked, such a refusal may come from a store or a proxy that is restarting.
    if (!hasStarted && isWrongSetting(error, proxyDeadlineMs)) throw error;
    limit.add(error);
    if (options.signal.aborted) throw stoppedEarlyError((error as Error).message);
    return `cannot start the backup: ${(error as Error).message}; retrying`;
  };
  for (let retries = 0; !options.signal.aborted; retries += 1) {
    const clusterId = await waitForCluster(options, check);
    if (clusterId === undefined) break;
    try {
      await new RangeFollower(options, clusterId).run(onStarted, leftovers);
      retries = -1;
    } catch (error) {
      options.report(check(error));
      await sleep(computeBackoffMs(retries, startBackoff), options.signal);
    }
  }
  await Promise.all(leftovers);
}

/**
 * Returns the cluster's ID, or undefined after a stop. Asking for it costs little, so it has short
 * pauses: a long outage must not delay the start that follows.
 */
async function waitForCluster(
  { source, signal, report }: FollowOptions,
  check: (error: unknown) => string,
): Promise<string | undefined> {
  for (let [retries, lastProblem] = [0, '']; !signal.aborted; retries += 1) {
    try {
      return (await source.readLog()).clusterId;
    } catch (error) {
      const problem = check(error);
      if (problem !== lastProblem) report(problem);
      lastProblem = problem;
      await sleep(computeBackoffMs(retries, logBackoff), signal);
    }
  }
  return undefined;
}

export const stoppedEarlyError = (reason: string): StartupError =>
  new StartupError(`stopped before the target was up to date (${reason}); run the backup again`);

function isWrongSetting(error: unknown, proxyDeadlineMs: number): boolean {
  if (error instanceof StoreError) return !error.isTransient;
  // Only time tells a wrong URL from a proxy whose gateway is still starting.
  if (error instanceof NotGatewayError) return performance.now() >= proxyDeadlineMs;
  return (
    error instanceof ClusterError &&
    ['unauthenticated', 'permissionDenied', 'notUnderstood', 'refused'].includes(error.code)
  );
}

/**
 * Extends one restorable range until the cluster's log no longer continues it. Pulling, uploading,
 * reporting and making bases are separate loops, so that none waits for another.
 */
class RangeFollower {
  readonly #options: FollowOptions;
  readonly #timing: typeof defaultTiming;
  readonly #clusterId: string;
  readonly #end: AbortScope;
  /** Aborts once another cluster responds, as after a restore. */
  readonly #replaced = new AbortController();
  /** The monotonic time at which the cluster had no change that the target lacks now. */
  #storedAtMs = Number.NEGATIVE_INFINITY;
  /** The error with which one of the loops has ended the backup. */
  #failure: unknown;

  constructor(options: FollowOptions, clusterId: string) {
    this.#options = options;
    this.#clusterId = clusterId;
    this.#timing = options.timing ?? defaultTiming;
    this.#end = new AbortScope(options.signal);
  }

  /**
   * Resolves when the range has ended, or as soon as another cluster responds. The rest then runs in
   * the background and joins `leftovers`: it uses another folder, and a request to a machine that has
   * vanished ends only at its timeout.
   */
  async run(onStarted: () => void, leftovers: Set<Promise<unknown>>): Promise<void> {
    const following = this.#follow(onStarted);
    const { signal } = this.#replaced;
    await unlessAborted(following, signal).catch((error: unknown) => {
      if (error !== signal.reason) throw error;
      const rest = following
        .catch(({ message }: Error) =>
          this.#options.report(`cannot finish the backup of the replaced cluster: ${message}`),
        )
        .finally(() => leftovers.delete(rest));
      leftovers.add(rest);
    });
  }

  async #follow(onStarted: () => void): Promise<void> {
    const { store, report } = this.#options;
    let pulling: Promise<void> | undefined;
    const loops: Promise<void>[] = [];
    const fail = (error: unknown): void => {
      this.#failure ??= error;
      this.#end.abort();
    };
    try {
      // A base must finish even if the log breaks off meanwhile, or a slow store would never get one.
      const target = new TargetWriter(this.#options, this.#clusterId);
      const buffer = await target.resume(started => {
        pulling = this.#pull(started).catch(fail);
      });
      onStarted();
      report(
        `following the cluster from log entry ${buffer.storedIndex} into ${store.name}${this.#clusterId}/`,
      );
      loops.push(this.#record().catch(fail), this.#maintain(target, buffer).catch(fail));
      await this.#upload(buffer);
      await pulling;
      await buffer.upload();
      if (this.#failure !== undefined) throw this.#failure;
      if (await target.wasEmptied()) throw new StartupError(`${store.name} has lost its bases`);
    } finally {
      this.#end.abort();
      await Promise.all([pulling, ...loops]);
    }
  }

  async #pull(buffer: LogBuffer): Promise<void> {
    const { source, signal } = this.#options;
    let pulledAtMs = performance.now();
    const pullPage = async (): Promise<number | undefined> => {
      if (buffer.isFull) return undefined;
      const previousMs = pulledAtMs;
      // A failure counts as a long silence.
      pulledAtMs = Number.NEGATIVE_INFINITY;
      const page = await source.readLog(buffer.end.index);
      if (page.clusterId !== this.#clusterId) this.#replaced.abort();
      const wasSilent = performance.now() - previousMs > this.#timing.silenceMs;
      const isSameLog = !wasSilent || (await this.#hasLastCommand(buffer));
      if (isSameLog && buffer.add(page)) pulledAtMs = performance.now();
      else this.#end.abort();
      return page.entries.length > 0 && buffer.end.index < page.appliedIndex
        ? 0
        : this.#timing.pullMs;
    };
    await this.#repeat('read the log', essentialRetries, pullPage);
    // Include the writes of the last pause in an orderly stop, unless the cluster has stopped too.
    if (signal.aborted)
      await Promise.race([
        pullPage().catch(() => 0),
        wait(this.#timing.uploadMs, 0, { ref: false }),
      ]);
  }

  async #hasLastCommand({ lastCommand }: LogBuffer): Promise<boolean> {
    if (lastCommand === undefined) return false;
    const [entry] = (await this.#options.source.readLog(lastCommand.index - 1)).entries;
    return entry !== undefined && isSameEntry(entry, lastCommand);
  }

  #upload(buffer: LogBuffer): Promise<void> {
    const { uploadMs } = this.#timing;
    let [checkedAtMs, uploadedAtMs] = [Number.NEGATIVE_INFINITY, performance.now()];
    return this.#repeat('upload the log', essentialRetries, async () => {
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
        await unlessAborted(source.record(maxAgeMs), this.#end.signal);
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
        await target.maintain(storedIndex);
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
    { isEssential = false, ...backoff }: typeof logBackoff & { readonly isEssential?: boolean },
    step: () => Promise<number | undefined>,
  ): Promise<void> {
    const { report, maxAgeMs } = this.#options;
    const limit = new RetryLimit(maxAgeMs, { isEssential });
    let [retries, lastProblem] = [0, ''];
    while (!this.#end.signal.aborted) {
      try {
        const pauseMs = await step();
        if (pauseMs !== undefined && retries > 0) {
          report(`can ${action} again`);
          limit.reset();
          [retries, lastProblem] = [0, ''];
        }
        await sleep(pauseMs ?? this.#timing.pullMs, this.#end.signal);
      } catch (error) {
        if (this.#end.signal.aborted) return;
        limit.add(error);
        const { message } = error as Error;
        // The key of a refused segment changes as the buffer grows.
        const problem = message.replace(/\S+\.gz/, '');
        if (problem !== lastProblem) report(`cannot ${action}: ${message}; retrying`);
        lastProblem = problem;
        await sleep(computeBackoffMs(retries, backoff), this.#end.signal);
        retries += 1;
      }
    }
  }
}
