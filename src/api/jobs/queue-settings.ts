import { z } from 'zod';
import { unsetCount } from '../../machines/jobs/settings.ts';
import { retainedJobsMax } from '../../machines/runtime/input-rules.ts';
import type { Operation, QueryResult } from '../../machines/runtime/registry.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import type { GroupRules } from './group-rules.ts';
import { integerBetween, millisecondsSchema } from './job-fields.ts';
import { retryPolicyFields, toRetryPolicy, toRetryPolicyBody } from './retry-policy.ts';

/* Request and response bodies for queue settings. `null` resets a setting to its default. */

const settingValueMax = Number.MAX_SAFE_INTEGER;

const keepSchema = z.strictObject({
  done: integerBetween(0, retainedJobsMax).nullish(),
  dead: integerBetween(0, retainedJobsMax).nullish(),
  cancelled: integerBetween(0, retainedJobsMax).nullish(),
  expired: integerBetween(0, retainedJobsMax).nullish(),
});

const defaultsSchema = z.strictObject({
  priority: retryPolicyFields.priority.unwrap().nullish(),
  maxAttempts: retryPolicyFields.maxAttempts.unwrap().nullish(),
  backoff: retryPolicyFields.backoff.unwrap().nullish(),
  leaseMs: retryPolicyFields.leaseMs.unwrap().nullish(),
  timeoutMs: retryPolicyFields.timeoutMs.unwrap().nullish(),
});

const rateSchema = z.strictObject({
  count: integerBetween(1, settingValueMax),
  perMs: millisecondsSchema(1),
});

export const queueSettingsSchema = z
  .strictObject({
    paused: z.boolean({ error: 'expected true or false' }).nullish(),
    concurrency: integerBetween(1, settingValueMax).nullish(),
    groupConcurrency: integerBetween(1, settingValueMax).nullish(),
    groupOrdered: z.boolean({ error: 'expected true or false' }).nullish(),
    rate: rateSchema.nullish(),
    groupRate: rateSchema.nullish(),
    maxJobs: integerBetween(1, settingValueMax).nullish(),
    keep: keepSchema.nullish(),
    keepMs: millisecondsSchema(1).nullish(),
    defaults: defaultsSchema.nullish(),
  })
  .refine(body => Object.keys(body).length > 0, { error: 'expected at least one setting' });
type Settings = z.output<typeof queueSettingsSchema>;
/** Queue settings to change. `null` resets a setting or a field of `keep` or `defaults`; omitted ones are unchanged. */
export type QueueSettingsInput = z.input<typeof queueSettingsSchema>;
type PlainSetting = Exclude<keyof Settings, 'groupOrdered' | 'groupRate'>;
type ConfigureOperation = Extract<Operation, { readonly op: 'jobs.configure' }>;

/** Maps each API setting to its fields in the `jobs.configure` operation. */
const operationFieldsBySetting = {
  paused: ['isPaused'],
  concurrency: ['concurrency'],
  groupConcurrency: ['groupConcurrency'],
  rate: ['rate'],
  maxJobs: ['maxJobs'],
  keep: ['keep'],
  keepMs: ['keepMs'],
  defaults: ['priority', 'rules'],
} as const satisfies Readonly<Record<PlainSetting, ConfigureOperation['unset']>>;

/** Builds the transaction. Null settings are reset, and omitted settings are unchanged. */
export function toConfigureTransaction(queue: string, body: Settings): Transaction {
  const { groupOrdered, groupRate } = body;
  const success: Operation[] = [toConfigureOperation(queue, body)];
  if (groupOrdered !== undefined || groupRate !== undefined) {
    const isOrdered = groupOrdered === null ? false : groupOrdered;
    const rate = { rate: groupRate ?? undefined, removesRate: groupRate === null };
    success.push({ op: 'jobs.configureGroups', queue, isOrdered, ...rate });
  }
  return { compare: [], success, failure: [] };
}

const toCounts = ({ done, dead, cancelled, expired }: z.output<typeof keepSchema>) => ({
  done: done ?? unsetCount,
  dead: dead ?? unsetCount,
  cancelled: cancelled ?? unsetCount,
  expired: expired ?? unsetCount,
});

function toConfigureOperation(queue: string, body: Settings): ConfigureOperation {
  const { keep, defaults } = body;
  const settings = {
    isPaused: body.paused || undefined,
    concurrency: body.concurrency ?? undefined,
    groupConcurrency: body.groupConcurrency ?? undefined,
    rate: body.rate ?? undefined,
    maxJobs: body.maxJobs ?? undefined,
    keep: keep ? toCounts(keep) : undefined,
    keepMs: body.keepMs ?? undefined,
    priority: defaults?.priority ?? undefined,
    rules: toRetryPolicy({
      maxAttempts: defaults?.maxAttempts ?? undefined,
      backoff: defaults?.backoff ?? undefined,
      leaseMs: defaults?.leaseMs ?? undefined,
      timeoutMs: defaults?.timeoutMs ?? undefined,
    }),
  };
  const { priority, ...rules } = defaults ?? {};
  const unset = [
    ...(Object.keys(operationFieldsBySetting) as PlainSetting[])
      .filter(name => body[name] === null || body[name] === false)
      .flatMap(name => operationFieldsBySetting[name]),
    ...listNullFields({ priority }),
    ...listNullFields(keep ?? {}).map(state => `keep.${state}`),
    ...listNullFields(rules).map(rule => `rules.${rule}`),
  ] as ConfigureOperation['unset'];
  return { op: 'jobs.configure', queue, settings, unset };
}

const listNullFields = (fields: object): string[] =>
  Object.entries(fields).flatMap(([name, value]) => (value === null ? [name] : []));

type QueueInfo = QueryResult<'jobs.queues'>['queues'][number];

const toLimit = (count: number): number | null => (count === unsetCount ? null : count);

const toRateBody = (rate: GroupRules['rate']) =>
  rate === undefined ? null : { count: rate.count, per_ms: rate.perMs };

export const toGroupRulesBody = (rules: GroupRules | undefined) => ({
  group_ordered: rules?.isOrdered ?? false,
  group_rate: toRateBody(rules?.rate),
});

export function toSettingsBody(settings: QueueInfo['settings']) {
  const { isPaused = false, concurrency, groupConcurrency, rate, maxJobs } = settings ?? {};
  const { keep, keepMs, priority, rules } = settings ?? {};
  return {
    paused: isPaused,
    concurrency: concurrency ?? null,
    group_concurrency: groupConcurrency ?? null,
    rate: toRateBody(rate),
    max_jobs: maxJobs ?? null,
    keep: keep
      ? {
          done: keep.done,
          dead: toLimit(keep.dead),
          cancelled: toLimit(keep.cancelled),
          expired: toLimit(keep.expired),
        }
      : null,
    keep_ms: keepMs ?? null,
    defaults: { priority: priority ?? null, ...toRetryPolicyBody(rules) },
  };
}

export const toQueueBody = (
  { name, counts, oldestReadyAtMs: oldestReadyMs, settings }: QueueInfo,
  groupRules: GroupRules | undefined,
) => ({
  queue: name,
  jobs: counts,
  oldest_ready_at: oldestReadyMs === undefined ? null : new Date(oldestReadyMs).toISOString(),
  ...toSettingsBody(settings),
  ...toGroupRulesBody(groupRules),
});
