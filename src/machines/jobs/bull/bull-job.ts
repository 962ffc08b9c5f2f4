import { decodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import { counterMax } from '../../../common/types.ts';
import type { Draft } from '../../contract/draft.ts';
import { isTerminal, type JobRecord, type JobRun, type JobState, priorityMax } from '../job.ts';
import { type BullFields, bullReasonMaxBytes } from './bull-fields.ts';

/* How a job's BullMQ fields take part in the job's order, timers and transitions. */

/** Whether our own API added the job, even if BullMQ has changed it since. */
export const isOwnJob = ({ bull }: JobRecord): boolean => bull === undefined || bull.spec.isAdopted;

/** Turns increasing tokens into decreasing sort keys, above all tokens. */
export const mirrorToken = (token: number): number => Number.MAX_SAFE_INTEGER - token;

/** Returns a sort key that puts a ready job before all others of its priority. */
export const nextFrontKey = (draft: Draft): number => mirrorToken(draft.nextToken());

/** The lowest rank of the jobs that have a BullMQ priority. They follow all other ready jobs. */
export const firstPrioritizedRank = priorityMax + 1;
export const toFrontRank = (bullPriority: number): number => priorityMax + 2 * bullPriority - 1;

/**
 * Returns the rank of a ready job; rank 0 is claimed first. A job with a front key takes the rank
 * before its priority's. Those keys decrease, so the newest comes first.
 */
export function getRank({ priority, sortKey, bull }: JobRecord): number {
  const isFront = sortKey > counterMax;
  if (bull !== undefined && bull.priority > 0) return toFrontRank(bull.priority) + Number(!isFront);
  return Math.max(0, priorityMax - priority - Number(isFront));
}

/**
 * Whether the job waits for the time `startsAtMs` on its client's clock. No timer ends such a delay.
 * As in BullMQ, a worker's next claim does.
 */
export const isBullDelayed = ({ bull, startsAtMs }: JobRecord): boolean =>
  bull !== undefined && startsAtMs > 0;

/** Returns the job's BullMQ fields after a transition, whichever API caused it. */
export function advanceBullFields(
  bull: BullFields,
  before: JobState,
  { state, run }: { readonly state: JobState; readonly run: JobRun },
  wallMs: number,
): BullFields {
  if (state === 'claimed') {
    const processedAtMs = bull.lock === undefined ? wallMs : bull.processedAtMs;
    return { ...bull, startCount: bull.startCount + 1, processedAtMs };
  }
  if (isTerminal({ state: before })) {
    const failedReason = before === 'done' ? bull.failedReason : undefined;
    return { ...bull, processedAtMs: 0, finishedAtMs: 0, failedReason };
  }
  const hasEnded = isTerminal({ state });
  return {
    ...bull,
    delayMs: state === 'ready' ? 0 : bull.delayMs,
    finishedAtMs: hasEnded ? bull.finishedAtMs || wallMs : 0,
    failedReason: findFailure(before, state, run) ?? bull.failedReason,
    deferredFailure: hasEnded ? undefined : bull.deferredFailure,
    lock: undefined,
  };
}

/** Returns the reason for which the transition ends an attempt or the job without success. */
function findFailure(before: JobState, state: JobState, run: JobRun): string | undefined {
  if (state === 'cancelled' || state === 'expired') return state;
  const attempt = run.attempts.at(-1);
  if (before !== 'claimed' || attempt?.token !== run.token || attempt.end === 'done')
    return undefined;
  const { error, end } = attempt;
  return error === undefined ? end : truncateUtf8(decodeUtf8(error), bullReasonMaxBytes);
}
