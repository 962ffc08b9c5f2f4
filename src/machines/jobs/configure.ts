import { fields, list, word } from '../../common/codec/codecs.ts';
import { quoted } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { type JobRules, queueName, type RulesGiven, usualRules } from './job.ts';
import { type QueueSettings, settingsFields } from './settings.ts';
import { type JobsState, jobsSlot } from './state.ts';

const names = Object.keys(settingsFields) as (keyof QueueSettings)[];

/** Returns `rules` with the given overrides applied. */
export const rulesWith = (rules: JobRules, given: RulesGiven | undefined): JobRules =>
  given === undefined
    ? rules
    : {
        maxAttempts: given.maxAttempts ?? rules.maxAttempts,
        backoff: given.backoff ?? rules.backoff,
        leaseMs: given.leaseMs ?? rules.leaseMs,
        timeoutMs: given.timeoutMs ?? rules.timeoutMs,
      };

export const settingsOf = ({ configured }: JobsState, queue: string): QueueSettings | undefined =>
  configured.size === 0 ? undefined : configured.get(queue)?.settings;

/** Updates the given queue settings, and resets those listed in `unset` to their defaults. */
export const configure = operation({
  code: 7,
  takes: {
    queue: queueName,
    settings: fields(settingsFields),
    unset: list(word(...names), { max: names.length }),
  },
  gives: { settings: fields(settingsFields) },
  apply: (draft, { queue, settings: wanted, unset }) => {
    const state = draft.get(jobsSlot);
    const known = state.configured.get(queue);
    const settings = Object.fromEntries(
      names.map(name => [
        name,
        unset.includes(name) ? undefined : (wanted[name] ?? known?.settings[name]),
      ]),
    ) as QueueSettings;
    const isUsual = names.every(name => settings[name] === undefined);
    const configured = isUsual
      ? state.configured.without(queue)
      : state.configured.with(queue, {
          queue,
          settings,
          rules: rulesWith(usualRules, settings.rules),
          window: known?.window,
        });
    draft.set(jobsSlot, { ...state, configured });
    return { settings };
  },
  text: ({ queue }) => `JOBS CONFIGURE ${quoted(queue)}`,
});

/** Returns how many jobs can be claimed now and, if the queue is rate limited, when more can. */
export function roomIn(
  { table, configured }: JobsState,
  queue: string,
  nowMs: number,
): { readonly count: number; readonly opensAtMs: number | undefined } {
  const lines = table.queue(queue);
  const ready = lines?.countOf('ready') ?? 0;
  const { settings, window } = (configured.size > 0 && configured.get(queue)) || {};
  if (settings === undefined || lines === undefined) return { count: ready, opensAtMs: undefined };
  if (settings.isPaused) return { count: 0, opensAtMs: undefined };
  const free = (settings.concurrency ?? Number.POSITIVE_INFINITY) - lines.countOf('claimed');
  const count = Math.max(0, Math.min(lines.claimable(settings.groupConcurrency), free));
  const { rate } = settings;
  if (rate === undefined || window === undefined) return { count, opensAtMs: undefined };
  const opensAtMs = window.sinceMs + rate.perMs;
  if (opensAtMs <= nowMs) return { count: Math.min(count, rate.count), opensAtMs: undefined };
  const left = Math.max(0, rate.count - window.count);
  return { count: Math.min(count, left), opensAtMs: count > left ? opensAtMs : undefined };
}

/** Counts one claimed job towards the queue's current rate limit window. */
export function countHandedOut(draft: Draft, queue: string): void {
  const state = draft.get(jobsSlot);
  const known = state.configured.size === 0 ? undefined : state.configured.get(queue);
  const { rate } = known?.settings ?? {};
  if (known === undefined || rate === undefined) return;
  const { nowMs } = draft.at;
  const { sinceMs, count } = known.window ?? { sinceMs: Number.NEGATIVE_INFINITY, count: 0 };
  const isOver = sinceMs + rate.perMs <= nowMs;
  const window = isOver ? { sinceMs: nowMs, count: 1 } : { sinceMs, count: count + 1 };
  draft.set(jobsSlot, {
    ...state,
    configured: state.configured.with(queue, { ...known, window }),
  });
}
