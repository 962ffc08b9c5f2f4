import { count, enumeration, list, optional } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { type Draft, getState } from '../../contract/draft.ts';
import { operation } from '../../contract/machine.ts';
import { noResultBytes, stringBytes, sumBytes } from '../../contract/memory-estimate.ts';
import { needs } from '../../contract/permission.ts';
import { remedyWithReserve } from '../../contract/when-full.ts';
import { getJobId, isRetrying, isWaiting, type JobRecord, jobIdCodec } from '../job.ts';
import { dropIdleGroup, removeJob } from '../lifecycle.ts';
import { needsJobs } from '../permissions.ts';
import { jobsSlot } from '../state.ts';
import { countSteps } from '../steps/step-store.ts';
import {
  estimateSelection,
  isKeptForRetry,
  jobCursorCodec,
  jobsPerActionMax,
  selectJobs,
  selector,
} from './admin-operations.ts';

/**
 * Deletes a waiting or finished job, unless a worker holds it or an unfinished job depends on it.
 */
function tryDelete(draft: Draft, job: JobRecord): 'deleted' | 'claimed' | 'hasDependents' {
  if (job.state === 'claimed') return 'claimed';
  // A dependent job would wait forever, or run without this job's result.
  if (draft.get(jobsSlot).table.dependentsOf(job.number) !== undefined) return 'hasDependents';
  removeJob(draft, job);
  dropIdleGroup(draft, job);
  return 'deleted';
}

export const deleteJob = operation({
  code: 12,
  since: featureLevels.jobExtensions,
  input: { id: jobIdCodec },
  output: { type: enumeration('deleted', 'claimed', 'hasDependents', 'notFound') },
  permission: ({ id }, states) => needsJobs('manage', [id], states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: ({ id }, states) => 1 + getState(states, jobsSlot).table.countPrerequisites(id),
  apply: (draft, { id }) => {
    const job = draft.get(jobsSlot).table.find(id);
    return { type: job === undefined ? ('notFound' as const) : tryDelete(draft, job) };
  },
  text: ({ id }) => `JOBS DELETE ${quoteToken(id)}`,
});

/** Whether the job waits to continue. The state `failed` has only such jobs, so it selects them. */
const isHalfDone = (draft: Draft, job: JobRecord): boolean =>
  draft.level >= featureLevels.boundedBulkActions &&
  isWaiting(job) &&
  job.state !== 'failed' &&
  (isRetrying(job) || job.run.attempts.length + countSteps(draft.get(jobsSlot), job.number) > 0);

/** Whether `clean` skips the job. BullMQ's `clean` and `drain` skip it too. */
export const isSparedInBulk = (draft: Draft, job: JobRecord): boolean =>
  isHalfDone(draft, job) || isKeptForRetry(draft.get(jobsSlot), draft.level, job);

/** Deletes up to `limit` of the jobs, skips those that are still needed, and returns the deleted IDs. */
export function deleteUnneeded(draft: Draft, jobs: readonly JobRecord[], limit: number): string[] {
  const ids: string[] = [];
  for (const job of jobs) {
    if (isSparedInBulk(draft, job)) continue;
    if (ids.length < limit && tryDelete(draft, job) === 'deleted') ids.push(getJobId(job));
  }
  return ids;
}

/** Deletes up to `limit` matching jobs from one page, in queue order. `next` continues after the page. */
export const clean = operation({
  code: 13,
  since: featureLevels.jobExtensions,
  input: { ...selector, limit: count({ min: 1, max: jobsPerActionMax }) },
  output: { ids: list(jobIdCodec, { max: jobsPerActionMax }), next: optional(jobCursorCodec) },
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: ({ ids }) => sumBytes(ids, stringBytes),
  cost: estimateSelection,
  apply: (draft, { limit, ...selection }) => {
    const { jobs, next } = selectJobs(draft.get(jobsSlot), selection, draft.at.wallMs);
    return { ids: deleteUnneeded(draft, jobs, limit), next };
  },
  text: ({ queue, state }) => `JOBS CLEAN ${quoteToken(queue)} ${state}`,
});
