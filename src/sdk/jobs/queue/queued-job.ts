import type { AddedJob, JobBackend } from '../backend/backend.ts';
import { unsupportedAddedJobFields, unsupportedJobMethods } from '../bullmq/advice.ts';
import {
  describeRejectedFields,
  describeRejectedMethods,
  rejectUsage,
} from '../bullmq/unsupported.ts';
import { describeFailure, readFinishedJob } from './job-reads.ts';

/** A job that has been added. `state` is its state at that time. */
export type QueuedJob<Result = unknown> = AddedJob & {
  /**
   * Resolves with the job's result, and rejects if the job ends without success. For a time limit,
   * use `Queue.finished`.
   */
  waitUntilFinished(): Promise<Result>;
};

const rejectedMembers = {
  ...describeRejectedMethods('job', unsupportedJobMethods),
  ...describeRejectedFields('job', unsupportedAddedJobFields),
};

/** The added members are not enumerable, so the job still prints and compares as `{ id, state }`. */
export function toQueuedJob<Result>(backend: JobBackend, added: AddedJob): QueuedJob<Result> {
  const waitUntilFinished = async (...args: unknown[]): Promise<unknown> => {
    if (args.length > 0)
      rejectUsage('job.waitUntilFinished with arguments', 'use queue.finished(id, { waitMs })');
    const job = await readFinishedJob(backend, added.id);
    if (job.state === 'done') return job.result;
    throw new Error(describeFailure({ ...job.attempts.at(-1), state: job.state }));
  };
  return Object.defineProperties(added, {
    ...rejectedMembers,
    waitUntilFinished: { value: waitUntilFinished, writable: true, configurable: true },
  }) as QueuedJob<Result>;
}
