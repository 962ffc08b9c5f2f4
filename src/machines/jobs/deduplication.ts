import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { traceCodec } from '../../common/codec/trace-codec.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { mapRows } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation, stepwiseOperation, unitCost } from '../contract/machine.ts';
import { noResultBytes, resultWeights } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused, remedyWithReserve } from '../contract/when-full.ts';
import {
  addJob,
  addUnlessDuplicate,
  formatJob,
  jobsPerAddMax,
  type NewJob,
  needsPrerequisites,
  newJobFields,
  overwriteJob,
} from './add.ts';
import {
  type DeduplicationKey,
  deduplicationId,
  deduplicationModeCodec,
} from './deduplication-table.ts';
import { durationMaxMs, jobStateCodec, queueNameCodec } from './job.ts';
import { needsSubmit } from './permissions.ts';
import { jobsSlot, releaseDeduplicationKey } from './state.ts';

const deduplicationCodec = fields({
  id: deduplicationId,
  mode: deduplicationModeCodec,
  /** Length of a throttle window. Ignored by the other modes; a debounce lasts the job's delay. */
  windowMs: count({ max: durationMaxMs }),
});
export type Deduplication = ValueOf<typeof deduplicationCodec>;

/** `state` is undefined for a throttled duplicate of a job that has been removed. */
const resultCodec = fields({ number: count(), state: optional(jobStateCodec), isDuplicate: flag });

const deduplicatedJobFields = { ...newJobFields, deduplication: optional(deduplicationCodec) };

/** Like `add`, but a job whose deduplication ID is in use returns the job that holds it. */
export const addDeduplicated = stepwiseOperation({
  code: 9,
  since: featureLevels.jobExtensions,
  input: { jobs: list(fields(deduplicatedJobFields), { max: jobsPerAddMax }) },
  output: { jobs: list(resultCodec, { max: jobsPerAddMax }) },
  permission: ({ jobs }, states) => needsSubmit(jobs, states),
  permissionToRun: ({ jobs }, draft) => needsPrerequisites(draft, jobs),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: ({ jobs }) => jobs.length * resultWeights.jobOutcome,
  cost: ({ jobs }) => jobs.length,
  *apply(draft, { jobs }) {
    const outcomes = yield* mapRows(jobs, ({ deduplication, ...spec }, index) =>
      deduplication === undefined
        ? addUnlessDuplicate(draft, spec, index)
        : addOnce(draft, spec, deduplication, index),
    );
    return { jobs: outcomes };
  },
  text: ({ jobs }) => `JOBS ADD ${jobs.map(formatJob).join(' ')}`,
});

/** Like `addDeduplicated`, but each job can carry a trace context. */
export const addTraced = stepwiseOperation({
  ...addDeduplicated,
  code: 14,
  since: featureLevels.jobNotes,
  input: {
    jobs: list(fields({ ...deduplicatedJobFields, trace: optional(traceCodec) }), {
      max: jobsPerAddMax,
    }),
  },
});

function addOnce(
  draft: Draft,
  spec: NewJob,
  deduplication: Deduplication,
  index: number,
): ValueOf<typeof resultCodec> {
  // A duplicate is reported by job number, which does not address a job with a custom ID.
  draft.require(spec.name === undefined, 'idAndDeduplication');
  draft.require(deduplication.mode !== 'debounce' || spec.delayMs > 0, 'debounceWithoutDelay');
  const { table } = draft.get(jobsSlot);
  const key = findKey(draft, spec.queue, deduplication.id);
  if (key?.mode === 'debounce' && deduplication.mode === 'debounce') {
    overwriteJob(draft, key.job, spec);
  }
  const number = key?.job ?? addWithKey(draft, spec, deduplication, index);
  return { number, state: table.get(number)?.state, isDuplicate: key !== undefined };
}

/** Returns the key in use. Drops one whose window has ended but whose timer has not fired yet. */
function findKey(draft: Draft, queue: string, id: string): DeduplicationKey | undefined {
  const key = draft.get(jobsSlot).deduplication.get(queue, id);
  if (key?.mode !== 'throttle' || key.endsAtMs > draft.at.nowMs) return key;
  releaseDeduplicationKey(draft, key);
  return undefined;
}

function addWithKey(
  draft: Draft,
  spec: NewJob,
  { id, mode, windowMs }: Deduplication,
  index: number,
): number {
  const job = addJob(draft, spec, index);
  const state = draft.get(jobsSlot);
  // The job is cancelled at once if a prerequisite has failed. It would never release the key.
  if (mode === 'unfinished' && state.table.get(job)?.state === 'cancelled') return job;
  const endsAtMs = mode === 'throttle' ? draft.at.nowMs + windowMs : 0;
  const key = { queue: spec.queue, id, mode, job, endsAtMs };
  draft.set(jobsSlot, { ...state, deduplication: state.deduplication.with(key) });
  return job;
}

/** Frees a deduplication ID early. Its job is unaffected. */
export const releaseDeduplication = operation({
  code: 10,
  since: featureLevels.jobExtensions,
  input: { queue: queueNameCodec, id: deduplicationId },
  output: { wasHeld: flag },
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { queue, id }) => {
    const key = findKey(draft, queue, id);
    if (key !== undefined) releaseDeduplicationKey(draft, key);
    return { wasHeld: key !== undefined };
  },
  text: ({ queue, id }) => `JOBS RELEASE_DEDUPLICATION ${quoteToken(queue)} ${quoteToken(id)}`,
});

/** Drops up to `limit` throttle keys whose window has ended. Returns how many it dropped. */
export function expireThrottleKeys(draft: Draft, limit: number): number {
  for (let count = 0; count < limit; count += 1) {
    const key = draft.get(jobsSlot).deduplication.nextToExpire;
    if (key === undefined || key.endsAtMs > draft.at.nowMs) return count;
    releaseDeduplicationKey(draft, key);
  }
  return Math.max(0, limit);
}
