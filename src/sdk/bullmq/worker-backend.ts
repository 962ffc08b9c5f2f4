import type {
  IQueueBackend,
  KeepJobs,
  MinimalJob,
  MoveToDelayedOpts,
  MoveToWaitingChildrenOpts,
  RetryJobOpts,
} from 'bullmq';
import type { BullOperation } from '../../api/bullmq/requests.ts';
import { timerMaxMs } from '../../common/types.ts';
import type { Fetched, FetchRequest } from '../../machines/bullmq/fetch.ts';
import { unqualify } from '../../machines/bullmq/names.ts';
import { jobsPerClaimMax } from '../../machines/jobs/limits.ts';
import { isOutOfRoom } from '../session/patience.ts';
import { sleep } from '../session/signals.ts';
import { isRefusal, requireSuccess, rethrowAsFinal } from './errors.ts';
import { JobBackend } from './job-backend.ts';
import { toCount, toJobJson, toRetention, yearMs } from './jobs.ts';
import { LockKeeper } from './lock-keeper.ts';
import { shorten, shortenStacks } from './shorten.ts';

type Move = Extract<BullOperation, { readonly op: 'bullmq.move' }>;
type MoveOptions = {
  readonly command: string;
  readonly token: string | undefined;
  readonly failure?: Move['failure'];
  readonly fetchNext?: boolean | undefined;
  readonly atMs?: number;
};
type Removal = boolean | number | KeepJobs | undefined;
type Finished = Awaited<ReturnType<IQueueBackend['moveToCompleted']>>;

const reasonMaxBytes = 4 * 1024;
/** The cluster itself recovers a stalled job only if no BullMQ worker has done so for this long. */
const graceMinMs = 60_000;
const refusedFetchDelayMs = 2000;

function toFailure(
  reason: unknown,
  fields: Readonly<Record<string, unknown>> = {},
): Move['failure'] {
  const { stacktrace: json } = fields;
  const kept = shortenStacks(typeof json === 'string' ? JSON.parse(json) : []);
  const details = JSON.stringify({ stack: kept.at(-1) });
  return {
    reason: shorten(String(reason ?? ''), reasonMaxBytes),
    stacktrace: json === undefined ? undefined : JSON.stringify(kept),
    details: kept.length === 0 || Buffer.byteLength(details) > 8 * 1024 ? undefined : details,
  };
}

/** BullMQ's operations that take, keep or give up the lock on a job. */
export class WorkerBackend extends JobBackend {
  /** The outcome of the last fetch. Later events tell a waiting worker when to fetch again. */
  protected lastFetch: Pick<Fetched, 'cursor' | 'blockedBy'> | undefined;
  /** When to fetch again, if the last fetch could not tell the worker. */
  protected unreportedDueAtMs: number | undefined;

  readonly #lockMs = Math.max(1, toCount(this.options.lockDuration ?? 30_000, yearMs));
  /** BullMQ's last renewal can be half a lock old, and the first one here takes up to two periods. */
  readonly #locks = new LockKeeper(Math.min(timerMaxMs, Math.max(10, this.#lockMs / 8)), locks =>
    this.#extend(locks, this.#lockMs),
  );

  #toFetchRequest(token: string, name = this.options.name): FetchRequest {
    const { limiter, maxStalledCount = 1, stalledInterval } = this.options;
    return {
      token: String(token),
      lockMs: this.#lockMs,
      worker: this.clientId,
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
    this.lastFetch = { cursor: fetched.cursor, blockedBy: fetched.blockedBy };
    const data = job === undefined ? id && (await this.getJobData(id)) : toJobJson(job);
    return [data ?? null, id ?? 0, waitMs, dueAtMs];
  }

  async moveToActive(token: string, name?: string): Promise<unknown[]> {
    const request = this.#toFetchRequest(token, name);
    const { signal } = this.waits;
    try {
      const operation = {
        op: 'bullmq.fetch',
        queue: this.queue,
        atMs: Date.now(),
        request,
      } as const;
      return await this.#toNextJob((await this.write(operation)).fetched);
    } catch (error) {
      // BullMQ fetches again at once after any error but a lost connection.
      if (isRefusal(error)) await sleep(refusedFetchDelayMs, signal);
      throw error;
    }
  }

  async #move(jobId: string, to: Move['to'], options: MoveOptions) {
    const { command, token = '', failure, fetchNext, atMs = Date.now() } = options;
    const next = fetchNext && this.closing === undefined ? this.#toFetchRequest(token) : undefined;
    const request = {
      queue: this.queue,
      id: String(jobId),
      token: String(token),
      atMs,
      to,
      failure,
      next,
    };
    const report = this.#report({ op: 'bullmq.move', ...request });
    const { code, windowMs, fetched } = await this.#locks.keepDuring(request, report);
    requireSuccess({ code, jobId, command, state: 'active' });
    return {
      code,
      windowMs,
      result: fetched === undefined ? [] : await this.#toNextJob(fetched),
      finishedOn: atMs,
    };
  }

  /** If storage is short, the outcome is recorded without claiming the next job. */
  async #report(move: Move) {
    try {
      return await this.write(move);
    } catch (error) {
      if (move.next === undefined || !isOutOfRoom(error)) throw error;
      return await this.write({ ...move, next: undefined });
    }
  }

  #toFinishFields(own: Removal, workers: Removal) {
    const metricPoints = toCount(this.options.metrics?.maxDataPoints);
    return { retention: toRetention(own === undefined ? workers : own), metricPoints };
  }

  async moveToCompleted(
    ...[job, value, removal, token, fetchNext]: [
      Pick<MinimalJob, 'id'>,
      unknown,
      Removal,
      string,
      boolean,
    ]
  ): Promise<Finished> {
    const fields = this.#toFinishFields(removal, this.options.removeOnComplete);
    const to = { type: 'completed', result: JSON.stringify(value) ?? 'null', ...fields } as const;
    const options = { command: 'moveToFinished', token, fetchNext };
    return await this.#move(job.id ?? '', to, options).catch(rethrowAsFinal);
  }

  async moveToFailed(
    ...[job, reason, removal, token, fetchNext, updates]: [
      Pick<MinimalJob, 'id'>,
      string,
      Removal,
      string,
      boolean,
      Record<string, unknown>?,
    ]
  ): Promise<Finished> {
    const to = {
      type: 'failed',
      ...this.#toFinishFields(removal, this.options.removeOnFail),
    } as const;
    const failure = toFailure(reason, updates);
    return await this.#move(job.id ?? '', to, {
      command: 'moveToFinished',
      token,
      fetchNext,
      failure,
    });
  }

  async moveToDelayed(
    ...[jobId, timestamp, delay, token = '0', options = {}]: [
      string,
      number,
      number,
      string?,
      MoveToDelayedOpts?,
    ]
  ): Promise<unknown[]> {
    const { skipAttempt, fieldsToUpdate: updates, fetchNext } = options;
    const failure = skipAttempt ? undefined : toFailure(updates?.['failedReason'], updates);
    const to = { type: 'delayed', delayMs: toCount(delay) } as const;
    const { result } = await this.#move(jobId, to, {
      command: 'moveToDelayed',
      token,
      failure,
      fetchNext,
      atMs: toCount(timestamp),
    });
    if (result[0]) return result;
    // BullMQ expects nothing here without a job, so the next wait reports the time.
    const [, , waitMs = 0, dueAtMs = 0] = result as (number | undefined)[];
    if (waitMs > 0) this.unreportedDueAtMs = Date.now() + waitMs;
    else if (dueAtMs > 0) this.unreportedDueAtMs = dueAtMs;
    return [];
  }

  async retryJob(
    jobId: string,
    lifo: boolean,
    token = '0',
    { fieldsToUpdate: updates }: RetryJobOpts = {},
  ): Promise<void> {
    const failure = toFailure(updates?.['failedReason'], updates);
    await this.#move(
      jobId,
      { type: 'retried', isLifo: Boolean(lifo) },
      { command: 'retryJob', token, failure },
    );
  }

  async moveJobFromActiveToWait(jobId: string, token = '0'): Promise<number> {
    return (
      await this.#move(jobId, { type: 'waiting' }, { command: 'moveJobFromActiveToWait', token })
    ).windowMs;
  }

  async moveToWaitingChildren(
    jobId: string,
    token: string,
    options: MoveToWaitingChildrenOpts = {},
  ): Promise<boolean> {
    const child = options.child && {
      queue: unqualify(options.child.queue),
      id: String(options.child.id),
    };
    return (
      (
        await this.#move(
          jobId,
          { type: 'children', child },
          { command: 'moveToWaitingChildren', token },
        )
      ).code === 0
    );
  }

  extendLocks(jobIds: string[], tokens: string[], duration: number): Promise<string[]> {
    const locks = jobIds.map((id, index) => ({
      id: String(id),
      token: String(tokens[index] ?? ''),
    }));
    return this.#locks.listLost(this.#extend(locks, Math.max(1, toCount(duration, yearMs))));
  }

  /** Returns the IDs of the jobs whose locks are lost. */
  async #extend(
    all: readonly { readonly id: string; readonly token: string }[],
    lockMs: number,
  ): Promise<string[]> {
    const pages: Promise<string[]>[] = [];
    for (let start = 0; start < all.length; start += jobsPerClaimMax) {
      const locks = all
        .slice(start, start + jobsPerClaimMax)
        .map(({ id, token }) => ({ id, token }));
      const page = this.write({ op: 'bullmq.extend', queue: this.queue, locks, lockMs });
      pages.push(page.then(({ lost }) => lost.flatMap(index => locks[index]?.id ?? [])));
    }
    return (await Promise.all(pages)).flat();
  }

  async extendLock(jobId: string, token: string, duration: number): Promise<number> {
    return 1 - (await this.extendLocks([jobId], [token], duration)).length;
  }

  async moveStalledJobsToWait(): Promise<string[]> {
    const stallsMax = toCount(this.options.maxStalledCount ?? 1);
    return [...(await this.write({ op: 'bullmq.recover', queue: this.queue, stallsMax })).ids];
  }
}
