import type { ValueOf } from '../../../common/codec/codec.ts';
import {
  count,
  enumeration,
  fields,
  flag,
  list,
  oneOf,
  optional,
} from '../../../common/codec/codecs.ts';
import { durationMaxMs, jobIdCodec } from '../job.ts';
import { stepKeyCodec, stepNameCodec, stepStateCodec, stepsMax, stepValueCodec } from './step.ts';

/* What a worker reports about the steps of a job that it holds. Each report is safe to repeat. */

const claimFields = { id: jobIdCodec, token: count({ min: 1 }) };
export const reportFields = { ...claimFields, name: stepNameCodec };
const delayCodec = count({ max: durationMaxMs });

const reportCodecs = {
  /** Asks whether to run the step's function, and counts the attempt. */
  start: fields({ ...reportFields, maxAttempts: count({ min: 1, max: 1000 }) }),
  complete: fields({ ...reportFields, value: optional(stepValueCodec) }),
  fail: fields({
    ...reportFields,
    attempt: count({ min: 1 }),
    value: optional(stepValueCodec),
    /** The delay before the next attempt. Undefined if the failure is final. */
    delayMs: optional(delayCodec),
    /** Whether the attempt does not count. */
    isPostponed: flag,
  }),
  sleep: fields({ ...reportFields, delayMs: delayCodec }),
  receive: fields({
    ...reportFields,
    index: count({ max: stepsMax }),
    /** The timeout, if any. */
    delayMs: optional(delayCodec),
  }),
  /** Gives up the claim until one of these steps can go on. */
  suspend: fields({ ...claimFields, keys: list(stepKeyCodec, { max: stepsMax }) }),
};

export type StepReport<Type extends keyof typeof reportCodecs = keyof typeof reportCodecs> = {
  [Name in Type]: { readonly type: Name } & ValueOf<(typeof reportCodecs)[Name]>;
}[Type];

export const stepReportCodec = oneOf<StepReport>('type', {
  start: { code: 1, shape: reportCodecs.start },
  complete: { code: 2, shape: reportCodecs.complete },
  fail: { code: 3, shape: reportCodecs.fail },
  sleep: { code: 4, shape: reportCodecs.sleep },
  receive: { code: 5, shape: reportCodecs.receive },
  suspend: { code: 6, shape: reportCodecs.suspend },
});

export const stepOutcomeTypes = ['accepted', 'stale', 'full', 'limit'] as const;

/** The step after a report. It omits the value, because sessions keep results for retries. */
export const stepOutcomeCodec = fields({
  /**
   * `stale`: the token does not hold the job, or did not start the step. `full`: the memory quota
   * allows no new step now. `limit`: the job has reached a limit of its own.
   */
  type: enumeration(...stepOutcomeTypes),
  state: optional(stepStateCodec),
  attempt: count(),
  order: count(),
  /** The time until a waiting step, or a suspended job, is due. Undefined for never. */
  dueInMs: optional(count()),
});
export type StepOutcome = ValueOf<typeof stepOutcomeCodec>;
