import { featureLevels } from '../../common/feature-levels.ts';
import type { Draft } from '../contract/draft.ts';
import { isOwnJob } from './bull/bull-job.ts';
import { getQueueSettings } from './configure.ts';
import { rememberDoneId } from './done-ids.ts';
import { holdsGroup, type JobRecord, type TerminalState, updateJob } from './job.ts';
import { defaultRetainedCounts, unsetCount } from './settings.ts';
import { jobsSlot, replaceJob } from './state.ts';

/*
 * How long a queue keeps finished jobs. The limits that are set on a queue apply to all of its jobs.
 * The defaults apply only to done jobs, and not to BullMQ's, which follow their own options.
 */

/** Default retention period, in log time. */
const defaultRetentionMs = 7 * 24 * 60 * 60 * 1000;
/**
 * A finished job is kept at least this long, even if its queue exceeds the retention count. This
 * lets a waiting client read the result, and gives a worker that resends its report the same
 * response.
 */
export const evictionGraceMs = 10_000;

/** The most jobs that one eviction passes over because other jobs need them. */
export const skippedJobsMax = 8;

function hasDefaultLimits(draft: Draft, job: JobRecord, state: TerminalState): boolean {
  if (draft.level < featureLevels.mixedJobApis) return true;
  return isOwnJob(job) && (state === 'done' || draft.level < featureLevels.keptJobs);
}

/** Returns undefined if no count applies to the job. */
function getCountLimit(draft: Draft, job: JobRecord, state: TerminalState): number | undefined {
  const count = getQueueSettings(draft.get(jobsSlot), job.queue)?.keep?.[state] ?? unsetCount;
  if (count !== unsetCount) return count;
  return hasDefaultLimits(draft, job, state) ? defaultRetainedCounts[state] : undefined;
}

function isKeptUntilRemoved(draft: Draft, job: JobRecord): boolean {
  if (isOwnJob(job)) return false;
  const { keep, keepMs } = getQueueSettings(draft.get(jobsSlot), job.queue) ?? {};
  return keep === undefined && keepMs === undefined;
}

/** Returns 0 if no age limit applies. */
function getRetentionEndMs(draft: Draft, job: JobRecord, state: TerminalState): number {
  const defaultMs = hasDefaultLimits(draft, job, state) ? defaultRetentionMs : undefined;
  const { keepMs = defaultMs } = getQueueSettings(draft.get(jobsSlot), job.queue) ?? {};
  return keepMs === undefined ? 0 : draft.at.nowMs + keepMs;
}

/** Whether the job's queue would keep too many jobs in a state with `incomingCount` more. */
function exceedsCount(
  draft: Draft,
  job: JobRecord,
  state: TerminalState,
  incomingCount = 0,
): boolean {
  const limit = getCountLimit(draft, job, state);
  const count = draft.get(jobsSlot).table.queue(job.queue)?.getJobs(state).size ?? 0;
  return limit !== undefined && count + incomingCount > limit;
}

/** Returns the timers of a job that finishes now. */
export function startRetention(
  draft: Draft,
  job: JobRecord,
  state: TerminalState,
): Pick<JobRecord, 'dueAtMs' | 'expiresAtMs'> {
  if (isKeptUntilRemoved(draft, job)) return { dueAtMs: 0, expiresAtMs: 0 };
  const expiresAtMs = getRetentionEndMs(draft, job, state);
  if (!exceedsCount(draft, job, state, 1)) return { dueAtMs: expiresAtMs, expiresAtMs };
  const graceEndsAtMs = draft.at.nowMs + evictionGraceMs;
  return { dueAtMs: Math.min(expiresAtMs || graceEndsAtMs, graceEndsAtMs), expiresAtMs };
}

/** Evicts the job if its retention has ended, or else the oldest job if there are too many. */
export function enforceRetention(draft: Draft, job: JobRecord, state: TerminalState): void {
  if (job.expiresAtMs > 0 && job.expiresAtMs <= draft.at.nowMs) {
    // The timer may stem from a default of an earlier level.
    const isKept =
      draft.level >= featureLevels.keptJobs && getRetentionEndMs(draft, job, state) === 0;
    if (isKept) replaceJob(draft, job, updateJob(job, { dueAtMs: 0, expiresAtMs: 0 }));
    else evictJob(draft, job, state);
    return;
  }
  if (exceedsCount(draft, job, state)) evictOldest(draft, job, state);
  const retainedJob = draft.get(jobsSlot).table.get(job.number);
  if (retainedJob?.dueAtMs === job.dueAtMs)
    replaceJob(draft, retainedJob, updateJob(retainedJob, { dueAtMs: retainedJob.expiresAtMs }));
}

/**
 * Makes room for `job`. If the oldest jobs must stay, it evicts `job` itself, or a queue with
 * prerequisites that stay for good would grow without a bound.
 */
function evictOldest(draft: Draft, job: JobRecord, state: TerminalState): void {
  const { table } = draft.get(jobsSlot);
  for (let skipCount = 0; skipCount < skippedJobsMax; skipCount += 1) {
    const oldest = table.get(table.queue(job.queue)?.getJobs(state).first?.[1] ?? 0) ?? job;
    const isSpared =
      holdsGroup(oldest) ||
      isKeptUntilRemoved(draft, oldest) ||
      getCountLimit(draft, oldest, state) === undefined;
    if (isSpared || oldest.number === job.number) break;
    if (evictJob(draft, oldest, state) || draft.level < featureLevels.keptJobs) return;
  }
  evictJob(draft, job, state);
}

/** Deletes a terminal job. If dependents still need it, restarts its retention and returns false. */
function evictJob(draft: Draft, job: JobRecord, state: TerminalState): boolean {
  const { table } = draft.get(jobsSlot);
  const keepsJobs = draft.level >= featureLevels.keptJobs;
  const isNeeded =
    table.dependentsOf(job.number) !== undefined ||
    (keepsJobs && table.isNeededForRetry(job.number));
  if (isNeeded) {
    const endsAtMs = getRetentionEndMs(draft, job, state);
    const timers = { dueAtMs: endsAtMs, expiresAtMs: endsAtMs };
    replaceJob(draft, job, updateJob(job, { sortKey: draft.nextToken(), ...timers }));
    return false;
  }
  replaceJob(draft, job, undefined);
  if (keepsJobs && state === 'done' && isOwnJob(job)) rememberDoneId(draft, job);
  return true;
}
