import type { ValueOf, ValuesOf } from '../../../common/codec/codec.ts';
import { count, enumeration, fields, list, optional } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { type Draft, getState, type States } from '../../contract/draft.ts';
import { operation, query } from '../../contract/machine.ts';
import { noResultBytes, resultWeights } from '../../contract/memory-estimate.ts';
import { needs } from '../../contract/permission.ts';
import { remedyWithReserve } from '../../contract/when-full.ts';
import { isTerminal, type JobRecord, jobIdCodec, jobStateCodec, queueNameCodec } from '../job.ts';
import type { JobTable } from '../job-table.ts';
import { cancelJob, makeReady, removeJob, retryJob } from '../lifecycle.ts';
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
  retry: job => isTerminal(job) && job.state !== 'done',
  promote: ({ state }) => state === 'scheduled' || state === 'failed',
  remove: isTerminal,
};
const actionHandlers: Readonly<Record<AdminAction, (draft: Draft, job: JobRecord) => void>> = {
  cancel: cancelJob,
  retry: retryJob,
  promote: makeReady,
  remove: removeJob,
};

/** Like `isActionAllowed`, but also forbids removing a job whose dependents still need its result. */
const isEligibleFor =
  (action: AdminAction, table: JobTable) =>
  (job: JobRecord): boolean =>
    isActionAllowed[action](job) &&
    (action !== 'remove' || table.dependentsOf(job.number) === undefined);

const outcomeCodec = fields({
  /** `unfit` means that the job's state does not allow the action. */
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
  if (!isEligibleFor(action, table)(job)) return { type: 'unfit', state: job.state };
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
type JobSelector = ValuesOf<typeof selector>;

/** Scans one page of jobs. Returns those that match the selector, and the next cursor. */
export function selectJobs(
  { table }: JobsState,
  { queue, state, olderThanMs, from }: JobSelector,
  wallMs: number,
): { readonly jobs: readonly JobRecord[]; readonly next: JobCursor | undefined } {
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
    const state = draft.get(jobsSlot);
    const { jobs, next } = selectJobs(state, selector, draft.at.wallMs);
    const eligibleJobs = jobs.filter(isEligibleFor(action, state.table));
    for (const job of eligibleJobs) actionHandlers[action](draft, job);
    return { count: eligibleJobs.length, next };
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
    return { count: jobs.filter(isEligibleFor(action, state.table)).length, next };
  },
});
