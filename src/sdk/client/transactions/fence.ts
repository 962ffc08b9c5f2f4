import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import {
  type Check,
  integer,
  isRecord,
  nonEmptyText,
  object,
  reject,
} from '../arguments/checks.ts';

/** One attempt of a job: the job's ID, and the token of its claim. */
export type JobFence = { readonly job: string; readonly token: number };

/** A held lock, a leadership or an attempt of a job. */
export type Fence = { readonly name: string; readonly token: number } | JobFence;

const checkJobFence = object<JobFence>({ job: nonEmptyText, token: integer(0) });

/** Checks a value if it stands for a job, and returns whether it does. */
export function checkIfJobFence(value: unknown, path: string): boolean {
  if (!isRecord(value)) return false;
  // Some jobs have a name and a token, like a lock.
  if ('queue' in value && 'id' in value) {
    const message = `${path} is a job; pass the "fence" of the handler's second argument, or { job: job.id, token: job.token }`;
    throw new InvalidArgumentError(message);
  }
  if (!('job' in value)) return false;
  checkJobFence(value, path);
  return true;
}

export const checkFence: Check = (value, path) => {
  if (checkIfJobFence(value, path)) return;
  if (
    !isRecord(value) ||
    typeof value['name'] !== 'string' ||
    !Number.isSafeInteger(value['token'])
  )
    reject(path, value, 'a held lock { name, token } or a held job { job, token }');
};

/** Returns the operation that aborts its transaction once the fence is lost. */
export const encodeFence = (fence: Fence): object =>
  'job' in fence
    ? { op: 'guard', job: fence.job, token: fence.token }
    : { op: 'guard', lock: fence.name, token: fence.token };

/**
 * Returns the position of the fence's guard in a branch. It comes last, so that errors name the
 * caller's positions, but before an operation on its own job, which may end the attempt.
 */
export function placeGuard(branch: readonly object[], fence: Fence): number {
  const index = 'job' in fence ? branch.findIndex(body => Object(body).job === fence.job) : -1;
  return index < 0 ? branch.length : index;
}
