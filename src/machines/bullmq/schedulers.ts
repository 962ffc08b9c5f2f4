import { count, flag, integer, optional, text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { counterMax } from '../../common/types.ts';
import type { Draft } from '../contract/draft.ts';
import { unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused, remedy, remedyIf } from '../contract/when-full.ts';
import { checkCapacity, checkJobLimit } from '../jobs/add.ts';
import { bullIdCodec, bullJobRefFields, bullOptionsCodec } from '../jobs/bull/bull-fields.ts';
import { getQueueSettings } from '../jobs/configure.ts';
import { isWaiting, type JobRecord } from '../jobs/job.ts';
import { jobsSlot } from '../jobs/state.ts';
import { emit, emitRemoval } from './events.ts';
import { followedOperation } from './follow.ts';
import { codes, getBullState, getJob } from './job-view.ts';
import { insertJob, takeNextId } from './placement.ts';
import {
  type NewBullJob,
  newBullJobCodec,
  type Scheduler,
  type Timing,
  timeCodec,
  timingCodec,
} from './records.ts';
import { dropJob, isNeeded } from './removal.ts';
import { toScheduledJobId } from './scheduler-jobs.ts';
import { bullmqSlot, changeState, type JobRef, toRefKey } from './state.ts';

/*
 * BullMQ's job schedulers. Each has one job ahead, and the worker that starts it adds the next. The
 * client evaluates cron patterns; the machine computes the times of intervals.
 */

/** Leaves room for the rest of a job's ID. */
export const schedulerIdMaxBytes = 1000;
const refFields = { ...bullJobRefFields, id: text({ min: 1, max: schedulerIdMaxBytes }) };
/** How many taken times a redefined interval skips. */
const skippedSlotsMax = 32;
/** A redefinition looks up, removes and adds a job, with their events. */
const redefinitionRows = 8;

const findScheduler = (draft: Draft, ref: JobRef): Scheduler | undefined =>
  draft.get(bullmqSlot).schedulers.get(toRefKey(ref));

const findJobAt = (draft: Draft, { queue, id }: JobRef, atMs: number): JobRecord | undefined =>
  getJob(draft, { queue, id: toScheduledJobId(id, atMs) });

/** Returns the time of an interval's next job. `lastMs` is undefined for its first. */
function findIntervalTime(
  everyMs: number,
  timing: Timing,
  lastMs: number | undefined,
  atMs: number,
): number {
  const { offsetMs = 0, startsAtMs } = timing;
  // The bound keeps a job whose worker is always early from overflowing.
  if (lastMs !== undefined && lastMs + everyMs >= atMs)
    return Math.min(lastMs + everyMs, counterMax);
  if (lastMs === undefined && (startsAtMs !== undefined || offsetMs === 0))
    return Math.max(startsAtMs ?? 0, atMs);
  const alignedMs = atMs - (atMs % everyMs) + offsetMs;
  return alignedMs > atMs ? alignedMs : alignedMs + everyMs;
}

/** Stores the scheduler and adds its job for `nextAtMs`. */
function addScheduledJob(
  draft: Draft,
  scheduler: Scheduler,
  atMs: number,
  isLimited = true,
): string {
  const { queue, id, nextAtMs } = scheduler;
  const state = draft.get(bullmqSlot);
  const key = toRefKey(scheduler);
  const job: NewBullJob = {
    ...scheduler.job,
    queue,
    id: undefined,
    timestampMs: atMs,
    delayMs: Math.max(0, nextAtMs - atMs),
    scheduler: { id, count: scheduler.job.scheduler?.count ?? 1 },
    parent: undefined,
    hasChildren: false,
    deduplication: undefined,
  };
  changeState(draft, {
    schedulers: state.schedulers.with(key, { ...scheduler, job }),
    unattended: state.unattended.without(key),
  });
  takeNextId(draft, queue);
  if (isLimited) checkJobLimit(draft.get(jobsSlot), queue);
  insertJob(draft, job, toScheduledJobId(id, nextAtMs));
  if (isLimited) checkCapacity(draft);
  return toScheduledJobId(id, nextAtMs);
}

export function dropScheduler(draft: Draft, ref: JobRef): void {
  const { schedulers, unattended } = draft.get(bullmqSlot);
  const key = toRefKey(ref);
  changeState(draft, { schedulers: schedulers.without(key), unattended: unattended.without(key) });
}

/** Returns the scheduler's newest job if it has not started. As in BullMQ, a pause protects it. */
function findReplaceableJob(draft: Draft, scheduler: Scheduler): JobRecord | undefined {
  const job = findJobAt(draft, scheduler, scheduler.nextAtMs);
  if (job === undefined || !isWaiting(job) || isNeeded(draft, job)) return undefined;
  const { isPaused = false } = getQueueSettings(draft.get(jobsSlot), job.queue) ?? {};
  return isPaused && getBullState(job) === 'waiting' ? undefined : job;
}

/** Returns the time of a new definition's first job, or undefined if other jobs have its IDs. */
function findFreeTime(
  draft: Draft,
  request: JobRef & Pick<Scheduler, 'timing' | 'nextAtMs'> & { readonly atMs: number },
  before: Scheduler | undefined,
  replacedJob: JobRecord | undefined,
): number | undefined {
  const { timing, atMs } = request;
  const isFree = (timeMs: number): boolean =>
    (findJobAt(draft, request, timeMs) ?? replacedJob) === replacedJob;
  // A job that has started is never overwritten, so the replaced job's time is the next best.
  if (timing.everyMs === undefined)
    return isFree(request.nextAtMs) ? request.nextAtMs : replacedJob && before?.nextAtMs;
  const { everyMs } = timing;
  const lastMs = before?.timing.everyMs === everyMs ? before.nextAtMs : undefined;
  const firstMs = (replacedJob && lastMs) ?? findIntervalTime(everyMs, timing, lastMs, atMs);
  return Array.from({ length: 1 + skippedSlotsMax }, (_, slot) => firstMs + slot * everyMs).find(
    isFree,
  );
}

/** Creates or redefines a scheduler, and replaces its job if that has not started. */
export const schedule = followedOperation({
  code: 11,
  since: featureLevels.bullmq,
  input: {
    ...refFields,
    atMs: timeCodec,
    timing: timingCodec,
    /** The next time of a pattern. */
    nextAtMs: timeCodec,
    templateOptions: bullOptionsCodec,
    job: newBullJobCodec,
  },
  output: { code: integer, jobId: optional(bullIdCodec), delayMs: count() },
  permission: ({ queue }) =>
    needs.all([needs.queue('submit', queue), needs.queue('manage', queue)]),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: () => redefinitionRows,
  apply: (draft, request) => {
    const { queue, id, atMs, templateOptions, job } = request;
    const { everyMs, offsetMs } = request.timing;
    const before = findScheduler(draft, request);
    const replacedJob = before && findReplaceableJob(draft, before);
    const nextAtMs = findFreeTime(draft, request, before, replacedJob);
    if (nextAtMs === undefined) {
      const code = everyMs === undefined ? codes.schedulerCollision : codes.schedulerSlotsBusy;
      return { code, jobId: undefined, delayMs: 0 };
    }
    if (replacedJob !== undefined) dropJob(draft, replacedJob, { takesParent: true });
    const ownOffsetMs = replacedJob ? before?.timing.offsetMs : nextAtMs % (everyMs ?? 1);
    const timing = { ...request.timing, offsetMs: offsetMs || ownOffsetMs };
    const iteration = before?.iteration ?? 1;
    const scheduler = { queue, id, timing, templateOptions, job, nextAtMs, iteration };
    const jobId = addScheduledJob(draft, scheduler, atMs);
    return { code: codes.ok, jobId, delayMs: Math.max(0, nextAtMs - atMs) };
  },
  text: ({ queue, id }) => `BULLMQ SCHEDULE ${quoteToken(queue)} ${quoteToken(id)}`,
});

/** Adds the job after the scheduler's newest, unless one exists for that time. */
function addNextJob(
  draft: Draft,
  scheduler: Scheduler,
  patternAtMs: number,
  atMs: number,
): string | undefined {
  const { queue, id, timing, iteration } = scheduler;
  const nextAtMs =
    timing.everyMs === undefined
      ? patternAtMs
      : findIntervalTime(timing.everyMs, timing, scheduler.nextAtMs, atMs);
  const next = { ...scheduler, nextAtMs, iteration: iteration + 1 };
  if (findJobAt(draft, scheduler, nextAtMs) === undefined)
    return addScheduledJob(draft, next, atMs, draft.level < featureLevels.outcomeRoom);
  emit(draft, queue, 'duplicated', 'jobId', toScheduledJobId(id, nextAtMs));
  return undefined;
}

/**
 * No limit refuses a scheduler's next job, because BullMQ would drop the one that has started. Each
 * follows a claim or a removal, so the limits on claims bound them.
 */
const whenFull = remedyIf((_, level) => level >= featureLevels.outcomeRoom);

/** Adds the next job for the worker that has started `startedId`, if that is the newest. */
export const advance = followedOperation({
  code: 12,
  since: featureLevels.bullmq,
  input: {
    ...refFields,
    atMs: timeCodec,
    startedId: bullIdCodec,
    nextAtMs: timeCodec,
    job: newBullJobCodec,
  },
  output: { jobId: optional(bullIdCodec) },
  permission: ({ queue }) => needs.queue('work', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { startedId, nextAtMs, atMs, job, ...ref }) => {
    const scheduler = findScheduler(draft, ref);
    if (scheduler === undefined || startedId !== toScheduledJobId(ref.id, scheduler.nextAtMs))
      return { jobId: undefined };
    // A handler may have changed the started job's data.
    const { name, data } = scheduler.job;
    return {
      jobId: addNextJob(draft, { ...scheduler, job: { ...job, name, data } }, nextAtMs, atMs),
    };
  },
  text: ({ queue, id }) => `BULLMQ ADVANCE ${quoteToken(queue)} ${quoteToken(id)}`,
});

/** Adds the next job of an unattended scheduler. The leader evaluates the pattern. */
export const resume = followedOperation({
  code: 13,
  since: featureLevels.bullmq,
  input: {
    ...refFields,
    /** The time of the newest job that the leader knew. */
    lastAtMs: count(),
    /** Omitted for an interval, and for a pattern without further times. */
    nextAtMs: optional(timeCodec),
  },
  output: { jobId: optional(bullIdCodec) },
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { lastAtMs, nextAtMs, ...ref }) => {
    const { unattended } = draft.get(bullmqSlot);
    const scheduler = unattended.has(toRefKey(ref)) ? findScheduler(draft, ref) : undefined;
    if (scheduler?.nextAtMs !== lastAtMs) return { jobId: undefined };
    changeState(draft, { unattended: unattended.without(toRefKey(ref)) });
    const { wallMs } = draft.at;
    const { everyMs, limit = Number.MAX_SAFE_INTEGER, endsAtMs = wallMs } = scheduler.timing;
    const jobCount = (scheduler.job.scheduler?.count ?? 1) + 1;
    if (jobCount > limit || wallMs > endsAtMs || (everyMs ?? nextAtMs) === undefined)
      return { jobId: undefined };
    const job = { ...scheduler.job, scheduler: { id: ref.id, count: jobCount } };
    return { jobId: addNextJob(draft, { ...scheduler, job }, nextAtMs ?? 0, wallMs) };
  },
  text: ({ queue, id }) => `BULLMQ RESUME ${quoteToken(queue)} ${quoteToken(id)}`,
});

/** Removes a scheduler, and its job if that is still delayed. */
export const unschedule = followedOperation({
  code: 14,
  since: featureLevels.bullmq,
  input: bullJobRefFields,
  output: { wasThere: flag },
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, ref) => {
    const scheduler = findScheduler(draft, ref);
    if (scheduler === undefined) return { wasThere: false };
    dropScheduler(draft, ref);
    const job = findJobAt(draft, ref, scheduler.nextAtMs);
    if (job !== undefined && getBullState(job) === 'delayed' && !isNeeded(draft, job)) {
      dropJob(draft, job);
      emitRemoval(draft, job);
    }
    return { wasThere: true };
  },
  text: ({ queue, id }) => `BULLMQ UNSCHEDULE ${quoteToken(queue)} ${quoteToken(id)}`,
});
