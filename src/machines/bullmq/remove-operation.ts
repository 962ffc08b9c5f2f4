import { count, enumeration, integer } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { createRowCounter, runToEnd, type Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { type Draft, getState, type States } from '../contract/draft.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { bullJobRefFields } from '../jobs/bull/bull-fields.ts';
import { type ChildStatus, listChildren } from '../jobs/bull/bull-links.ts';
import { isTerminal, type JobRecord } from '../jobs/job.ts';
import { needsQueues } from '../jobs/permissions.ts';
import { jobsSlot } from '../jobs/state.ts';
import { emitRemoval } from './events.ts';
import { isLocked } from './fetch.ts';
import { followedOperation, followJobChanges } from './follow.ts';
import { codes, findJob, getJob } from './job-view.ts';
import { dropJob, hasDependents } from './removal.ts';
import { findOwningScheduler } from './scheduler-jobs.ts';
import { bullmqSlot, type JobRef } from './state.ts';

/** All other writes wait while a flow is removed. */
export const removedJobsMax = 50_000;
/** The codes for a job that a worker holds or another job needs, and for too many descendants. */
export const inUseCode = 1;
export const tooLargeCode = 2;

/** Lists a job's descendants, parents first, and at most one more than `removedJobsMax`. */
function* listDescendants(
  states: States,
  root: JobRecord,
  status?: ChildStatus,
  isIncluded: (job: JobRecord) => boolean = () => true,
): Steps<JobRecord[]> {
  const { table } = getState(states, jobsSlot);
  // A map also ends the walk if jobs are each other's parents.
  const jobs = new Map([[root.number, root]]);
  const isStepOver = createRowCounter();
  for (const parent of jobs.keys()) {
    if (isStepOver()) yield;
    for (const link of listChildren(getState(states, bullmqSlot), parent, status)) {
      const child = findJob(table, link);
      if (child !== undefined && isIncluded(child)) jobs.set(child.number, child);
      if (jobs.size > removedJobsMax + 1) return [...jobs.values()].slice(1);
      if (isStepOver()) yield;
    }
  }
  return [...jobs.values()].slice(1);
}

/** Counting the descendants would cost as much as removing them, so all links count. */
function estimateRemoval(ref: JobRef, states: States): number {
  const state = getState(states, bullmqSlot);
  const root = findJob(getState(states, jobsSlot).table, ref);
  const [firstChild] = root === undefined ? [] : listChildren(state, root.number);
  return firstChild === undefined ? 1 : Math.min(state.links.size, removedJobsMax);
}

/** Removes a job, the job with all its descendants, or its descendants that have not started. */
export const remove = followedOperation({
  code: 8,
  since: featureLevels.bullmq,
  input: { ...bullJobRefFields, atMs: count(), scope: enumeration('job', 'flow', 'unprocessed') },
  output: { code: integer },
  permission: ({ scope, ...ref }, states) => {
    const needsDescendants = () => {
      const root = scope === 'job' ? undefined : findJob(getState(states, jobsSlot).table, ref);
      const jobs = root === undefined ? [] : runToEnd(listDescendants(states, root));
      return needsQueues(
        'manage',
        jobs.map(({ queue }) => queue),
        needs.hiddenQueue,
      );
    };
    return needs.all([
      needs.queue('manage', ref.queue),
      needs.lookedUp(needs.queue('manage', ''), needsDescendants),
    ]);
  },
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRemoval,
  *apply(draft, { scope, ...ref }) {
    const root = getJob(draft, ref);
    if (root === undefined) return { code: codes.ok };
    const isInUse = (job: JobRecord): boolean =>
      isLocked(job, draft.at.nowMs) || hasDependents(draft, job);
    if (scope === 'unprocessed') {
      const isIdle = (job: JobRecord): boolean => !isInUse(job) && !isTerminal(job);
      const idleJobs = yield* listDescendants(draft.states, root, 'unprocessed', isIdle);
      return { code: yield* removeAll(draft, idleJobs) };
    }
    if (findOwningScheduler(draft.get(bullmqSlot), root) !== undefined)
      return { code: codes.scheduled };
    const jobs = [root, ...(scope === 'flow' ? yield* listDescendants(draft.states, root) : [])];
    return { code: jobs.some(isInUse) ? inUseCode : yield* removeAll(draft, jobs) };
  },
  text: ({ queue, id, scope }) => `BULLMQ REMOVE ${quoteToken(queue)} ${quoteToken(id)} ${scope}`,
});

/** Parents go first, so that the removal of its children releases none of them. */
function* removeAll(draft: Draft, jobs: readonly JobRecord[]): Steps<number> {
  if (jobs.length > removedJobsMax) return tooLargeCode;
  const isStepOver = createRowCounter();
  for (const { number } of jobs) {
    if (isStepOver()) yield;
    const job = draft.get(jobsSlot).table.get(number);
    if (job === undefined) continue;
    dropJob(draft, job);
    followJobChanges(draft);
    emitRemoval(draft, job);
  }
  return codes.ok;
}
