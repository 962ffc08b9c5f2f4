import type { ValueOf } from '../../common/codec/codec.ts';
import {
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { jobsPerAddMax } from '../jobs/add.ts';
import {
  bullIdCodec,
  bullJobRefFields,
  bullNameCodec,
  bullOptionsCodec,
  bullPriorityCodec,
  bullSpecFields,
} from '../jobs/bull/bull-fields.ts';
import {
  durationMaxMs,
  payloadMaxBytes,
  queueNameCodec,
  resultMaxBytes,
  smallResultMaxBytes,
} from '../jobs/job.ts';
import { flowPartsMax } from './names.ts';

/* The stored records of this machine, and the inputs that they embed. */

export const dataCodec = text({ min: 1, max: payloadMaxBytes });
export const resultCodec = text({ max: resultMaxBytes });

export const newBullJobCodec = fields({
  queue: queueNameCodec,
  /** If omitted, the queue's counter provides the ID. */
  id: optional(bullIdCodec),
  ...bullSpecFields,
  data: dataCodec,
  delayMs: count(),
  priority: bullPriorityCodec,
  isLifo: flag,
  /** The delay between attempts if a worker of our own API runs the job. */
  backoff: optional(
    fields({ kind: enumeration('exponential', 'fixed'), ms: count({ max: durationMaxMs }) }),
  ),
  /** The job waits for children that follow it in the same operation. */
  hasChildren: flag,
  deduplication: optional(
    fields({
      id: bullIdCodec,
      /** If 0, the job holds the ID until it finishes. */
      ttlMs: count({ max: 100 * durationMaxMs }),
      /** A duplicate restarts `ttlMs`. */
      extends: flag,
      /** A duplicate replaces a holder that is delayed. */
      replaces: flag,
      /** A duplicate restarts the delay of a holder that is delayed. */
      reschedules: flag,
      /** The last duplicate that arrives while the holder runs is added when that finishes. */
      keepsLast: flag,
    }),
  ),
});
export type NewBullJob = ValueOf<typeof newBullJobCodec>;

/** `queue` is that of the flow's first job, and `id` is a random name for the flow. */
export const flowPartFields = {
  ...bullJobRefFields,
  index: count({ max: flowPartsMax - 1 }),
  jobs: list(newBullJobCodec, { max: jobsPerAddMax }),
};

export const flowPartCodec = fields({
  ...flowPartFields,
  /** The queues of the jobs and of their parents. */
  queues: list(queueNameCodec),
  /** Log time. */
  endsAtMs: count(),
});
export type FlowPart = ValueOf<typeof flowPartCodec>;

export const metaFieldsMax = 100;
export const metaFieldCodec = fields({ name: bullIdCodec, value: bullNameCodec });
export const clientsMax = 1000;
export const metricPointsMax = 200_000;

/** Counts finished jobs. `points` holds one count per minute, newest first. */
export const metricsCodec = fields({
  count: count(),
  /** The time and the count at which the newest point ended. */
  lastAtMs: count(),
  lastCount: count(),
  points: list(count(), { max: metricPointsMax }),
});
export type Metrics = ValueOf<typeof metricsCodec>;

export const queueRecordCodec = fields({
  queue: queueNameCodec,
  /** The counter for generated job IDs. Every add advances it. */
  lastId: count(),
  /** BullMQ's metadata, apart from the fields that are settings of the queue. */
  meta: list(metaFieldCodec, { max: metaFieldsMax }),
  /** The rate limit window. `endsAtMs` is log time. */
  window: optional(fields({ endsAtMs: count(), count: count() })),
  completed: optional(metricsCodec),
  failed: optional(metricsCodec),
  /** Connected workers and listeners. `endsAtMs` is log time. */
  clients: list(fields({ id: bullIdCodec, name: bullNameCodec, endsAtMs: count() }), {
    max: clientsMax,
  }),
});
export type QueueRecord = ValueOf<typeof queueRecordCodec>;

export const deduplicationKeyCodec = fields({
  queue: queueNameCodec,
  id: bullIdCodec,
  jobId: bullIdCodec,
  /** Log time, or 0 if the key ends with its job. */
  endsAtMs: count(),
  /** The job to add when the holder finishes. */
  next: optional(newBullJobCodec),
});
export type DeduplicationKey = ValueOf<typeof deduplicationKeyCodec>;

/** The bound keeps the sum of a time and 32 intervals within the safe integers. */
export const timeMaxMs = 2 ** 47;
export const timeCodec = count({ max: timeMaxMs });

/** When a scheduler runs. Times are on the client's clock. */
export const timingCodec = fields({
  everyMs: optional(count({ min: 1, max: 100 * durationMaxMs })),
  /** The position of the runs within the interval. */
  offsetMs: optional(timeCodec),
  pattern: optional(bullIdCodec),
  timezone: optional(bullIdCodec),
  startsAtMs: optional(timeCodec),
  endsAtMs: optional(count()),
  limit: optional(count()),
  /** The time zone of a pattern that names none. */
  clientTimezone: optional(bullIdCodec),
});
export type Timing = ValueOf<typeof timingCodec>;

export const schedulerCodec = fields({
  ...bullJobRefFields,
  timing: timingCodec,
  /** The options that the client gave for the scheduler's jobs. */
  templateOptions: bullOptionsCodec,
  /** The newest job, as it was added, and the time for which it was added. */
  job: newBullJobCodec,
  nextAtMs: count(),
  /** The number of jobs so far. */
  iteration: count(),
});
export type Scheduler = ValueOf<typeof schedulerCodec>;

export const eventFieldsMax = 200;
/** An event's names and values in turn, starting with `event`. */
export const eventFieldsCodec = list(resultCodec, { max: eventFieldsMax });
export const publishedFieldsCodec = list(text({ max: smallResultMaxBytes }), {
  max: eventFieldsMax,
});
