import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { JobRecord, JobRun } from '../../../machines/jobs/job.ts';
import type { ClaimAllowance } from '../../../machines/jobs/quota-rules.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { findScheduler, listLinks } from '../bullmq/data.ts';
import { type ModelDraft, withKey } from '../model-draft.ts';
import { getAllowance } from '../quota-model.ts';
import { getRank, toFrontPosition } from './bull.ts';
import {
  failJob,
  getJobsData,
  getQueueSettings,
  groupKey,
  isReadyOrClaimed,
  type JobsData,
  listDelayedJobs,
  listJobs,
  sharesRules,
  sortInQueueOrder,
  transitionJob,
  undoAttempt,
} from './data.ts';
import { countGroupClaim, mayGroupClaim } from './groups.ts';

/* The reference model of claims, which the workers of both APIs share. */

type ClaimRequest = Extract<Operation, { readonly op: 'jobs.claim' }>['takers'][number];

/** Returns the ready jobs that all limits but the queue's rate allow to be claimed. */
export function listEligibleJobs(draft: ModelDraft, queue: string): readonly JobRecord[] {
  const queueJobs = listJobs(draft).filter(job => job.queue === queue);
  const claimedJobs = queueJobs.filter(({ state }) => state === 'claimed');
  const { isPaused, concurrency, groupConcurrency } = getQueueSettings(draft, queue);
  if (isPaused || claimedJobs.length >= (concurrency ?? Number.POSITIVE_INFINITY)) return [];
  return queueJobs.filter(job => {
    const { state, group } = job;
    const runningCount = claimedJobs.filter(item => item.group === group).length;
    if (!mayGroupClaim(draft, job)) return false;
    return state === 'ready' && runningCount < (groupConcurrency ?? Number.POSITIVE_INFINITY);
  });
}

/** Returns how long the queue's rate setting stops all claims, or 0. */
export function getRateWaitMs(draft: ModelDraft, queue: string): number {
  const { rate } = getQueueSettings(draft, queue);
  const { window } = getJobsData(draft).queues.get(queue) ?? {};
  if (rate === undefined || window === undefined || window.count < rate.count) return 0;
  return Math.max(0, window.sinceMs + rate.perMs - draft.at.nowMs);
}

/** Returns the next job to claim from a queue, or undefined if none is available. */
export function findNextJob(
  draft: ModelDraft,
  queue: string,
  { count, onlyJob }: ClaimAllowance,
): JobRecord | undefined {
  if (count === 0 || getRateWaitMs(draft, queue) > 0) return undefined;
  const job = pickJob(draft, listEligibleJobs(draft, queue));
  return job && (onlyJob ?? job);
}

/** The quota looks at the job that would be next if the queue had no limits. */
export function getQueueAllowance(draft: ModelDraft, queue: string): ClaimAllowance {
  const readyJobs = listJobs(draft).filter(job => job.queue === queue && job.state === 'ready');
  return getAllowance(draft, queue, pickJob(draft, readyJobs));
}

function pickJob(draft: ModelDraft, eligibleJobs: readonly JobRecord[]): JobRecord | undefined {
  const topRank = Math.min(...eligibleJobs.map(getRank));
  const topJobs = sortInQueueOrder(eligibleJobs.filter(job => getRank(job) === topRank));
  const getGroupOrder = (job: JobRecord): number =>
    getJobsData(draft).lastServed.get(groupKey(job)) ??
    topJobs.find(({ group }) => group === job.group)?.sortKey ??
    0;
  return topJobs.toSorted((a, b) => getGroupOrder(a) - getGroupOrder(b))[0];
}

export function promoteDueJobs(draft: ModelDraft, queue: string, atMs: number): void {
  for (const job of listDelayedJobs(draft, queue))
    if (job.startsAtMs <= atMs) transitionJob(draft, job, { state: 'ready' });
}

export function claimJobs(draft: ModelDraft, request: ClaimRequest): number[] {
  const { id, queues, max } = request;
  if (listJobs(draft).some(({ run }) => run.claim?.id === id)) return [];
  const tokens: number[] = [];
  for (const queue of queues) {
    promoteDueJobs(draft, queue, draft.at.wallMs);
    const allowance = getQueueAllowance(draft, queue);
    const tokensMax = Math.min(max, tokens.length + allowance.count);
    while (tokens.length < tokensMax) {
      const job = findNextJob(draft, queue, allowance);
      if (job === undefined) break;
      const reason = job.bull?.deferredFailure ?? describeFailedChild(draft, job);
      if (reason === undefined) tokens.push(claimJob(draft, job, request));
      else failInsteadOfRunning(draft, job, reason);
      if (allowance.onlyJob !== undefined) break;
    }
  }
  return tokens;
}

function describeFailedChild(draft: ModelDraft, { number }: JobRecord): string | undefined {
  const [child] = listLinks(draft, number, 'failed');
  return child && `child ${child.queue}:${child.id} failed; retry it first`;
}

function failInsteadOfRunning(draft: ModelDraft, job: JobRecord, reason: string): void {
  claimJob(draft, job, { id: `bullmq-${job.number}`, worker: 'bullmq', leaseMs: undefined });
  const claimedJob = getJobsData(draft).jobs.get(job.number) ?? job;
  failJob(draft, claimedJob, 'failed', { error: encodeUtf8(reason), isFinal: true });
}

/** Returns when a timer ends the claim. BullMQ's workers get time to recover a lock themselves. */
export function getClaimEndMs(
  { bull }: JobRecord,
  { leaseEndsAtMs, timesOutAtMs }: NonNullable<JobRun['claim']>,
): number {
  const endsAtMs = leaseEndsAtMs + (bull?.lock?.graceMs ?? 0);
  return Math.min(endsAtMs, timesOutAtMs ?? endsAtMs);
}

export function claimJob(
  draft: ModelDraft,
  job: JobRecord,
  { id, worker, leaseMs }: Pick<ClaimRequest, 'id' | 'worker' | 'leaseMs'>,
): number {
  const { nowMs, wallMs: startedAtMs } = draft.at;
  const token = draft.nextToken();
  const { rules, run, sortKey, queue } = job;
  const durationMs = leaseMs ?? rules.leaseMs;
  const leaseEndsAtMs = nowMs + durationMs;
  const timesOutAtMs = rules.timeoutMs && nowMs + rules.timeoutMs;
  const claim = {
    id,
    worker,
    startedAtMs,
    leaseMs: durationMs,
    leaseEndsAtMs,
    timesOutAtMs,
    place: sortKey,
  };
  const dueAtMs = getClaimEndMs(job, claim);
  const claimedRun = { ...run, attempt: run.attempt + 1, token, claim };
  transitionJob(draft, job, { state: 'claimed', sortKey: token, dueAtMs, run: claimedRun });
  countGroupClaim(draft, job);
  const { lastServed, queues } = getJobsData(draft);
  const otherJobs = listJobs(draft).filter(
    item => item.queue === queue && item.group !== job.group && isReadyOrClaimed(item),
  );
  if (otherJobs.length > 0) {
    draft.change<JobsData>('jobs', { lastServed: withKey(lastServed, groupKey(job), token) });
  }
  const queueConfig = queues.get(queue);
  const { rate } = queueConfig?.settings ?? {};
  if (queueConfig === undefined || rate === undefined) return token;
  const isWindowOpen =
    queueConfig.window !== undefined && queueConfig.window.sinceMs + rate.perMs > nowMs;
  const window = isWindowOpen
    ? { sinceMs: queueConfig.window?.sinceMs ?? 0, count: (queueConfig.window?.count ?? 0) + 1 }
    : { sinceMs: nowMs, count: 1 };
  draft.change<JobsData>('jobs', { queues: withKey(queues, queue, { ...queueConfig, window }) });
  return token;
}

/** Returns a job whose BullMQ lock has expired to the front of its queue. */
export function stallJob(draft: ModelDraft, job: JobRecord, stallsMax: number): void {
  if (job.bull === undefined) return;
  if (job.bull.spec.isAdopted && sharesRules(draft)) {
    failJob(draft, job, 'leaseExpired');
    return;
  }
  const bull = { ...job.bull, stallCount: job.bull.stallCount + 1 };
  const { id } = bull.spec.scheduler ?? {};
  const isScheduled = id !== undefined && findScheduler(draft, { queue: job.queue, id });
  if (bull.stallCount > stallsMax && !isScheduled)
    bull.deferredFailure = 'job stalled more than allowable limit';
  const sortKey = toFrontPosition(draft.nextToken());
  transitionJob(draft, { ...job, bull }, { state: 'ready', sortKey, run: undoAttempt(job) });
}
