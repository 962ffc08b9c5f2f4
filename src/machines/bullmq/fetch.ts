import type { ValueOf } from '../../common/codec/codec.ts';
import { count, enumeration, fields, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { type Draft, getState } from '../contract/draft.ts';
import { noResultBytes, stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy, remedyWithReserve } from '../contract/when-full.ts';
import {
  bullIdCodec,
  bullNameCodec,
  bullOverheadBytes,
  estimateBullBytes,
} from '../jobs/bull/bull-fields.ts';
import { promoteDueJobs, stallJob } from '../jobs/bull/bull-lifecycle.ts';
import { getClaimCapacity, getQueueSettings } from '../jobs/configure.ts';
import {
  durationCodec,
  type JobRecord,
  queueNameCodec,
  updateJob,
  workerNameCodec,
} from '../jobs/job.ts';
import { assignJob, claimDeadlineMs } from '../jobs/lifecycle.ts';
import { jobsPerClaimMax } from '../jobs/limits.ts';
import { findNextJob } from '../jobs/operations/worker-operations.ts';
import { getDraftAllowance } from '../jobs/quota-rules.ts';
import { shareText } from '../jobs/shared-values.ts';
import { jobsSlot, replaceJob } from '../jobs/state.ts';
import { estimatePromotions } from './costs.ts';
import { getCursor } from './events.ts';
import { followedOperation, followJobChanges } from './follow.ts';
import {
  type Code,
  codes,
  getBullId,
  getJob,
  jobViewCodec,
  toJobView,
  withBullFields,
} from './job-view.ts';
import { countClaim, getRateWaitMs } from './rate-limit.ts';

/* How BullMQ's workers take jobs, keep their locks and recover each other's jobs. */

/** A worker's request for its next job. */
export const fetchRequestCodec = fields({
  token: bullNameCodec,
  lockMs: durationCodec,
  /** The worker's name in our own API, and its BullMQ name if it has one. */
  worker: workerNameCodec,
  name: optional(bullNameCodec),
  limiter: optional(fields({ count: count(), perMs: count({ max: 2 ** 45 }) })),
  stallsMax: count(),
  graceMs: durationCodec,
});
export type FetchRequest = ValueOf<typeof fetchRequestCodec>;

export const fetchedCodec = fields({
  /** The claimed job. `job` is omitted if it is too large for a result; the client then reads it. */
  id: optional(bullIdCodec),
  job: optional(jobViewCodec),
  /** How long a rate limit stops the worker. */
  waitMs: count(),
  /** When the next delayed job is due, or 0. */
  dueAtMs: count(),
  /** Why ready jobs are held back, if they are. */
  blockedBy: optional(enumeration('pause', 'limit')),
  /** The newest event. Only a later one can change this outcome. */
  cursor: count(),
});
export type Fetched = ValueOf<typeof fetchedCodec>;

/** Leaves half of the limit on a transaction's results to its other operations. */
export const resultBudgetBytes = 32 * 1024;

export function fetchJob(
  draft: Draft,
  queue: string,
  request: FetchRequest,
  atMs: number,
): Fetched {
  promoteDueJobs(draft, queue, atMs);
  const state = draft.get(jobsSlot);
  const { nowMs } = draft.at;
  const settings = getQueueSettings(state, queue);
  const rate = settings?.rate ?? request.limiter;
  let waitMs = getRateWaitMs(draft, queue, rate);
  const allowance = getDraftAllowance(draft, queue);
  const job = waitMs > 0 ? undefined : findNextJob(draft, queue, allowance);
  if (job !== undefined) {
    if (job.bull?.deferredFailure === undefined) countClaim(draft, queue, rate);
    return claimJob(draft, job, request, atMs);
  }
  followJobChanges(draft);
  const queueIndex = state.table.queue(queue);
  const limit = (queueIndex?.countOf('ready') ?? 0) > 0 ? 'limit' : undefined;
  const blockedBy = settings?.isPaused ? 'pause' : limit;
  const { count: capacity, opensAtMs = nowMs } = getClaimCapacity(state, queue, nowMs);
  // The end of a rate window does not help if only the quota holds the jobs back.
  if (allowance.count > 0 || capacity === 0) waitMs ||= opensAtMs - nowMs;
  const dueAtMs = waitMs > 0 ? 0 : (queueIndex?.bull?.firstDelayed?.startsAtMs ?? 0);
  return { id: undefined, job: undefined, waitMs, dueAtMs, blockedBy, cursor: getCursor(draft) };
}

function claimJob(draft: Draft, job: JobRecord, request: FetchRequest, atMs: number): Fetched {
  const { token, stallsMax, graceMs, worker, lockMs: leaseMs } = request;
  const { table } = draft.get(jobsSlot);
  const locked = withBullFields(draft, job, {
    lock: { token, stallsMax, graceMs },
    processedAtMs: atMs,
    processedBy: shareText(request.name) ?? job.bull?.processedBy,
  });
  assignJob(draft, locked, { id: `bullmq-${job.number}`, worker, leaseMs });
  followJobChanges(draft);
  const view = toJobView(table, table.get(job.number) ?? locked);
  // The limit is on user data, so the memory that the stored record takes does not count.
  const textBytes = estimateBullBytes(view.bull) - bullOverheadBytes;
  const bytes = textBytes + job.payload.length + (view.progress?.length ?? 0);
  const fits = draft.resultBytes + bytes <= resultBudgetBytes;
  if (fits) draft.addResultBytes(bytes);
  const cursor = getCursor(draft);
  return {
    id: view.bull.spec.id,
    job: fits ? view : undefined,
    waitMs: 0,
    dueAtMs: 0,
    blockedBy: undefined,
    cursor,
  };
}

export const fetch = followedOperation({
  code: 2,
  since: featureLevels.bullmq,
  input: { queue: queueNameCodec, atMs: count(), request: fetchRequestCodec },
  output: { fetched: fetchedCodec },
  permission: ({ queue }) => needs.queue('work', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: (request, states) => 1 + estimatePromotions(request, states),
  apply: (draft, { queue, atMs, request }) => ({ fetched: fetchJob(draft, queue, request, atMs) }),
  text: ({ queue, request }) => `BULLMQ FETCH ${quoteToken(queue)} ${quoteToken(request.worker)}`,
});

/** With this token, BullMQ takes no lock and checks none. */
export const noToken = '0';

/** Whether a worker of either API holds the job. A BullMQ lock ends with the claim's lease. */
export const isLocked = ({ bull, run: { claim } }: JobRecord, nowMs: number): boolean =>
  claim !== undefined &&
  (bull?.lock === undefined || (bull.lock.token !== noToken && claim.leaseEndsAtMs > nowMs));

export function checkLock(job: JobRecord, token: string, nowMs: number): Code {
  if (!isLocked(job, nowMs)) return codes.noLock;
  return job.bull?.lock?.token === token ? codes.ok : codes.wrongLock;
}

/** Renews locks. `lost` lists the indexes of those that the worker no longer holds. */
export const extend = followedOperation({
  code: 4,
  since: featureLevels.bullmq,
  input: {
    queue: queueNameCodec,
    locks: list(fields({ id: bullIdCodec, token: bullNameCodec }), { max: jobsPerClaimMax }),
    lockMs: durationCodec,
  },
  output: { lost: list(count(), { max: jobsPerClaimMax }) },
  permission: ({ queue }) => needs.queue('work', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: ({ locks }) => locks.length,
  apply: (draft, { queue, locks, lockMs: leaseMs }) => ({
    lost: locks.flatMap(({ id, token }, index) => {
      const { nowMs } = draft.at;
      const job = getJob(draft, { queue, id });
      if (job?.run.claim === undefined || checkLock(job, token, nowMs) !== codes.ok) return index;
      const claim = { ...job.run.claim, leaseMs, leaseEndsAtMs: nowMs + leaseMs };
      const dueAtMs = claimDeadlineMs(claim, job);
      replaceJob(draft, job, updateJob(job, { dueAtMs, run: { ...job.run, claim } }));
      return [];
    }),
  }),
  text: ({ queue, locks }) => `BULLMQ EXTEND ${quoteToken(queue)} ${locks.length}`,
});

/** Ends up to 1,000 claims whose locks have expired. */
export const recover = followedOperation({
  code: 5,
  since: featureLevels.bullmq,
  input: { queue: queueNameCodec, stallsMax: count() },
  output: { ids: list(bullIdCodec, { max: jobsPerClaimMax }) },
  permission: ({ queue }) => needs.queue('work', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: ({ ids }) => sumBytes(ids, stringBytes),
  cost: ({ queue }, states) =>
    getState(states, jobsSlot).table.queue(queue)?.countOf('claimed') ?? 0,
  apply: (draft, { queue, stallsMax }) => {
    const { table } = draft.get(jobsSlot);
    const stalled: JobRecord[] = [];
    for (const [, number] of table.queue(queue)?.getJobs('claimed').entries() ?? []) {
      const job = table.get(number);
      const { leaseEndsAtMs = 0 } = job?.run.claim ?? {};
      if (job?.bull?.lock !== undefined && leaseEndsAtMs <= draft.at.nowMs) stalled.push(job);
      if (stalled.length === jobsPerClaimMax) break;
    }
    // Each goes to the front, so the one that was claimed first goes last.
    for (const job of stalled.toReversed()) stallJob(draft, job, stallsMax);
    return { ids: stalled.map(job => getBullId(table, job)) };
  },
  text: ({ queue }) => `BULLMQ RECOVER ${quoteToken(queue)}`,
});
