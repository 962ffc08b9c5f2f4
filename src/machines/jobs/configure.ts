import { enumeration, fields, list } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { getGroupLimit } from './groups.ts';
import { defaultRetryRules, type JobRules, queueNameCodec, type RuleOverrides } from './job.ts';
import { mergeNestedSettings, settingFieldNames } from './merge-settings.ts';
import { getSettingsQuotaFactor } from './quota-rules.ts';
import {
  defaultRetainedCounts,
  hasUnsetCount,
  type QueueSettings,
  settingsFields,
  withDefaultCounts,
} from './settings.ts';
import { type JobsState, jobsSlot } from './state.ts';

const settingNames = Object.keys(settingsFields) as (keyof QueueSettings)[];
const resettableNames = [...settingNames, ...settingFieldNames];

/** Returns `rules` with the given overrides applied. */
export const mergeRules = (rules: JobRules, overrides: RuleOverrides | undefined): JobRules =>
  overrides === undefined
    ? rules
    : {
        maxAttempts: overrides.maxAttempts ?? rules.maxAttempts,
        backoff: overrides.backoff ?? rules.backoff,
        leaseMs: overrides.leaseMs ?? rules.leaseMs,
        timeoutMs: overrides.timeoutMs ?? rules.timeoutMs,
      };

export const getQueueSettings = (
  { configured: queueConfigs }: JobsState,
  queue: string,
): QueueSettings | undefined =>
  queueConfigs.size === 0 ? undefined : queueConfigs.get(queue)?.settings;

/** Updates the given queue settings, and resets those listed in `unset` to their defaults. */
export const configureQueue = operation({
  code: 7,
  since: featureLevels.jobs,
  inputLevel: ({ settings, unset }) => {
    if (settingFieldNames.some(name => unset.includes(name))) return featureLevels.mergedSettings;
    return hasUnsetCount(settings) ? featureLevels.mixedJobApis : 0;
  },
  input: {
    queue: queueNameCodec,
    settings: fields(settingsFields),
    unset: list(enumeration(...resettableNames), { max: resettableNames.length }),
  },
  output: { settings: fields(settingsFields) },
  permission: ({ queue }) => needs.queue('manage', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: { ...remedyWithReserve, quotaFactor: getSettingsQuotaFactor },
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { queue, settings: updates, unset }) => {
    const state = draft.get(jobsSlot);
    const existingConfig = state.configured.get(queue);
    const replaced = Object.fromEntries(
      settingNames.map(name => [
        name,
        unset.includes(name) ? undefined : (updates[name] ?? existingConfig?.settings[name]),
      ]),
    ) as QueueSettings;
    const settings =
      draft.level < featureLevels.mergedSettings
        ? replaced
        : { ...replaced, ...mergeNestedSettings(existingConfig?.settings, updates, unset) };
    const hasOnlyDefaults = settingNames.every(name => settings[name] === undefined);
    const queueConfigs = hasOnlyDefaults
      ? state.configured.without(queue)
      : state.configured.with(queue, {
          queue,
          settings,
          rules: mergeRules(defaultRetryRules, settings.rules),
          window: existingConfig?.window,
        });
    draft.set(jobsSlot, { ...state, configured: queueConfigs });
    const defaults = draft.level < featureLevels.keptJobs ? defaultRetainedCounts : undefined;
    return { settings: withDefaultCounts(settings, defaults) };
  },
  text: ({ queue }) => `JOBS CONFIGURE ${quoteToken(queue)}`,
});

/**
 * Returns how many jobs can be claimed now, and the log time at which a rate limit or a delay lets
 * more be claimed. Without `wallMs`, it ignores BullMQ's delayed jobs, which a claim makes ready.
 */
export function getClaimCapacity(
  state: JobsState,
  queue: string,
  nowMs: number,
  wallMs?: number,
): ClaimCapacity {
  const capacity = getReadyCapacity(state, queue, nowMs);
  const delayed = state.table.queue(queue)?.bull?.firstDelayed;
  if (delayed === undefined || wallMs === undefined || capacity.count > 0) return capacity;
  const dueAtMs = nowMs + Math.min(delayed.startsAtMs - wallMs, delayCheckMaxMs);
  if (dueAtMs <= nowMs) return { count: 1, opensAtMs: undefined };
  return { count: 0, opensAtMs: Math.min(dueAtMs, capacity.opensAtMs ?? dueAtMs) };
}

/** A longer wait could miss a step of the wall clock, or overflow a timer. */
const delayCheckMaxMs = 60_000;

type ClaimCapacity = { readonly count: number; readonly opensAtMs: number | undefined };

function getReadyCapacity(state: JobsState, queue: string, nowMs: number): ClaimCapacity {
  const { table, configured: queueConfigs } = state;
  const queueIndex = table.queue(queue);
  const { settings, window: rateWindow } = (queueConfigs.size > 0 && queueConfigs.get(queue)) || {};
  if (queueIndex === undefined || settings?.isPaused) return { count: 0, opensAtMs: undefined };
  const readyCount = queueIndex.claimable(
    getGroupLimit(state, queue, { concurrency: settings?.groupConcurrency, nowMs }),
  );
  if (settings === undefined) return { count: readyCount, opensAtMs: undefined };
  const freeSlots =
    (settings.concurrency ?? Number.POSITIVE_INFINITY) - queueIndex.countOf('claimed');
  const count = Math.max(0, Math.min(readyCount, freeSlots));
  const { rate } = settings;
  if (rate === undefined || rateWindow === undefined) return { count, opensAtMs: undefined };
  const windowEndsAtMs = rateWindow.sinceMs + rate.perMs;
  if (windowEndsAtMs <= nowMs) return { count: Math.min(count, rate.count), opensAtMs: undefined };
  const remainingInWindow = Math.max(0, rate.count - rateWindow.count);
  return {
    count: Math.min(count, remainingInWindow),
    opensAtMs: count > remainingInWindow ? windowEndsAtMs : undefined,
  };
}

/** Counts one claimed job towards the queue's current rate limit window. */
export function recordRateUsage(draft: Draft, queue: string): void {
  const state = draft.get(jobsSlot);
  const existingConfig = state.configured.size === 0 ? undefined : state.configured.get(queue);
  const { rate } = existingConfig?.settings ?? {};
  if (existingConfig === undefined || rate === undefined) return;
  const { nowMs } = draft.at;
  const { sinceMs, count } = existingConfig.window ?? {
    sinceMs: Number.NEGATIVE_INFINITY,
    count: 0,
  };
  const isWindowOver = sinceMs + rate.perMs <= nowMs;
  const rateWindow = isWindowOver ? { sinceMs: nowMs, count: 1 } : { sinceMs, count: count + 1 };
  draft.set(jobsSlot, {
    ...state,
    configured: state.configured.with(queue, { ...existingConfig, window: rateWindow }),
  });
}
