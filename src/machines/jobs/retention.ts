import { featureLevels } from '../../common/feature-levels.ts';
import type { Draft } from '../contract/draft.ts';
import { getQueueSettings } from './configure.ts';
import { type JobRecord, type TerminalState, updateJob } from './job.ts';
import { defaultRetainedCounts, type QueueSettings, unsetCount } from './settings.ts';
import { jobsSlot, replaceJob } from './state.ts';

/*
 * How long a queue keeps finished jobs. BullMQ's jobs follow their own retention options, so only the
 * limits that are set on their queue apply to them, and no defaults.
 */

/** Default retention period of terminal jobs, in log time. */
const defaultRetentionMs = 7 * 24 * 60 * 60 * 1000;
/**
 * A finished job is kept at least this long, even if its queue exceeds the retention count. This
 * lets a waiting client read the result, and gives a worker that resends its report the same
 * response.
 */
export const evictionGraceMs = 10_000;

type Limits = Pick<QueueSettings, 'keep' | 'keepMs'>;

const isOwnJob = ({ bull }: JobRecord): boolean => bull === undefined || bull.spec.isAdopted;

function getLimits(draft: Draft, job: JobRecord): Limits {
  const { keep, keepMs } = getQueueSettings(draft.get(jobsSlot), job.queue) ?? {};
  if (!isOwnJob(job) && draft.level >= featureLevels.mixedJobApis) return { keep, keepMs };
  return { keep: keep ?? defaultRetainedCounts, keepMs: keepMs ?? defaultRetentionMs };
}

/** Returns undefined if no count applies to the job. */
function getCountLimit(draft: Draft, job: JobRecord, state: TerminalState): number | undefined {
  const count = getLimits(draft, job).keep?.[state];
  if (count !== unsetCount) return count;
  return isOwnJob(job) ? defaultRetainedCounts[state] : undefined;
}

function isKeptUntilRemoved(draft: Draft, job: JobRecord): boolean {
  if (isOwnJob(job)) return false;
  const { keep, keepMs } = getQueueSettings(draft.get(jobsSlot), job.queue) ?? {};
  return keep === undefined && keepMs === undefined;
}

/** Returns 0 if no age limit applies. */
function getRetentionEndMs(draft: Draft, job: JobRecord): number {
  const { keepMs } = getLimits(draft, job);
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
  const expiresAtMs = getRetentionEndMs(draft, job);
  if (!exceedsCount(draft, job, state, 1)) return { dueAtMs: expiresAtMs, expiresAtMs };
  const graceEndsAtMs = draft.at.nowMs + evictionGraceMs;
  return { dueAtMs: Math.min(expiresAtMs || graceEndsAtMs, graceEndsAtMs), expiresAtMs };
}

/** Evicts the job if its retention has ended, or else the oldest job if there are too many. */
export function enforceRetention(draft: Draft, job: JobRecord, state: TerminalState): void {
  if (job.expiresAtMs > 0 && job.expiresAtMs <= draft.at.nowMs) {
    evictJob(draft, job);
    return;
  }
  const { table } = draft.get(jobsSlot);
  const oldestJob = table.get(table.queue(job.queue)?.getJobs(state).first?.[1] ?? 0);
  if (exceedsCount(draft, job, state) && oldestJob !== undefined) {
    const isSpared =
      isKeptUntilRemoved(draft, oldestJob) || getCountLimit(draft, oldestJob, state) === undefined;
    evictJob(draft, isSpared ? job : oldestJob);
  }
  const retainedJob = table.get(job.number);
  if (retainedJob?.dueAtMs === job.dueAtMs)
    replaceJob(draft, retainedJob, updateJob(retainedJob, { dueAtMs: retainedJob.expiresAtMs }));
}

/** Deletes a terminal job. If dependents still need its result, restarts its retention instead. */
function evictJob(draft: Draft, job: JobRecord): void {
  if (draft.get(jobsSlot).table.dependentsOf(job.number) === undefined) {
    replaceJob(draft, job, undefined);
    return;
  }
  const endsAtMs = getRetentionEndMs(draft, job);
  const timers = { dueAtMs: endsAtMs, expiresAtMs: endsAtMs };
  replaceJob(draft, job, updateJob(job, { sortKey: draft.nextToken(), ...timers }));
}
