import { z } from 'zod';
import { assertArgument } from '../../../common/errors/arguments.ts';
import { guardMethods } from '../../../common/errors/surplus-arguments.ts';
import { isTerminal } from '../../../machines/jobs/job.ts';
import { describeAssignableField } from '../assignable-field.ts';
import type { AddedJob, JobBackend } from '../backend/backend.ts';
import { unsupportedJobMembers } from '../bullmq/advice.ts';
import { type BullMqState, bullMqStateOf } from '../bullmq/states.ts';
import { rejectMembers } from '../bullmq/unsupported.ts';
import {
  describeFailure,
  readDependencies,
  readFinishedJob,
  readJob,
  toChildrenValues,
} from './job-reads.ts';
import { retryJob } from './retry-job.ts';

/* Not a private field, because `toQueuedJob` puts these methods on a plain object. */
const backendKey = Symbol('backend');
const getBackend = (job: object): JobBackend => Reflect.get(job, backendKey);

/** The methods of every job object. Their names and results follow BullMQ. */
export abstract class JobHandle<Result = unknown> {
  abstract readonly id: string;

  constructor(backend: JobBackend) {
    Object.defineProperty(this, backendKey, { value: backend });
  }

  /** Reads the job's current state, in BullMQ's terms. */
  async getState(): Promise<BullMqState | 'unknown'> {
    const job = await readJob(getBackend(this), this.id);
    return job === undefined ? 'unknown' : bullMqStateOf[job.state];
  }

  async isWaiting(): Promise<boolean> {
    return (await this.getState()) === 'waiting';
  }

  async isWaitingChildren(): Promise<boolean> {
    return (await this.getState()) === 'waiting-children';
  }

  async isActive(): Promise<boolean> {
    return (await this.getState()) === 'active';
  }

  async isDelayed(): Promise<boolean> {
    return (await this.getState()) === 'delayed';
  }

  async isCompleted(): Promise<boolean> {
    return (await this.getState()) === 'completed';
  }

  async isFailed(): Promise<boolean> {
    return (await this.getState()) === 'failed';
  }

  /**
   * Resolves with the job's result. Rejects if the job ends without success, or has not ended after
   * `waitMs` (default: no limit). The first argument, BullMQ's QueueEvents, is not needed.
   */
  async waitUntilFinished(events?: object, waitMs?: number): Promise<Result> {
    const call = 'Job.waitUntilFinished';
    assertArgument(
      call,
      'events',
      z.object({}, { error: 'expected a QueueEvents or undefined' }).nullish(),
      events,
    );
    assertArgument(call, 'waitMs', z.number().min(0).optional(), waitMs);
    const job = await readFinishedJob(getBackend(this), this.id, waitMs || undefined);
    if (job.state === 'done') return job.result as Result;
    if (!isTerminal(job)) throw new Error(`job ${job.id} is still ${job.state} after ${waitMs} ms`);
    throw new Error(describeFailure({ ...job.attempts.at(-1), state: job.state }));
  }

  /** Returns the results of the `done` jobs that this job depends on, by job ID. */
  async getChildrenValues<Value = unknown>(): Promise<Record<string, Value>> {
    return toChildrenValues(await readDependencies(getBackend(this), this.id));
  }

  /** Removes the job. Rejects if a worker holds it or an unfinished job depends on it. */
  remove(): Promise<void> {
    return getBackend(this).admin.remove(this.id);
  }

  /** Requeues the job after it has ended without success. */
  retry(): Promise<void> {
    return retryJob(getBackend(this), this.id);
  }

  /** Makes a delayed job ready to run now. */
  async promote(): Promise<void> {
    await getBackend(this).applyAction(this.id, 'promote');
  }
}
guardMethods(JobHandle.prototype, 'Job', { waitUntilFinished: 2 });
rejectMembers(JobHandle.prototype, 'Job', {
  ...unsupportedJobMembers,
  log: 'only the job that a handler receives can write to its log',
  updateProgress: 'only the job that a handler receives can report progress',
});

/** A job that has been added. `state` is its state at that time. */
export type QueuedJob<Data = unknown, Result = unknown, Type extends string = string> = AddedJob &
  JobHandle<Result> & {
    /** The type and data that were passed to `add`, even if the job was a duplicate. */
    readonly name: Type;
    readonly data: Data;
  };

const { constructor: _, ...methods } = Object.getOwnPropertyDescriptors(JobHandle.prototype);

/** The added members are not enumerable, so the job still prints and compares as `{ id, state }`. */
export const toQueuedJob = <Data, Result, Type extends string>(
  backend: JobBackend,
  added: AddedJob,
  { type, data }: { readonly type: Type; readonly data: Data },
): QueuedJob<Data, Result, Type> =>
  Object.defineProperties(Object.defineProperties(added, methods), {
    [backendKey]: { value: backend },
    name: describeAssignableField('name', () => type),
    data: describeAssignableField('data', () => data),
  }) as QueuedJob<Data, Result, Type>;
