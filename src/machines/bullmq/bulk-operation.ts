import type { ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { count, enumeration, flag, integer, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { createRowCounter, type Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { type Draft, getState, type States } from '../contract/draft.ts';
import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { bullIdCodec } from '../jobs/bull/bull-fields.ts';
import { getQueueSettings } from '../jobs/configure.ts';
import { type JobRecord, queueNameCodec, toQueueKey } from '../jobs/job.ts';
import { isRetryRefused } from '../jobs/lifecycle.ts';
import { isKeptForRetry, jobsPerActionMax } from '../jobs/operations/admin-operations.ts';
import { isSparedInBulk } from '../jobs/operations/delete-operations.ts';
import { jobsSlot } from '../jobs/state.ts';
import { countSteps } from '../jobs/steps/step-store.ts';
import { trimQueueEvents } from './event-stream.ts';
import { emit } from './events.ts';
import { isLocked } from './fetch.ts';
import { followedOperation, followJobChanges } from './follow.ts';
import { countJobs, type ListCursor, listCursorCodec, listJobs } from './job-lists.ts';
import { retryJob } from './job-operations.ts';
import { type BullState, bullStateCodec, getBullFields, getBullId } from './job-view.ts';
import { enqueue } from './placement.ts';
import { changeSettings } from './queue-operation.ts';
import { dropJob, hasDependents, isNeeded } from './removal.ts';
import { findOwningScheduler } from './scheduler-jobs.ts';
import { dropScheduler } from './schedulers.ts';
import {
  bullmqSlot,
  changeState,
  countEvents,
  createQueueRecord,
  getQueueRecord,
  valuesWithPrefix,
} from './state.ts';
import { variants } from './variants.ts';

/** Requeues the jobs that finished until `untilMs`. */
const retry = { state: enumeration('failed', 'completed'), untilMs: count() };
/** Removes the jobs that last finished, started or were added until `untilMs`. */
const clean = { state: bullStateCodec, untilMs: count() };

const actionCodec = variants({
  retry,
  promote: {},
  drain: { includesDelayed: flag },
  clean,
  /** Ends a series of `clean` operations with BullMQ's event. */
  cleaned: { count: count() },
  obliterate: { isForced: flag },
});
type Action = ValueOf<typeof actionCodec>;

const input = {
  queue: queueNameCodec,
  atMs: count(),
  action: actionCodec,
  limit: count({ min: 1, max: jobsPerActionMax }),
};
type Request = ValuesOf<typeof input>;

/** The reasons for which `obliterate` refuses. */
export const notPausedCode = 1;
export const hasActiveJobsCode = 2;
export const hasDependentsCode = 3;

/** Applies an action to up to `limit` jobs of a queue. Repeat it while `hasMore` is set. */
export const steerMany = followedOperation({
  code: 9,
  since: featureLevels.bullmq,
  input,
  /** `ids` lists the jobs that `clean` removed. */
  output: { code: integer, hasMore: flag, ids: list(bullIdCodec, { max: jobsPerActionMax }) },
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: ({ ids }) => sumBytes(ids, stringBytes),
  cost: estimateAction,
  *apply(draft, request) {
    const { queue, action, limit } = request;
    if (action.type === 'cleaned') emit(draft, queue, 'cleaned', 'count', String(action.count));
    const code = action.type === 'obliterate' ? checkObliterate(draft, queue, action.isForced) : 0;
    if (code !== 0) return { code, hasMore: false, ids: [] };
    const { jobs } = yield* selectJobs(draft, request);
    const ids = applyToAll(draft, jobs, action);
    // The jobs that are left may have been needed only by those that are now gone.
    const mayHaveFreedJobs =
      action.type === 'obliterate' &&
      draft.level >= featureLevels.sharedJobRules &&
      jobs.length > 0 &&
      hasJobs(draft, queue);
    const hasMore = jobs.length === limit || mayHaveFreedJobs;
    if (action.type !== 'obliterate' || hasMore) return { code, hasMore, ids };
    return { ...finishObliterate(draft, queue), ids };
  },
  text: ({ queue, action }) => `BULLMQ ${action.type.toUpperCase()}_ALL ${quoteToken(queue)}`,
});

/** The most jobs that one `sweep` examines. Changing it needs a new feature level. */
export const sweptJobsMax = 4000;

/** Like `steerMany`, for one bounded part of a list. Repeat it from `next` to cover the list. */
export const sweep = followedOperation({
  code: 16,
  since: featureLevels.largeBacklogs,
  input: { ...input, action: variants({ retry, clean }), from: optional(listCursorCodec) },
  /** `ids` lists the jobs that `clean` removed. */
  output: {
    count: count(),
    ids: list(bullIdCodec, { max: jobsPerActionMax }),
    next: optional(listCursorCodec),
  },
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: ({ ids }) => sumBytes(ids, stringBytes),
  cost: (request, states) => Math.min(sweptJobsMax, estimateAction(request, states)),
  *apply(draft, request) {
    const { jobs, next } = yield* selectJobs(draft, request, request.from, sweptJobsMax);
    return { count: jobs.length, ids: applyToAll(draft, jobs, request.action), next };
  },
  text: ({ queue, action }) => `BULLMQ ${action.type.toUpperCase()}_ALL ${quoteToken(queue)}`,
});

function listStates(action: Action): readonly BullState[] {
  if ('state' in action) return [action.state];
  if (action.type === 'promote') return ['delayed'];
  if (action.type === 'drain')
    return action.includesDelayed
      ? ['waiting', 'delayed', 'prioritized']
      : ['waiting', 'prioritized'];
  if (action.type === 'cleaned') return [];
  return ['active', 'delayed', 'completed', 'waiting', 'prioritized', 'failed', 'waiting-children'];
}

/** An action with `untilMs` may scan a whole list before it finds a job that is old enough. */
function estimateAction({ queue, action, limit }: Request, states: States): number {
  const index = getState(states, jobsSlot).table.queue(queue);
  const jobCount = listStates(action).reduce((sum, state) => sum + countJobs(index, state), 0);
  if ('untilMs' in action) return jobCount;
  const trimsEvents = action.type === 'obliterate' && jobCount < limit;
  return Math.min(jobCount, limit) + (trimsEvents ? countEvents(states) : 0);
}

/** `next` is the position of the first job that it has not examined. */
function* selectJobs(
  draft: Draft,
  { queue, action, limit }: Request,
  from?: ListCursor,
  scanMax = Number.POSITIVE_INFINITY,
): Steps<{ readonly jobs: JobRecord[]; readonly next: ListCursor | undefined }> {
  const isStepOver = createRowCounter();
  const { table } = draft.get(jobsSlot);
  const jobs: JobRecord[] = [];
  let scanCount = 0;
  for (const state of listStates(action)) {
    for (const [cursor, job] of listJobs(table, queue, state, from)) {
      if (jobs.length === limit || scanCount === scanMax) return { jobs, next: cursor };
      scanCount += 1;
      if (isSelected(draft, job, action)) jobs.push(job);
      if (isStepOver()) yield;
    }
  }
  return { jobs, next: undefined };
}

/** Returns the IDs of the jobs if the action is `clean`. */
function applyToAll(draft: Draft, jobs: readonly JobRecord[], action: Action): string[] {
  const { table } = draft.get(jobsSlot);
  const ids = action.type === 'clean' ? jobs.map(job => getBullId(table, job)) : [];
  for (const { number } of jobs) {
    // Removing a child can remove its parent.
    const job = table.get(number);
    if (job !== undefined) applyAction(draft, job, action);
  }
  return ids;
}

function isSelected(draft: Draft, job: JobRecord, action: Action): boolean {
  if ('untilMs' in action) {
    const { finishedAtMs, processedAtMs, spec } = getBullFields(draft.get(jobsSlot).table, job);
    if ((finishedAtMs || processedAtMs || spec.timestampMs) > action.untilMs) return false;
  }
  if (action.type === 'retry') return !isRetryRefused(draft, job);
  if (action.type === 'promote') return true;
  if (isSpared(draft, job, action)) return false;
  if (action.type === 'obliterate') return true;
  const isNext = job.bull?.finishedAtMs === 0 && findOwningScheduler(draft.get(bullmqSlot), job);
  return !isNext && !isLocked(job, draft.at.nowMs);
}

/** Whether a removal skips the job for the sake of our own API's guarantees. */
function isSpared(draft: Draft, job: JobRecord, { type }: Action): boolean {
  const state = draft.get(jobsSlot);
  if (draft.level < featureLevels.sharedJobRules) {
    const keepsSteps = type === 'drain' && draft.level >= featureLevels.boundedBulkActions;
    return hasDependents(draft, job) || (keepsSteps && countSteps(state, job.number) > 0);
  }
  if (type !== 'obliterate') return isNeeded(draft, job) || isSparedInBulk(draft, job);
  return hasDependents(draft, job) || isKeptForRetry(state, draft.level, job);
}

function applyAction(draft: Draft, job: JobRecord, action: Action): void {
  const retryOptions = { isLifo: false, resetsAttempts: false, resetsStarts: false };
  if (action.type === 'retry') retryJob(draft, job, { state: action.state, ...retryOptions });
  else if (action.type === 'promote') enqueue(draft, job, { isFirst: false });
  else dropJob(draft, job, { takesParent: true });
}

function checkObliterate(draft: Draft, queue: string, isForced: boolean): number {
  const state = draft.get(jobsSlot);
  if (!getQueueSettings(state, queue)?.isPaused) return notPausedCode;
  return !isForced && countJobs(state.table.queue(queue), 'active') > 0 ? hasActiveJobsCode : 0;
}

const hasJobs = (draft: Draft, queue: string): boolean =>
  (draft.get(jobsSlot).table.queue(queue)?.size ?? 0) > 0;

/** Removes everything else of a queue whose jobs are gone. Its connected clients stay listed. */
function finishObliterate(
  draft: Draft,
  queue: string,
): { readonly code: number; readonly hasMore: boolean } {
  if (hasJobs(draft, queue)) return { code: hasDependentsCode, hasMore: false };
  let schedulerCount = 0;
  for (const scheduler of valuesWithPrefix(
    draft.get(bullmqSlot).schedulers,
    toQueueKey(queue, ''),
  )) {
    dropScheduler(draft, scheduler);
    schedulerCount += 1;
    if (schedulerCount === jobsPerActionMax) return { code: 0, hasMore: true };
  }
  changeSettings(draft, queue, { isPaused: undefined, concurrency: undefined, rate: undefined });
  followJobChanges(draft);
  const state = draft.get(bullmqSlot);
  const clients = getQueueRecord(state, queue).clients.filter(
    ({ endsAtMs }) => endsAtMs > draft.at.nowMs,
  );
  changeState(draft, {
    queues:
      clients.length === 0
        ? state.queues.without(queue)
        : state.queues.with(queue, { ...createQueueRecord(queue), clients }),
    stream: trimQueueEvents(state.stream, queue, 0).stream,
  });
  return { code: 0, hasMore: false };
}
