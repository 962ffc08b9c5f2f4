import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, optional, text } from '../../common/codec/codecs.ts';
import { ExpiringMap } from '../../common/collections/expiring-map.ts';
import { stringBytes } from '../contract/memory-estimate.ts';
import { durationCodec, nameMaxBytes, queueNameCodec, toQueueKey } from './job.ts';

/* A queue's settings for its groups. They are stored apart from the older settings' fixed format. */

export const groupRuleFields = {
  /** A group runs one job at a time, and a job that waits for a retry or is dead keeps the group's turn. */
  isOrdered: flag,
  /** At most `count` claims per group and window of `perMs`, which starts at its first claim. */
  rate: optional(fields({ count: count({ min: 1 }), perMs: durationCodec })),
};
export const groupRulesCodec = fields({ queue: queueNameCodec, ...groupRuleFields });
export type GroupRules = ValueOf<typeof groupRulesCodec>;

/** A group's open rate limit window. `endsAtMs` is log time. */
export const groupWindowCodec = fields({
  queue: queueNameCodec,
  group: text({ max: nameMaxBytes }),
  endsAtMs: count({ min: 1 }),
  count: count({ min: 1 }),
});
export type GroupWindow = ValueOf<typeof groupWindowCodec>;

const windowOverheadBytes = 350;

export const noGroupWindows = ExpiringMap.empty<GroupWindow>({
  getKey: ({ queue, group }) => toQueueKey(queue, group),
  weigh: ({ queue, group }) => windowOverheadBytes + 3 * (stringBytes(queue) + stringBytes(group)),
});
