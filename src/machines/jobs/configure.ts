import { enumeration, fields, list } from '../../common/codec/codecs.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { defaultRules, type JobRules, queueName, type RuleOverrides } from './job.ts';
import { type QueueSettings, settingsFields } from './settings.ts';
import { type JobsState, jobsSlot } from './state.ts';

const settingNames = Object.keys(settingsFields) as (keyof QueueSettings)[];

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
  { configured }: JobsState,
  queue: string,
): QueueSettings | undefined =>
  configured.size === 0 ? undefined : configured.get(queue)?.settings;

/** Updates the given queue settings, and resets those listed in `unset` to their defaults. */
export const configure = operation({
  code: 7,
  input: {
    queue: queueName,
    settings: fields(settingsFields),
    unset: list(enumeration(...settingNames), { max: settingNames.length }),
  },
  output: { settings: fields(settingsFields) },
  permission: ({ queue }) => needs.queue('manage', queue),
  apply: (draft, { queue, settings: updates, unset }) => {
    const state = draft.get(jobsSlot);
    const existing = state.configured.get(queue);
    const settings = Object.fromEntries(
      settingNames.map(name => [
        name,
        unset.includes(name) ? undefined : (updates[name] ?? existing?.settings[name]),
      ]),
    ) as QueueSettings;
    const isDefault = settingNames.every(name => settings[name] === undefined);
    const configured = isDefault
      ? state.configured.without(queue)
      : state.configured.with(queue, {
          queue,
          settings,
          rules: mergeRules(defaultRules, settings.rules),
          window: existing?.window,
        });
    draft.set(jobsSlot, { ...state, configured });
    return { settings };
  },
  text: ({ queue }) => `JOBS CONFIGURE ${quoteToken(queue)}`,
});

/** Returns how many jobs can be claimed now and, if the queue is rate limited, when more can. */
export function getClaimCapacity(
  { table, configured }: JobsState,
  queue: string,
  nowMs: number,
): { readonly count: number; readonly opensAtMs: number | undefined } {
  const queueIndex = table.queue(queue);
  const readyCount = queueIndex?.countOf('ready') ?? 0;
  const { settings, window } = (configured.size > 0 && configured.get(queue)) || {};
  if (settings === undefined || queueIndex === undefined)
    return { count: readyCount, opensAtMs: undefined };
  if (settings.isPaused) return { count: 0, opensAtMs: undefined };
  const freeSlots =
    (settings.concurrency ?? Number.POSITIVE_INFINITY) - queueIndex.countOf('claimed');
  const count = Math.max(0, Math.min(queueIndex.claimable(settings.groupConcurrency), freeSlots));
  const { rate } = settings;
  if (rate === undefined || window === undefined) return { count, opensAtMs: undefined };
  const opensAtMs = window.sinceMs + rate.perMs;
  if (opensAtMs <= nowMs) return { count: Math.min(count, rate.count), opensAtMs: undefined };
  const remainingInWindow = Math.max(0, rate.count - window.count);
  return {
    count: Math.min(count, remainingInWindow),
    opensAtMs: count > remainingInWindow ? opensAtMs : undefined,
  };
}

/** Counts one claimed job towards the queue's current rate limit window. */
export function recordRateUsage(draft: Draft, queue: string): void {
  const state = draft.get(jobsSlot);
  const existing = state.configured.size === 0 ? undefined : state.configured.get(queue);
  const { rate } = existing?.settings ?? {};
  if (existing === undefined || rate === undefined) return;
  const { nowMs } = draft.at;
  const { sinceMs, count } = existing.window ?? { sinceMs: Number.NEGATIVE_INFINITY, count: 0 };
  const isWindowOver = sinceMs + rate.perMs <= nowMs;
  const window = isWindowOver ? { sinceMs: nowMs, count: 1 } : { sinceMs, count: count + 1 };
  draft.set(jobsSlot, {
    ...state,
    configured: state.configured.with(queue, { ...existing, window }),
  });
}
