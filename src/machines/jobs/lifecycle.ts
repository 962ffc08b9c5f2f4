import type { ByteString } from '../../common/codec/byte-string.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { Draft } from '../contract/draft.ts';
import { advanceBullFields } from './bull/bull-job.ts';
import { awaitsChildren } from './bull/bull-links.ts';
import { recordRateUsage } from './configure.ts';
import { getGroupRules, recordGroupUsage } from './groups.ts';
import {
  type Attempt,
  attemptHistoryMax,
  holdsGroup,
  isRetrying,
  isTerminal,
  isWaiting,
  type JobRecord,
  type JobRun,
  type JobUpdates,
  type TerminalState,
  updateJob,
} from './job.ts';
import { addErrorDetails } from './notes.ts';
import { startRetention } from './retention.ts';
import { computeRetryDelayMs } from './retry-delay.ts';
import { shareText } from './shared-values.ts';
import { type JobsState, jobsSlot, replaceJob, setRoundRobinPosition } from './state.ts';

/*
 * All state transitions of a job:
 *
 * - blocked, scheduled -> ready -> claimed
 * - claimed -> done, dead, cancelled, failed (retry after backoff), scheduled (postponed), or ready
 *   (released or retried)
 * - failed -> ready
 * - any waiting state -> expired, cancelled
 * - dead, cancelled, expired -> ready or blocked, on a manual retry
 */

type Transition = Pick<JobRecord, 'state'> &
  Omit<JobUpdates, 'payload' | 'changedAtMs' | 'notes' | 'bull'>;

/**
 * Moves the job to another state, at the back of that state's queue unless `sortKey` is given. `job`
 * may hold updates that are not stored yet.
 */
export function transition(draft: Draft, job: JobRecord, target: Transition): void {
  const { sortKey: position = draft.nextToken() } = target;
  const sortKey =
    holdsGroup(job) || diesInOrder(draft, job, target.state)
      ? job.number
      : (findKeptPosition(draft, job, target) ?? position);
  const { state, run, flow, expiresAtMs, dueAtMs = 0, startsAtMs = 0, nextDependent = 0 } = target;
  const changedAtMs = draft.at.wallMs;
  const times = { changedAtMs, dueAtMs, startsAtMs, expiresAtMs };
  const bull =
    job.bull && advanceBullFields(job.bull, job.state, { state, run: run ?? job.run }, changedAtMs);
  replaceJob(
    draft,
    draft.get(jobsSlot).table.get(job.number),
    updateJob(job, { state, sortKey, run, flow, nextDependent, bull, ...times }),
  );
  dropIdleGroup(draft, job);
}

/** A job of an ordered group that waits to run again keeps its position, whichever API requeues it. */
function findKeptPosition(draft: Draft, job: JobRecord, target: Transition): number | undefined {
  const hasRun = job.run.claim !== undefined || isRetrying(job);
  const isRequeued = hasRun && isWaiting(target) && target.state !== 'blocked';
  if (!isRequeued || draft.level < featureLevels.sharedJobRules) return undefined;
  return getRetryPosition(draft, job).sortKey;
}

/** Such a job holds its group, and a retry puts it before the jobs that were added after it. */
const diesInOrder = (draft: Draft, { queue }: JobRecord, state: JobRecord['state']): boolean =>
  state === 'dead' &&
  draft.level >= featureLevels.heldGroups &&
  getGroupRules(draft.get(jobsSlot), queue)?.isOrdered === true;

/** Drops the round-robin position of a group that has no ready or claimed jobs. */
export function dropIdleGroup(draft: Draft, { queue, group }: JobRecord): void {
  const queueIndex = draft.get(jobsSlot).table.queue(queue);
  if (queueIndex?.turnOf(group) !== undefined && queueIndex.isIdle(group)) {
    setRoundRobinPosition(draft, queue, group, undefined);
  }
}

export const makeReady = (draft: Draft, job: JobRecord): void =>
  transition(draft, job, { state: 'ready', ...(isRetrying(job) && getRetryPosition(draft, job)) });

/** In an ordered group, a job keeps its position across retries. Otherwise it goes to the back. */
const getRetryPosition = (draft: Draft, job: JobRecord): { readonly sortKey?: number } =>
  getGroupRules(draft.get(jobsSlot), job.queue)?.isOrdered
    ? { sortKey: job.run.claim?.place ?? job.sortKey }
    : {};

/**
 * Requeues a job with its attempt count reset and its attempt history intact. The job waits again
 * for prerequisites that are not done, because they may be retried too.
 */
export function retryJob(draft: Draft, job: JobRecord): void {
  const flow = reopenDependencies(draft, job);
  const state = (flow?.open.length ?? 0) > 0 || awaitsChildren(draft, job) ? 'blocked' : 'ready';
  transition(draft, job, { state, expiresAtMs: 0, run: { ...job.run, attempt: 0 }, flow });
}

/** Whether a prerequisite has been removed, so that a retry would run without its result. */
export const lacksPrerequisite = ({ table }: JobsState, { flow }: JobRecord): boolean =>
  flow?.parents.some(number => table.get(number) === undefined) ?? false;

export const isRetryRefused = (draft: Draft, job: JobRecord): boolean =>
  draft.level >= featureLevels.keptJobs && lacksPrerequisite(draft.get(jobsSlot), job);

/** Returns the job's dependencies as they are if it is retried now. */
export function reopenDependencies(draft: Draft, { flow }: JobRecord): JobRecord['flow'] {
  if (flow === undefined) return undefined;
  const { table } = draft.get(jobsSlot);
  const open = flow.parents.filter(number => {
    const prerequisite = table.get(number);
    const isUnfinished = prerequisite !== undefined && prerequisite.state !== 'done';
    return isUnfinished && !(flow.ifDead === 'run' && isTerminal(prerequisite));
  });
  return { ...flow, open };
}

export type Claimant = {
  readonly id: string;
  readonly worker: string;
  readonly leaseMs: number | undefined;
};

/** Assigns the job to a worker and returns the new fencing token. */
export function assignJob(
  draft: Draft,
  job: JobRecord,
  { id, worker, leaseMs: requestedLeaseMs }: Claimant,
): number {
  const { nowMs, wallMs: startedAtMs } = draft.at;
  const { rules, run } = job;
  const token = draft.nextToken();
  const leaseMs = requestedLeaseMs ?? rules.leaseMs;
  const timesOutAtMs = rules.timeoutMs === undefined ? undefined : nowMs + rules.timeoutMs;
  const claim = {
    id,
    worker,
    startedAtMs,
    leaseMs,
    leaseEndsAtMs: nowMs + leaseMs,
    timesOutAtMs,
    place: job.sortKey,
  };
  const { attempts, progress, result } = run;
  const claimedRun = { attempt: run.attempt + 1, token, claim, attempts, progress, result };
  const dueAtMs = claimDeadlineMs(claim, job);
  transition(draft, job, { state: 'claimed', sortKey: token, dueAtMs, run: claimedRun });
  const { queue, group } = job;
  const { table } = draft.get(jobsSlot);
  if (table.queue(queue)?.hasOtherGroupsThan(group))
    setRoundRobinPosition(draft, queue, group, token);
  recordRateUsage(draft, queue);
  recordGroupUsage(draft, job);
  return token;
}

type ClaimTimes = { readonly leaseEndsAtMs: number; readonly timesOutAtMs: number | undefined };

export const claimDeadlineMs = (
  { leaseEndsAtMs, timesOutAtMs = Number.POSITIVE_INFINITY }: ClaimTimes,
  { bull }: JobRecord,
): number => Math.min(leaseEndsAtMs + (bull?.lock?.graceMs ?? 0), timesOutAtMs);

/** Handles a worker's heartbeat: restarts the lease and records progress. */
export function renewClaim(draft: Draft, job: JobRecord, progress: ByteString | undefined): void {
  const { attempt, token, claim, attempts, progress: previousProgress, result } = job.run;
  if (claim === undefined) return;
  const renewedClaim = { ...claim, leaseEndsAtMs: draft.at.nowMs + claim.leaseMs };
  const run = {
    attempt,
    token,
    claim: renewedClaim,
    attempts,
    progress: progress ?? previousProgress,
    result,
  };
  // A progress event advances the event cursor, which all replicas must agree on.
  const published = draft.level >= featureLevels.jobExtensions ? progress : undefined;
  replaceJob(
    draft,
    job,
    updateJob(job, { dueAtMs: claimDeadlineMs(renewedClaim, job), run }),
    published,
  );
}

/**
 * Returns a claimed job to its old position in the queue. The attempt does not count towards
 * `maxAttempts`, and the claim's fencing token becomes invalid.
 */
export function releaseJob(draft: Draft, job: JobRecord): void {
  const sortKey = job.run.claim?.place ?? draft.nextToken();
  transition(draft, job, { state: 'ready', sortKey, run: undoAttempt(job) });
}

/** Requeues a job whose claim has expired. The attempt is recorded, but does not count. */
export function resumeJob(draft: Draft, job: JobRecord, end: Failure['end']): void {
  const run = { ...endAttempt(draft, job, end), attempt: job.run.attempt - 1 };
  transition(draft, job, { state: 'ready', sortKey: job.run.claim?.place ?? job.sortKey, run });
}

/** Restarts the attempt count of a claimed job that has made progress after a lost claim. */
export function forgiveLostClaims(draft: Draft, job: JobRecord): void {
  const { run, bull } = job;
  const { end } = run.attempts.at(-1) ?? {};
  const attempt = end === 'leaseExpired' || end === 'timedOut' ? 1 : run.attempt;
  if (attempt === run.attempt && !bull?.stallCount) return;
  const updates = { run: { ...run, attempt }, bull: bull && { ...bull, stallCount: 0 } };
  replaceJob(draft, job, updateJob(job, updates));
}

/**
 * Delays a claimed job, without a limit if `delayMs` is undefined. The attempt does not count towards
 * `maxAttempts`.
 */
export function postponeJob(draft: Draft, job: JobRecord, delayMs: number | undefined): void {
  const dueAtMs = delayMs === undefined ? 0 : draft.at.nowMs + delayMs;
  const position = getRetryPosition(draft, job);
  transition(draft, job, { state: 'scheduled', dueAtMs, run: undoAttempt(job), ...position });
}

/** Returns the job's execution state without its claim, as if the attempt had not started. */
export function undoAttempt({ run }: JobRecord): JobRun {
  const { attempt, token, attempts, progress, result } = run;
  return { attempt: attempt - 1, token, claim: undefined, attempts, progress, result };
}

/** Returns the job's execution state with the current attempt moved into the history. */
export function endAttempt(
  draft: Draft,
  { run }: JobRecord,
  outcome: Attempt['end'],
  error?: ByteString,
): JobRun {
  const { attempt, token, claim, attempts, progress, result } = run;
  if (claim === undefined) return run;
  const { worker, startedAtMs } = claim;
  const lastAttempt = {
    token,
    worker: shareText(worker),
    startedAtMs,
    endedAtMs: draft.at.wallMs,
    end: outcome,
    error,
  };
  // A spread would allocate spare room in every finished job.
  const recentAttempts = attempts.slice(1 - attemptHistoryMax).concat(lastAttempt);
  return { attempt, token, claim: undefined, attempts: recentAttempts, progress, result };
}

export function completeJob(draft: Draft, job: JobRecord, result: ByteString | undefined): void {
  moveToTerminal(draft, job, 'done', { ...endAttempt(draft, job, 'done'), result });
}

export const cancelJob = (draft: Draft, job: JobRecord): void =>
  moveToTerminal(draft, job, 'cancelled', endAttempt(draft, job, 'cancelled'));

export type Failure = {
  readonly end: Extract<Attempt['end'], 'failed' | 'leaseExpired' | 'timedOut'>;
  readonly error?: ByteString | undefined;
  /** The error's stack and causes. */
  readonly details?: ByteString | undefined;
  /** Whether to skip the remaining retries. */
  readonly isFinal?: boolean;
  /** Delay before the next attempt. Defaults to the job's backoff policy. */
  readonly delayMs?: number | undefined;
};

/** Ends a failed attempt and schedules the job retry. The job is dead after its last attempt. */
export function failAttempt(draft: Draft, held: JobRecord, failure: Failure): void {
  const job = withErrorDetails(held, failure.details);
  const { end: outcome, error, isFinal = false } = failure;
  const delayMs = failure.delayMs ?? computeRetryDelayMs(job.rules.backoff, job.run);
  const run = endAttempt(draft, job, outcome, error);
  const position = getRetryPosition(draft, job);
  const dueAtMs = draft.at.nowMs + delayMs;
  if (isFinal || run.attempt >= job.rules.maxAttempts) moveToTerminal(draft, job, 'dead', run);
  else if (delayMs === 0) transition(draft, job, { state: 'ready', run, ...position });
  else transition(draft, job, { state: 'failed', dueAtMs, run, ...position });
}

/** Returns the job with the details of its current attempt's error. */
export const withErrorDetails = (job: JobRecord, details: ByteString | undefined): JobRecord =>
  details === undefined
    ? job
    : updateJob(job, { notes: addErrorDetails(job.notes, job.run.token, details) });

/** Moves the job to a terminal state and starts its retention period. */
export function moveToTerminal(
  draft: Draft,
  job: JobRecord,
  state: TerminalState,
  run: JobRun,
): void {
  const { table } = draft.get(jobsSlot);
  const nextDependent = table.dependentsOf(job.number) === undefined ? 0 : 1;
  // Retention must not remove a job that holds its group, or the group would continue without it.
  const timers = diesInOrder(draft, job, state)
    ? { expiresAtMs: 0 }
    : startRetention(draft, job, state);
  transition(draft, job, { state, ...timers, run, nextDependent });
}

export const removeJob = (draft: Draft, job: JobRecord): void => replaceJob(draft, job, undefined);
