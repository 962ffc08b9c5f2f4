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
  done: integerBetween(0, retainedJobsMax).optional(),
  dead: integerBetween(0, retainedJobsMax).optional(),
  cancelled: integerBetween(0, retainedJobsMax).optional(),
  expired: integerBetween(0, retainedJobsMax).optional(),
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
    defaults: z.strictObject(retryPolicyFields).nullish(),
  })
  .refine(body => Object.keys(body).length > 0, { error: 'expected at least one setting' });
type Settings = z.output<typeof queueSettingsSchema>;
/** Queue settings to change. `null` resets a setting; omitted settings are unchanged. */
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

const toCounts = ({
  done = unsetCount,
  dead = unsetCount,
  cancelled = unsetCount,
  expired = unsetCount,
}: z.output<typeof keepSchema>) => ({ done, dead, cancelled, expired });

function toConfigureOperation(queue: string, body: Settings): ConfigureOperation {
  const settings = {
    isPaused: body.paused || undefined,
    concurrency: body.concurrency ?? undefined,
    groupConcurrency: body.groupConcurrency ?? undefined,
    rate: body.rate ?? undefined,
    maxJobs: body.maxJobs ?? undefined,
    keep: body.keep ? toCounts(body.keep) : undefined,
    keepMs: body.keepMs ?? undefined,
    priority: body.defaults?.priority,
    rules: body.defaults ? toRetryPolicy(body.defaults) : undefined,
  };
  const providedNames = (Object.keys(operationFieldsBySetting) as PlainSetting[]).filter(
    name => body[name] !== undefined,
  );
  const fields: ConfigureOperation['unset'] = providedNames.flatMap(
    name => operationFieldsBySetting[name],
  );
  return {
    op: 'jobs.configure',
    queue,
    settings,
    unset: fields.filter(field => settings[field] === undefined),
  };
}

type QueueInfo = QueryResult<'jobs.queues'>['queues'][number];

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
    keep: keep ?? null,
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
