import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  list,
  oneOf,
  optional,
  text,
  word,
} from '../../common/codec/codecs.ts';
import {
  nameMaxBytes,
  payloadMaxBytes,
  priorityMax,
  queueName,
  rulesGivenShape,
  span,
} from '../jobs/job.ts';

export const scheduleId = text({ min: 1, max: nameMaxBytes });

/** When a schedule fires, by the leader's wall clock. */
export type Recurrence =
  /** A cron pattern with optional seconds, in an IANA time zone such as `Europe/Rome`. */
  | { readonly type: 'cron'; readonly pattern: string; readonly timezone: string }
  /** A fixed interval, counted from when the timing was set. */
  | { readonly type: 'every'; readonly everyMs: number };
const timingShape = oneOf<Recurrence>('type', {
  cron: {
    code: 1,
    shape: fields({
      pattern: text({ min: 1, max: nameMaxBytes }),
      timezone: text({ min: 1, max: nameMaxBytes }),
    }),
  },
  every: { code: 2, shape: fields({ everyMs: span }) },
});

/** A schedule's definition: its timing and the job to create. */
export const scheduleFields = {
  timing: timingShape,
  queue: queueName,
  type: queueName,
  group: text({ max: nameMaxBytes }),
  payload: byteString({ min: 1, max: payloadMaxBytes }),
  priority: optional(count({ max: priorityMax })),
  ttlMs: optional(span),
  rules: optional(rulesGivenShape),
  /** How many of the occurrences missed during an outage or a clock jump should still fire. */
  missed: word('skip', 'one', 'all'),
  /** Whether to create a job while the schedule's previous job is unfinished. */
  overlap: word('allow', 'skip'),
};
export const firesKept = 10;

/** One run of a schedule. `slotMs` is the wall-clock time at which it was due. */
export const fireShape = fields({
  slotMs: count(),
  /** Number of the created job. Undefined if the run was skipped to avoid an overlap. */
  job: optional(count({ min: 1 })),
});

export const scheduledShape = fields({
  id: scheduleId,
  ...scheduleFields,
  /** Occurrences up to this time are processed, so none fires twice after a leader change. */
  throughMs: count(),
  /** Recent runs, oldest first. */
  fires: list(fireShape, { max: firesKept }),
});
export type Scheduled = ValueOf<typeof scheduledShape>;
