import type { ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { count, fields, flag, optional } from '../../common/codec/codecs.ts';
import {
  durationCodec,
  priorityMax,
  queueNameCodec,
  retryRulesCodec,
  ruleOverridesCodec,
  type TerminalState,
} from './job.ts';

/* Per-queue settings. An omitted field keeps its previous or default value. */

const retentionFields = { done: count(), dead: count(), cancelled: count(), expired: count() };

/** Default number of jobs retained per queue. From feature level 19 on, only `done` has a default. */
export const defaultRetainedCounts: Readonly<Record<TerminalState, number>> = {
  done: 1000,
  dead: 10_000,
  cancelled: 1000,
  expired: 1000,
};

/** In `keep`, marks a state without a count of its own. It requires feature level 14. */
export const unsetCount = 2 ** 40 - 1;

export const settingsFields = {
  /** While paused, no job can be claimed. All other operations continue. */
  isPaused: optional(flag),
  /** Maximum number of jobs claimed at the same time, across all workers. */
  concurrency: optional(count({ min: 1 })),
  /** Maximum number of jobs of one group claimed at the same time. */
  groupConcurrency: optional(count({ min: 1 })),
  /** Rate limit: at most `count` claims per window of `perMs`, which starts at its first claim. */
  rate: optional(fields({ count: count({ min: 1 }), perMs: durationCodec })),
  /** Maximum number of non-terminal jobs in the queue. */
  maxJobs: optional(count({ min: 1 })),
  /** Number of jobs retained in each terminal state. `keepMs` limits their age. */
  keep: optional(fields(retentionFields)),
  keepMs: optional(durationCodec),
  /** Default priority for jobs that do not set one. */
  priority: optional(count({ max: priorityMax })),
  rules: optional(ruleOverridesCodec),
};
export type QueueSettings = ValuesOf<typeof settingsFields>;

/** The start time and claim count of the current rate limit window. */
export const rateWindowCodec = fields({ sinceMs: count(), count: count() });

export const queueConfigCodec = fields({
  queue: queueNameCodec,
  settings: fields(settingsFields),
  /** The effective retry policy, shared by all jobs that do not override it. */
  rules: retryRulesCodec,
  window: optional(rateWindowCodec),
});
export type QueueConfig = ValueOf<typeof queueConfigCodec>;

export const hasUnsetCount = ({ keep }: QueueSettings): boolean =>
  Object.values(keep ?? {}).includes(unsetCount);

export const unsetCounts = {
  done: unsetCount,
  dead: unsetCount,
  cancelled: unsetCount,
  expired: unsetCount,
};
const defaultCounts = { ...unsetCounts, done: defaultRetainedCounts.done };

/** Returns the settings as clients see them. A count that stays unset has no limit. */
export function withDefaultCounts(
  settings: QueueSettings,
  defaults: NonNullable<QueueSettings['keep']> = defaultCounts,
): QueueSettings {
  if (!hasUnsetCount(settings)) return settings;
  const given = Object.entries(settings.keep ?? {}).filter(([, kept]) => kept !== unsetCount);
  return { ...settings, keep: { ...defaults, ...Object.fromEntries(given) } };
}
