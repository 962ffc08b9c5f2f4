import { decodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import type { BullFields } from '../../../machines/jobs/bull/bull-fields.ts';
import type { JobRecord, JobRun, JobState } from '../../../machines/jobs/job.ts';

/* How a job's BullMQ fields affect the reference model of the jobs machine. */

export const terminalStates: readonly JobState[] = ['done', 'dead', 'cancelled', 'expired'];

/** Returns the position of a job that goes to the front. Later tokens give earlier positions. */
export const toFrontPosition = (token: number): number => Number.MAX_SAFE_INTEGER - token;

/**
 * Returns a ready job's rank; the lowest is claimed first. Our own priorities descend from 1,000,
 * BullMQ's follow in ascending order, and a job at the front takes the rank before its own.
 */
export function getRank({ priority, sortKey, bull }: JobRecord): number {
  const rank = bull?.priority ? 1000 + 2 * bull.priority : 1000 - priority;
  return sortKey > 2 ** 52 ? Math.max(0, rank - 1) : rank;
}

/** Whether a claim ends the job's delay, instead of a timer. */
export const awaitsClaim = ({ bull, startsAtMs }: JobRecord): boolean =>
  bull !== undefined && startsAtMs > 0;

/** Returns why a job in this state, or its last claim, ended without success. */
export function findFailedReason(state: JobState, run: JobRun, wasClaimed: boolean) {
  if (state === 'cancelled' || state === 'expired') return state;
  const attempt = run.attempts.find(({ token }) => token === run.token);
  if (!wasClaimed || attempt === undefined || attempt.end === 'done') return undefined;
  return attempt.error === undefined ? attempt.end : truncateUtf8(decodeUtf8(attempt.error), 4096);
}

/** Returns a job's BullMQ fields after it moves to `state`. */
export function updateBullFields(
  { bull, state: previous }: JobRecord,
  { state, run }: Pick<JobRecord, 'state' | 'run'>,
  wallMs: number,
): BullFields | undefined {
  if (bull === undefined) return undefined;
  const fields = { ...bull };
  if (state === 'claimed') {
    fields.startCount += 1;
    if (bull.lock === undefined) fields.processedAtMs = wallMs;
  } else if (terminalStates.includes(previous)) {
    fields.processedAtMs = 0;
    fields.finishedAtMs = 0;
    if (previous !== 'done') fields.failedReason = undefined;
  } else {
    fields.lock = undefined;
    fields.failedReason = findFailedReason(state, run, previous === 'claimed') ?? bull.failedReason;
    if (state === 'ready') fields.delayMs = 0;
    if (terminalStates.includes(state)) {
      fields.finishedAtMs ||= wallMs;
      fields.deferredFailure = undefined;
    }
  }
  return fields;
}
