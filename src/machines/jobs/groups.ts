import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation, query, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { type GroupRules, groupRuleFields } from './group-rules.ts';
import { holdsGroup, type JobRecord, queueNameCodec, toQueueKey } from './job.ts';
import { needsQueueStatus } from './permissions.ts';
import type { GroupLimit } from './queue-index.ts';
import { getSettingsQuotaFactor } from './quota-rules.ts';
import { type JobsState, jobsSlot } from './state.ts';

export const getGroupRules = ({ groupRules }: JobsState, queue: string): GroupRules | undefined =>
  groupRules.size === 0 ? undefined : groupRules.get(queue);

const describeRules = (state: JobsState, queue: string): Omit<GroupRules, 'queue'> => {
  const { isOrdered = false, rate } = getGroupRules(state, queue) ?? {};
  return { isOrdered, rate };
};

/** Changes a queue's group rules. An omitted field keeps its value. */
export const configureGroups = operation({
  code: 15,
  since: featureLevels.groupRules,
  input: {
    queue: queueNameCodec,
    isOrdered: optional(flag),
    rate: groupRuleFields.rate,
    removesRate: flag,
  },
  output: groupRuleFields,
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: { ...remedyWithReserve, quotaFactor: getSettingsQuotaFactor },
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { queue, removesRate, ...updates }) => {
    const state = draft.get(jobsSlot);
    const before = describeRules(state, queue);
    const isOrdered = updates.isOrdered ?? before.isOrdered;
    const rate = removesRate ? undefined : (updates.rate ?? before.rate);
    const groupRules =
      isOrdered || rate !== undefined
        ? state.groupRules.with(queue, { queue, isOrdered, rate })
        : state.groupRules.without(queue);
    draft.set(jobsSlot, { ...state, groupRules });
    return { isOrdered, rate };
  },
  text: ({ queue }) => `JOBS CONFIGURE_GROUPS ${quoteToken(queue)}`,
});

/** Returns the group rules of each queue, in the order given. */
export const groupRulesQuery = query({
  input: { queues: list(queueNameCodec, { max: 10_000 }) },
  output: { rules: list(fields(groupRuleFields)) },
  permission: ({ queues }) => needs.any([needsQueueStatus(queues), needs.monitor()]),
  cost: (_: JobsState, { queues }) => queues.length,
  execute: (state: JobsState, { queues }) => ({
    rules: queues.map(queue => describeRules(state, queue)),
  }),
});

/** Whether the job is dead, and keeps the later jobs of its group from running. */
export const isGroupHolder = (state: JobsState, job: JobRecord): boolean =>
  holdsGroup(job) && describeRules(state, job.queue).isOrdered;

/** Counts the dead jobs that hold their groups in each queue, in the order given. */
export const countGroupHolders = query({
  input: groupRulesQuery.input,
  output: { counts: list(count()) },
  permission: groupRulesQuery.permission,
  cost: (_: JobsState, { queues }) => queues.length,
  execute: (state: JobsState, { queues }) => ({
    counts: queues.map(queue =>
      describeRules(state, queue).isOrdered
        ? (state.table.queue(queue)?.groupHolders.size ?? 0)
        : 0,
    ),
  }),
});

/** Returns the queue's limit on claims per group, or undefined if it has none. */
export function getGroupLimit(
  state: JobsState,
  queue: string,
  { concurrency, nowMs }: { readonly concurrency: number | undefined; readonly nowMs: number },
): GroupLimit | undefined {
  const rules = getGroupRules(state, queue);
  if (rules === undefined && concurrency === undefined) return undefined;
  const { isOrdered = false, rate } = rules ?? {};
  const claimedMax = isOrdered ? 1 : (concurrency ?? Number.POSITIVE_INFINITY);
  const queueIndex = state.table.queue(queue);
  return (group, claimedCount) => {
    if (isOrdered && queueIndex?.hasRetryingJob(group)) return 0;
    const freeSlots = claimedMax - claimedCount;
    if (rate === undefined) return freeSlots;
    const { count = 0 } = state.groupWindows.get(toQueueKey(queue, group), nowMs) ?? {};
    return Math.min(freeSlots, rate.count - count);
  };
}

/** Counts one claim towards the rate limit window of the job's group. */
export function recordGroupUsage(draft: Draft, { queue, group }: JobRecord): void {
  const state = draft.get(jobsSlot);
  const { rate } = getGroupRules(state, queue) ?? {};
  if (rate === undefined) return;
  const { nowMs } = draft.at;
  const { endsAtMs = nowMs + rate.perMs, count = 0 } =
    state.groupWindows.get(toQueueKey(queue, group), nowMs) ?? {};
  const groupWindows = state.groupWindows.with({ queue, group, endsAtMs, count: count + 1 });
  draft.set(jobsSlot, { ...state, groupWindows });
}

/**
 * Drops up to `limit` windows that have ended, and returns how many. The entry that does so also
 * makes the leader serve the workers that wait for those groups.
 */
export function expireGroupWindows(draft: Draft, limit: number): number {
  const state = draft.get(jobsSlot);
  if (state.groupWindows.size === 0) return 0;
  const groupWindows = state.groupWindows.withoutExpired(draft.at.nowMs, limit);
  draft.set(jobsSlot, { ...state, groupWindows });
  return state.groupWindows.size - groupWindows.size;
}
