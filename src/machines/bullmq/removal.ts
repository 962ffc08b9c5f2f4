import { featureLevels } from '../../common/feature-levels.ts';
import type { Draft } from '../contract/draft.ts';
import type { BullRetention } from '../jobs/bull/bull-fields.ts';
import { isOwnJob } from '../jobs/bull/bull-job.ts';
import { rememberDoneIdOnCommit } from '../jobs/done-ids.ts';
import { holdsGroup, isWaiting, type JobRecord, updateJob } from '../jobs/job.ts';
import { dropIdleGroup, removeJob } from '../jobs/lifecycle.ts';
import { skippedJobsMax } from '../jobs/retention.ts';
import { jobsSlot, replaceJob } from '../jobs/state.ts';
import { countSteps } from '../jobs/steps/step-store.ts';
import {
  forgetChildren,
  hasChildren,
  releaseIfChildrenEnded,
  unlinkFromParent,
} from './children.ts';
import { dropHeldKey } from './deduplication.ts';
import { getBullFields } from './job-view.ts';
import { getProgress } from './progress.ts';

export type RemovalOptions = {
  /** A key with a time limit outlives a job that retention removes. */
  readonly keepsKey?: boolean;
  /** A parent in the same queue that waited only for this job is removed too, instead of running. */
  readonly takesParent?: boolean;
};

/** Whether a job of our own API waits for this job, or needs its result. */
export const hasDependents = (draft: Draft, { number }: JobRecord): boolean =>
  draft.get(jobsSlot).table.dependentsOf(number) !== undefined;

/** Whether an unfinished job stays unless a request names it: another needs it, or it has steps. */
export const isNeeded = (draft: Draft, job: JobRecord): boolean =>
  hasDependents(draft, job) ||
  (draft.level >= featureLevels.sharedJobRules &&
    isWaiting(job) &&
    countSteps(draft.get(jobsSlot), job.number) > 0);

/** Removes a job, without an event. */
export function dropJob(draft: Draft, first: JobRecord, options: RemovalOptions = {}): void {
  for (let job: JobRecord | undefined = first; job !== undefined;) {
    getProgress(draft).droppedJobs.add(job.number);
    removeJob(draft, job);
    dropIdleGroup(draft, job);
    job = cleanUpAfter(draft, job, options);
  }
}

/** Removes what refers to a removed job. Returns its parent if that must be removed too. */
export function cleanUpAfter(
  draft: Draft,
  job: JobRecord,
  { keepsKey = false, takesParent = false }: RemovalOptions,
): JobRecord | undefined {
  if (!keepsKey) dropHeldKey(draft, job);
  forgetChildren(draft, job);
  const parent = unlinkFromParent(draft, job);
  if (parent?.state !== 'blocked' || hasChildren(draft, parent, 'unprocessed')) return undefined;
  if (takesParent && parent.queue === job.queue && !isNeeded(draft, parent)) return parent;
  releaseIfChildrenEnded(draft, parent, getProgress(draft).atMs);
  return undefined;
}

/** Each finished job removes at most this many older ones. */
export const evictionsPerJobMax = 1000;

/** Applies the retention options of a job that has just finished. */
export function applyRetention(draft: Draft, job: JobRecord, retention: BullRetention): void {
  if (retention.count !== 0) evictOldest(draft, job, retention);
  else if (!isRetained(draft, job)) evictJob(draft, job);
}

/** Whether the queue's own retention would keep the finished job too. */
const isRetained = (draft: Draft, job: JobRecord): boolean =>
  hasDependents(draft, job) ||
  (draft.level >= featureLevels.sharedJobRules &&
    (holdsGroup(job) || draft.get(jobsSlot).table.isNeededForRetry(job.number)));

function evictJob(draft: Draft, job: JobRecord): void {
  dropJob(draft, job, { keepsKey: true });
  if (draft.level >= featureLevels.sharedJobRules && job.state === 'done' && isOwnJob(job))
    rememberDoneIdOnCommit(draft, job);
}

function evictOldest(draft: Draft, job: JobRecord, retention: BullRetention): void {
  let skipsLeft = draft.level >= featureLevels.sharedJobRules ? skippedJobsMax : 0;
  for (const oldest of listExcessJobs(draft, job, retention)) {
    if (!isRetained(draft, oldest)) evictJob(draft, oldest);
    // A job's sort key is what marks it as the holder of its group.
    else if (skipsLeft === 0 || holdsGroup(oldest)) return;
    else {
      // It may stay for good, and would keep every younger job if it stayed first.
      replaceJob(draft, oldest, updateJob(oldest, { sortKey: draft.nextToken() }));
      skipsLeft -= 1;
    }
  }
}

/** Yields the first job in the state of `job`, for as long as that is one too many or too old. */
function* listExcessJobs(
  draft: Draft,
  job: JobRecord,
  { count = Number.POSITIVE_INFINITY, ageMs, limit = evictionsPerJobMax }: BullRetention,
): Generator<JobRecord> {
  const { table } = draft.get(jobsSlot);
  if (job.state === 'ready') return;
  const { finishedAtMs } = getBullFields(table, job);
  for (let evicted = 0; evicted < evictionsPerJobMax; evicted += 1) {
    const jobs = table.queue(job.queue)?.getJobs(job.state);
    const oldest = table.get(jobs?.first?.[1] ?? 0);
    if (jobs === undefined || oldest === undefined) return;
    // The parent of a job that finished later in this transaction has not got its result yet.
    if (oldest.sortKey > job.sortKey) return;
    const isOld =
      ageMs !== undefined && getBullFields(table, oldest).finishedAtMs <= finishedAtMs - ageMs;
    if (jobs.size <= count && !(isOld && evicted < limit)) return;
    yield oldest;
  }
}
