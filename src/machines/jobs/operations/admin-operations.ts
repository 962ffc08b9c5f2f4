import type { ValueOf, ValuesOf } from '../../../common/codec/codec.ts';
import { count, enumeration, fields, list, optional } from '../../../common/codec/codecs.ts';
import { featureLevels, supportedFeatureLevel } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { type Draft, getState, type States } from '../../contract/draft.ts';
import { operation, query } from '../../contract/machine.ts';
import { noResultBytes, resultWeights } from '../../contract/memory-estimate.ts';
import { needs } from '../../contract/permission.ts';
import { remedyWithReserve } from '../../contract/when-full.ts';
import {
  isTerminal,
  isUnsuccessful,
  type JobRecord,
  jobIdCodec,
  jobStateCodec,
  queueNameCodec,
} from '../job.ts';
import { cancelJob, lacksPrerequisite, makeReady, removeJob, retryJob } from '../lifecycle.ts';
import { needsJobs } from '../permissions.ts';
import type { JobCursor } from '../queue-index.ts';
import { type JobsState, jobsSlot } from '../state.ts';

/** Maximum number of jobs that one admin operation handles. Clients paginate beyond that. */
export const jobsPerActionMax = 1000;

/**
 * Admin actions on jobs. `retry` requeues a job that ended without success, `promote` skips a delay
 * or backoff, and `remove` deletes a job in a terminal state.
 */
export const adminActionCodec = enumeration('cancel', 'retry', 'promote', 'remove');
export type AdminAction = ValueOf<typeof adminActionCodec>;

/** For each action, whether the job's current state allows it. */
export const isActionAllowed: Readonly<
  Record<AdminAction, (job: Pick<JobRecord, 'state'>) => boolean>
> = {
  cancel: job => !isTerminal(job),
  retry: isUnsuccessful,
  promote: ({ state }) => state === 'scheduled' || state === 'failed',
  remove: isTerminal,
};
const actionHandlers: Readonly<Record<AdminAction, (draft: Draft, job: JobRecord) => void>> = {
  cancel: cancelJob,
  retry: retryJob,
  promote: makeReady,
  remove: removeJob,
};

/** Like `isActionAllowed`, but also keeps a job from running without the result of a prerequisite. */
function isEligible(state: JobsState, level: number, action: AdminAction, job: JobRecord): boolean {
  if (!isActionAllowed[action](job)) return false;
  if (action === 'retry') return level < featureLevels.keptJobs || !lacksPrerequisite(state, job);
  return action !== 'remove' || state.table.dependentsOf(job.number) === undefined;
}

/** Whether a bulk removal skips the job, because the retry of another job needs its result. */
export const isKeptForRetry = ({ table }: JobsState, level: number, job: JobRecord): boolean =>
  level >= featureLevels.keptJobs && job.state === 'done' && table.isNeededForRetry(job.number);

const isEligibleInBulk =
  (state: JobsState, level: number, action: AdminAction) =>
  (job: JobRecord): boolean =>
    isEligible(state, level, action, job) && !isKeptForRetry(state, level, job);

const outcomeCodec = fields({
  /** `unfit` means that the job's state, dependents or prerequisites do not allow the action. */
  type: enumeration('done', 'unfit', 'notFound'),
  /** The job's state after the action. Undefined if the job does not exist. */
  state: optional(jobStateCodec),
});

/** Applies an admin action to the given jobs. Each job succeeds or fails independently. */
export const manageJobs = operation({
  code: 4,
  since: featureLevels.jobs,
  input: { action: adminActionCodec, ids: list(jobIdCodec, { max: jobsPerActionMax }) },
  output: { outcomes: list(outcomeCodec, { max: jobsPerActionMax }) },
  permission: ({ ids }, states) => needsJobs('manage', ids, states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: ({ outcomes }) => outcomes.length * resultWeights.jobOutcome,
  cost: ({ ids }) => ids.length,
  apply: (draft, { action, ids }) => ({
    outcomes: ids.map(id => applyAction(draft, action, id)),
  }),
  text: ({ action, ids }) => `JOBS ${action.toUpperCase()} ${ids.map(quoteToken).join(' ')}`,
});

function applyAction(draft: Draft, action: AdminAction, id: string): ValueOf<typeof outcomeCodec> {
  const { table } = draft.get(jobsSlot);
  const job = table.find(id);
  if (job === undefined) return { type: 'notFound', state: undefined };
  if (!isEligible(draft.get(jobsSlot), draft.level, action, job))
    return { type: 'unfit', state: job.state };
  actionHandlers[action](draft, job);
  return { type: 'done', state: table.get(job.number)?.state };
}

/** Cancels or promotes a job, or aborts the transaction. Cancelling is idempotent. */
export const changeJob = operation({
  code: 19,
  since: featureLevels.durableSteps,
  input: { action: enumeration('cancel', 'promote'), id: jobIdCodec },
  output: {},
  permission: ({ id }, states) => needsJobs('manage', [id], states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: ({ id }, states) => 1 + getState(states, jobsSlot).table.countPrerequisites(id),
  apply: (draft, { action, id }) => {
    const { type, state } = applyAction(draft, action, id);
    draft.require(type !== 'notFound', `jobNotFound ${id}`);
    const wasCancelled = action === 'cancel' && state === 'cancelled';
    draft.require(type === 'done' || wasCancelled, `wrongJobState ${state} ${action}`);
    return {};
  },
  text: ({ action, id }) => `JOBS ${action.toUpperCase()} ${quoteToken(id)}`,
});

export const jobCursorCodec = fields({
  /** The priority rank for ready jobs, and otherwise 0. */
  line: count(),
  /** The sort key or job number at which the page starts. */
  place: count(),
});

/** Selects the jobs of a queue that have been in a state for at least `olderThanMs`. */
export const selector = {
  queue: queueNameCodec,
  state: jobStateCodec,
  olderThanMs: count(),
  /** The cursor returned by the previous page. */
  from: jobCursorCodec,
};
export type JobSelector = ValuesOf<typeof selector>;
type JobPage = { readonly jobs: readonly JobRecord[]; readonly next: JobCursor | undefined };

/** Scans one page of jobs. Returns those that match the selector, and the next cursor. */
export function selectJobs(
  { table }: JobsState,
  { queue, state, olderThanMs, from }: JobSelector,
  wallMs: number,
): JobPage {
  const jobs: JobRecord[] = [];
  let scannedCount = 0;
  for (const [cursor, number] of table.queue(queue)?.jobsIn(state, from) ?? []) {
    if (scannedCount === jobsPerActionMax) return { jobs, next: cursor };
    scannedCount += 1;
    const job = table.get(number);
    if (job !== undefined && wallMs - job.changedAtMs >= olderThanMs) jobs.push(job);
  }
  return { jobs, next: undefined };
}

/** The `cost` of an operation that calls `selectJobs`. */
export const estimateSelection = ({ queue, state }: JobSelector, states: States): number =>
  Math.min(getState(states, jobsSlot).table.queue(queue)?.countOf(state) ?? 0, jobsPerActionMax);

/** Applies an admin action to those of the jobs that allow it, and returns their number. */
export function applyToEligible(
  draft: Draft,
  action: AdminAction,
  jobs: readonly JobRecord[],
): number {
  const eligibleJobs = jobs.filter(isEligibleInBulk(draft.get(jobsSlot), draft.level, action));
  for (const job of eligibleJobs) actionHandlers[action](draft, job);
  return eligibleJobs.length;
}

/** Applies an admin action to one page of matching jobs. Repeat from `next` to cover them all. */
export const manageMatchingJobs = operation({
  code: 5,
  since: featureLevels.jobs,
  input: { action: adminActionCodec, ...selector },
  output: { count: count(), next: optional(jobCursorCodec) },
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateSelection,
  apply: (draft, { action, ...selector }) => {
    const { jobs, next } = selectJobs(draft.get(jobsSlot), selector, draft.at.wallMs);
    return { count: applyToEligible(draft, action, jobs), next };
  },
  text: ({ action, queue, state }) =>
    `JOBS ${action.toUpperCase()}_ALL ${quoteToken(queue)} ${state}`,
});

/**
 * Counts the jobs that a bulk admin action (`manageMatchingJobs`) would affect, with the same
 * pagination.
 */
export const countMatchingJobs = query({
  input: { action: adminActionCodec, ...selector },
  output: { count: count(), next: optional(jobCursorCodec) },
  permission: ({ queue }) => needs.queueStatus(queue),
  cost: ({ table }: JobsState) => Math.min(table.size, jobsPerActionMax),
  execute: (state: JobsState, { action, ...selector }, { wallMs }) => {
    const { jobs, next } = selectJobs(state, selector, wallMs);
    return {
      count: jobs.filter(isEligibleInBulk(state, supportedFeatureLevel, action)).length,
      next,
    };
  },
});
