import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  list,
  oneOf,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import {
  durationCodec,
  nameMaxBytes,
  payloadMaxBytes,
  priorityMax,
  queueNameCodec,
  ruleOverridesCodec,
} from '../jobs/job.ts';

export const scheduleIdCodec = text({ min: 1, max: nameMaxBytes });

/** When a schedule fires, by the leader's wall clock. */
export type Recurrence =
  /** A cron pattern with optional seconds, in an IANA time zone such as `Europe/Rome`. */
  | { readonly type: 'cron'; readonly pattern: string; readonly timezone: string }
  /** A fixed interval, counted from when the timing was set. */
  | { readonly type: 'every'; readonly everyMs: number };
const timingCodec = oneOf<Recurrence>('type', {
  cron: {
    code: 1,
    shape: fields({
      pattern: text({ min: 1, max: nameMaxBytes }),
      timezone: text({ min: 1, max: nameMaxBytes }),
    }),
  },
  every: { code: 2, shape: fields({ everyMs: durationCodec }) },
});

/** A schedule's definition: its timing and the job to create. */
export const scheduleFields = {
  timing: timingCodec,
  queue: queueNameCodec,
  type: queueNameCodec,
  group: text({ max: nameMaxBytes }),
  payload: byteString({ min: 1, max: payloadMaxBytes }),
  priority: optional(count({ max: priorityMax })),
  ttlMs: optional(durationCodec),
  rules: optional(ruleOverridesCodec),
  /** How many of the occurrences missed during an outage or a clock jump should still fire. */
  missed: enumeration('skip', 'one', 'all'),
  /** Whether to create a job while the schedule's previous job is unfinished. */
  overlap: enumeration('allow', 'skip'),
};
export const runHistoryMax = 10;

/** One run of a schedule. `slotMs` is the wall-clock time at which it was due. */
export const scheduleRunCodec = fields({
  slotMs: count(),
  /** Number of the created job. Undefined if the run was skipped to avoid an overlap. */
  job: optional(count({ min: 1 })),
});

export const scheduleRecordCodec = fields({
  id: scheduleIdCodec,
  ...scheduleFields,
  /** Occurrences up to this time are processed, so none fires twice after a leader change. */
  throughMs: count(),
  /** Recent runs, oldest first. */
  fires: list(scheduleRunCodec, { max: runHistoryMax }),
});
export type ScheduleRecord = ValueOf<typeof scheduleRecordCodec>;
