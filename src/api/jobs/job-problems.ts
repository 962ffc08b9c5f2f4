import { isFit, type Steering } from '../../machines/jobs/admin-operations.ts';
import { type JobState, jobStates } from '../../machines/jobs/job.ts';
import { RequestProblem } from '../core/problem.ts';

export const jobNotFound = (id: string): RequestProblem =>
  new RequestProblem(
    'jobNotFound',
    `there is no job ${JSON.stringify(id)}: it never was, or is no longer kept`,
    'GET /v1/jobs lists the jobs.',
  );

/** What a worker says under a token that is not, or no longer, that of the job. */
export const staleJobToken = (id: string, isCancelled: boolean): RequestProblem =>
  new RequestProblem(
    'staleToken',
    isCancelled
      ? `the job ${JSON.stringify(id)} was cancelled, and its token is void`
      : `the token does not hold the job ${JSON.stringify(id)}: it is settled, or was lost in time`,
    'Nothing was changed. Stop working on it, and claim another one.',
  );

/** States in which a job can be steered so. */
export const fitFor = (action: Steering): string =>
  jobStates.filter(state => isFit[action]({ state })).join(', ');

export const wrongState = (state: JobState | undefined, action: Steering): RequestProblem =>
  new RequestProblem(
    'wrongState',
    `the job is ${state}; "${action}" is for those that are ${fitFor(action)}`,
    'GET /v1/jobs/{id} tells all about it.',
  );
