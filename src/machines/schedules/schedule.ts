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

/** When it is time; by the clocks of people, which the leader has. */
export type Recurrence =
  /** As cron writes it, with seconds or without, in a time zone (`Europe/Rome`). */
  | { readonly type: 'cron'; readonly pattern: string; readonly timezone: string }
  /** From when it was made, or changed, on. */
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

/** What somebody wants done again and again. */
export const scheduleFields = {
  timing: timingShape,
  queue: queueName,
  type: queueName,
  group: text({ max: nameMaxBytes }),
  payload: byteString({ min: 1, max: payloadMaxBytes }),
  priority: optional(count({ max: priorityMax })),
  ttlMs: optional(span),
  rules: optional(rulesGivenShape),
  /** Of those for which nobody led, or the clock had leapt over them. */
  missed: word('skip', 'one', 'all'),
  /** Whether a job is made while the last one of the schedule is not at rest. */
  overlap: word('allow', 'skip'),
};
export const firesKept = 10;

/** A moment of a schedule at which a job was due. Wall time. */
export const fireShape = fields({
  slotMs: count(),
  /** Undefined: the last one was not at rest. */
  job: optional(count({ min: 1 })),
});

export const scheduledShape = fields({
  id: scheduleId,
  ...scheduleFields,
  /** Nothing up to here is to come any more: so no slot fires twice, whoever leads. */
  throughMs: count(),
  /** The newest last. */
  fires: list(fireShape, { max: firesKept }),
});
export type Scheduled = ValueOf<typeof scheduledShape>;
