import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import type { Draft } from '../../contract/draft.ts';
import { type JobRecord, updateJob } from '../job.ts';
import { assignJob, failAttempt, makeReady, transition, undoAttempt } from '../lifecycle.ts';
import { jobsSlot } from '../state.ts';
import { isOwnJob, nextFrontKey } from './bull-job.ts';
import { getLinks, hasScheduler, listChildren } from './bull-links.ts';

/* The transitions of BullMQ's jobs that our own claims and timers also cause. */

export const promotionsPerClaimMax = 1000;

/** Makes the queue's delayed BullMQ jobs ready if they are due at `atMs`. */
export function promoteDueJobs(draft: Draft, queue: string, atMs: number): void {
  const { table } = draft.get(jobsSlot);
  for (let count = 0; count < promotionsPerClaimMax; count += 1) {
    const delayed = table.queue(queue)?.bull?.firstDelayed;
    const job = delayed && delayed.startsAtMs <= atMs ? table.get(delayed.number) : undefined;
    if (job === undefined) return;
    makeReady(draft, job);
  }
}

/** Ends a job that must fail instead of running, which only a BullMQ worker would know. */
export function failIfDeferred(draft: Draft, job: JobRecord): boolean {
  const failedReason = job.bull?.deferredFailure ?? describeFailedChild(draft, job);
  if (failedReason === undefined) return false;
  const error = encodeUtf8(failedReason);
  const claimant = { id: `bullmq-${job.number}`, worker: 'bullmq', leaseMs: undefined };
  assignJob(draft, job, claimant);
  const claimed = draft.get(jobsSlot).table.get(job.number) ?? job;
  failAttempt(draft, claimed, { end: 'failed', error, isFinal: true });
  return true;
}

/** BullMQ does not let a parent complete after a child has failed it, even if the parent is retried. */
function describeFailedChild(draft: Draft, { number }: JobRecord): string | undefined {
  const links = getLinks(draft.states);
  if (draft.level < featureLevels.mixedJobApis || links.links.size === 0) return undefined;
  const [child] = listChildren(links, number, 'failed');
  return child && `child ${child.queue}:${child.id} failed; retry it first`;
}

/**
 * Whether BullMQ's rules apply to an expired lease. They do for a job that BullMQ added, whichever
 * worker holds it, because its default of one attempt would not survive a lost claim.
 */
export const stallsOnExpiry = ({ bull }: JobRecord): boolean =>
  bull !== undefined && (bull.lock !== undefined || !bull.spec.isAdopted);

/** BullMQ's default for `maxStalledCount`. */
const defaultStallsMax = 1;

/**
 * Ends the claim of a worker that has lost its job. A job that BullMQ added is requeued, and the
 * attempt does not count. For our own it does, or `maxAttempts: 1` would not mean at most once.
 */
export function stallJob(
  draft: Draft,
  job: JobRecord,
  stallsMax = job.bull?.lock?.stallsMax ?? defaultStallsMax,
): void {
  if (job.bull === undefined) return;
  if (isOwnJob(job) && draft.level >= featureLevels.sharedJobRules) {
    failAttempt(draft, job, { end: 'leaseExpired' });
    return;
  }
  const stallCount = job.bull.stallCount + 1;
  // A scheduler's job must start, because its worker then adds the next one.
  const isExhausted = stallCount > stallsMax && !hasScheduler(draft, job);
  const deferredFailure = isExhausted ? stalledReason : job.bull.deferredFailure;
  const stalled = updateJob(job, { bull: { ...job.bull, stallCount, deferredFailure } });
  transition(draft, stalled, {
    state: 'ready',
    sortKey: nextFrontKey(draft),
    run: undoAttempt(job),
  });
}
/** Applications compare a job's `failedReason` with this text of BullMQ's. */
const stalledReason = 'job stalled more than allowable limit';
