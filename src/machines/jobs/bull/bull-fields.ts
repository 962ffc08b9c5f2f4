import type { ValueOf } from '../../../common/codec/codec.ts';
import { count, enumeration, fields, flag, optional, text } from '../../../common/codec/codecs.ts';
import { stringBytes } from '../../contract/memory-estimate.ts';

/* What a job needs beyond our own model to serve BullMQ. See `src/machines/bullmq`. */

export const bullIdMaxBytes = 1024;
export const bullOptionsMaxBytes = 64 * 1024;
export const bullReasonMaxBytes = 4 * 1024;
export const stacktraceMaxBytes = 32 * 1024;
export const bullPriorityMax = 2 ** 21;

/** The ID of a job, a scheduler or a deduplication key. It is unique within its queue. */
export const bullIdCodec = text({ min: 1, max: bullIdMaxBytes });
export const bullNameCodec = text({ max: bullIdMaxBytes });
export const bullOptionsCodec = text({ min: 2, max: bullOptionsMaxBytes });
export const bullPriorityCodec = count({ max: bullPriorityMax });
export const bullReasonCodec = text({ max: bullReasonMaxBytes });
export const stacktraceCodec = text({ max: stacktraceMaxBytes });

/** Identifies a job. `queue` is the name that our own API uses. */
export const bullJobRefFields = { queue: text({ min: 1, max: 100 }), id: bullIdCodec };

/** Which finished jobs a queue keeps when this job finishes. An omitted field sets no bound. */
export const bullRetentionCodec = fields({
  count: optional(count()),
  ageMs: optional(count()),
  /** The most jobs to remove for their age at a time. */
  limit: optional(count()),
});
export type BullRetention = ValueOf<typeof bullRetentionCodec>;

/** A job's parent runs after it. */
export const bullParentCodec = fields({
  ...bullJobRefFields,
  /**
   * If this job fails, the parent waits on, fails, runs at once, or no longer waits for this job.
   * `ignore` also gives the parent the reason, and `drop` does not.
   */
  onFailure: enumeration('wait', 'fail', 'continue', 'ignore', 'drop'),
});
export type BullParent = ValueOf<typeof bullParentCodec>;

/** The fields that a client sets when it adds a job. */
export const bullSpecFields = {
  name: bullNameCodec,
  /** BullMQ's options as JSON. The cluster does not interpret them. */
  options: bullOptionsCodec,
  /** Time on the client's clock, like all times in these fields. */
  timestampMs: count(),
  attempts: count(),
  parent: optional(bullParentCodec),
  /** `count` numbers the jobs since the scheduler was last defined. */
  scheduler: optional(fields({ id: bullIdCodec, count: count() })),
  keepCompleted: optional(bullRetentionCodec),
  keepFailed: optional(bullRetentionCodec),
};

export const bullFieldsCodec = fields({
  spec: fields({
    ...bullSpecFields,
    id: bullIdCodec,
    deduplicationId: optional(bullIdCodec),
    /** The job was added through our own API, and keeps its timers and its retention. */
    isAdopted: flag,
  }),
  /** 0 runs first, then 1, 2 and so on. */
  priority: bullPriorityCodec,
  delayMs: count(),
  startCount: count(),
  stallCount: count(),
  /** 0 until the job starts. */
  processedAtMs: count(),
  /** 0 until the job finishes. */
  finishedAtMs: count(),
  processedBy: optional(bullNameCodec),
  failedReason: optional(bullReasonCodec),
  /** A JSON array with the stacks of failed attempts. */
  stacktrace: optional(stacktraceCodec),
  /** The reason with which the job fails at its next claim, instead of running. */
  deferredFailure: optional(bullReasonCodec),
  /** Set while a BullMQ worker holds the job. The lock ends with the claim's lease. */
  lock: optional(
    fields({
      token: bullNameCodec,
      /** The job fails once it has stalled more often. */
      stallsMax: count(),
      /** How long the cluster leaves the recovery of an expired lock to BullMQ's workers. */
      graceMs: count(),
    }),
  ),
});
export type BullFields = ValueOf<typeof bullFieldsCodec>;

export const bullOverheadBytes = 450;

export const estimateBullBytes = (bull: BullFields): number => {
  const { id, name, options, parent, scheduler, deduplicationId } = bull.spec;
  return (
    bullOverheadBytes +
    stringBytes(id) +
    stringBytes(name) +
    stringBytes(options) +
    stringBytes(parent?.queue) +
    stringBytes(parent?.id) +
    stringBytes(scheduler?.id) +
    stringBytes(deduplicationId) +
    stringBytes(bull.processedBy) +
    stringBytes(bull.failedReason) +
    stringBytes(bull.stacktrace) +
    stringBytes(bull.deferredFailure) +
    stringBytes(bull.lock?.token)
  );
};
