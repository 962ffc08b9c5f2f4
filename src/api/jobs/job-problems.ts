import { ClusterError } from '../../common/errors/cluster-error.ts';
import { formatDuration } from '../../common/format-duration.ts';
import { type JobState, jobStates } from '../../machines/jobs/job.ts';
import {
  type AdminAction,
  isActionAllowed,
} from '../../machines/jobs/operations/admin-operations.ts';
import type { ResultFor } from '../core/operation-result.ts';
import { RequestProblem } from '../core/problem.ts';

export const jobNotFoundProblem = (id: string): RequestProblem =>
  new RequestProblem(
    'jobNotFound',
    `there is no job ${JSON.stringify(id)}: it never existed or has been removed`,
    'GET /v1/jobs lists the jobs.',
  );

/** The error of a wait for a job that ended in `state`, but was removed before it could be read. */
export const removedJobProblem = (id: string, state: string): RequestProblem =>
  new RequestProblem(
    'jobNotFound',
    `job ${JSON.stringify(id)} ended as ${state}, but does not exist any more: it was removed before its result could be read`,
    'Keep finished jobs longer, with the queue settings "keep" and "keepMs".',
    { reason: state },
  );

export const foreignJobProblem = (id: string, owner: string, queue: string): RequestProblem =>
  new RequestProblem(
    'jobNotFound',
    `the job ${JSON.stringify(id)} belongs to the queue ${JSON.stringify(owner)}, not to ${JSON.stringify(queue)}`,
    "Nothing was changed. Use the job's own queue.",
  );

/** The error for a worker whose claim token does not match the job's current claim. */
export const staleTokenProblem = (id: string, isCancelled: boolean): RequestProblem =>
  new RequestProblem(
    'staleToken',
    isCancelled
      ? `the job ${JSON.stringify(id)} was cancelled, so its token is no longer valid`
      : `the token does not hold the job ${JSON.stringify(id)}: the attempt has ended or its ` +
          'lease has expired',
    'Nothing was changed. Stop working on this job and claim another.',
  );

/** Lists the job states in which `action` is allowed. */
export const formatAllowedStates = (action: AdminAction): string =>
  jobStates.filter(state => isActionAllowed[action]({ state })).join(', ');

const wrongStateProblem = (state: JobState | undefined, action: AdminAction): RequestProblem =>
  new RequestProblem(
    'wrongState',
    `the job is ${state}; "${action}" requires one of these states: ${formatAllowedStates(action)}`,
    "Check the job's state with GET /v1/jobs/{id}.",
  );

export const prerequisiteRemovedText = [
  'wrongState',
  'the job cannot be retried: one of its prerequisites has been removed, and its result with it',
  'Nothing was changed. Remove the job, and add it again with its prerequisites.',
] as const;

/** Returns a job's state after an action, or throws why the action was refused. */
export function requireActionDone(
  id: string,
  action: AdminAction,
  { outcomes }: ResultFor<'jobs.steer'>,
): JobState {
  const { type, state } = outcomes[0] ?? {};
  if (state === undefined) throw jobNotFoundProblem(id);
  if (type === 'unfit' && action === 'retry' && isActionAllowed.retry({ state }))
    throw new RequestProblem(...prerequisiteRemovedText);
  // Cancelling is idempotent.
  if (type === 'unfit' && !(action === 'cancel' && state === 'cancelled'))
    throw wrongStateProblem(state, action);
  return state;
}

export const scheduleNotFound = (id: string): RequestProblem =>
  new RequestProblem(
    'scheduleNotFound',
    `there is no schedule ${JSON.stringify(id)}`,
    'List the schedules with GET /v1/schedules.',
  );

export const formatJobIndex = (index: string): string => `job ${index} (counted from 0)`;

/** Takes the words of the abort reason. Only a remembered ID has `remainingMs`. */
export function describeIdConflict(index = '', remainingMs?: string) {
  const job = index === '' ? 'the job' : formatJobIndex(index);
  const content = 'a different queue, type or payload';
  if (remainingMs === undefined)
    return [
      'idConflict',
      `${job} has the ID of an existing job with ${content}`,
      'Choose another ID, or read the existing job with GET /v1/jobs/{id}.',
    ] as const;
  return [
    'idConflict',
    `${job} has the ID of a done job with ${content}; retention has removed that job, but its ID stays taken for up to ${formatDuration(Number(remainingMs))} more`,
    'Choose another ID, or add the job after that time. The ID cannot be freed earlier.',
  ] as const;
}

export const scheduleTakenText = [
  'idConflict',
  'a schedule with this ID belongs to another queue',
  'Schedule IDs are cluster-wide. Choose another ID, or delete that schedule first.',
] as const;

/** A bulk action failed after it had changed `count` jobs, so it must not count as rejected. */
export const partialBulkError = (count: number, { message }: Error): ClusterError =>
  new ClusterError('outcomeUnknown', `the bulk action stopped after ${count} jobs: ${message}`);
