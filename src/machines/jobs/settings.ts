import type { ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { count, fields, flag, optional } from '../../common/codec/codecs.ts';
import { priorityMax, queueName, rulesGivenShape, rulesShape, span } from './job.ts';

/* What people say of a queue. Every field may be left out: then it is as it was, or as usual. */

const keptFields = { done: count(), dead: count(), cancelled: count(), expired: count() };

export const settingsFields = {
  /** Nothing is handed out; all else goes on. */
  isPaused: optional(flag),
  /** Jobs that workers may have at a time. */
  concurrency: optional(count({ min: 1 })),
  /** Of one group, at a time. */
  groupConcurrency: optional(count({ min: 1 })),
  /** So many are handed out in a span of time that begins with the first of them. */
  rate: optional(fields({ count: count({ min: 1 }), perMs: span })),
  /** Jobs that are not at rest. */
  maxJobs: optional(count({ min: 1 })),
  /** Jobs at rest that are kept, and for how long. */
  keep: optional(fields(keptFields)),
  keepMs: optional(span),
  /** For jobs that say nothing else. */
  priority: optional(count({ max: priorityMax })),
  rules: optional(rulesGivenShape),
};
export type QueueSettings = ValuesOf<typeof settingsFields>;

/** What has been handed out of the present span of a queue's rate. */
export const windowShape = fields({ sinceMs: count(), count: count() });

export const configuredShape = fields({
  queue: queueName,
  settings: fields(settingsFields),
  /** Of jobs that bring none of their own: one object for all of them. */
  rules: rulesShape,
  window: optional(windowShape),
});
export type Configured = ValueOf<typeof configuredShape>;
