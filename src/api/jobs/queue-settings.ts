import { z } from 'zod';
import { keepMax } from '../../machines/contract/input-rules.ts';
import { usualKeep } from '../../machines/jobs/lifecycle.ts';
import type { Operation, QueryAnswer } from '../../machines/runtime/registry.ts';
import { milliseconds, wholeFrom } from './job-fields.ts';
import { ruleFields, rulesBody, rulesOf } from './retry-policy.ts';

/* Request and response bodies for queue settings. `null` resets a setting to its default. */

const countMax = Number.MAX_SAFE_INTEGER;

const keep = z.strictObject({
  done: wholeFrom(0, keepMax).default(usualKeep.done),
  dead: wholeFrom(0, keepMax).default(usualKeep.dead),
  cancelled: wholeFrom(0, keepMax).default(usualKeep.cancelled),
  expired: wholeFrom(0, keepMax).default(usualKeep.expired),
});

export const settingsShape = z
  .strictObject({
    paused: z.boolean({ error: 'expected true or false' }).nullish(),
    concurrency: wholeFrom(1, countMax).nullish(),
    groupConcurrency: wholeFrom(1, countMax).nullish(),
    rate: z.strictObject({ count: wholeFrom(1, countMax), perMs: milliseconds(1) }).nullish(),
    maxJobs: wholeFrom(1, countMax).nullish(),
    keep: keep.nullish(),
    keepMs: milliseconds(1).nullish(),
    defaults: z.strictObject(ruleFields).nullish(),
  })
  .refine(body => Object.keys(body).length > 0, { error: 'expected at least one setting' });
type Settings = z.output<typeof settingsShape>;
/** Queue settings to change. `null` resets a setting; omitted settings are unchanged. */
export type WrittenSettings = z.input<typeof settingsShape>;
type Configure = Extract<Operation, { readonly op: 'jobs.configure' }>;

/** Maps each API setting to its fields in the `jobs.configure` operation. */
const names = {
  paused: ['isPaused'],
  concurrency: ['concurrency'],
  groupConcurrency: ['groupConcurrency'],
  rate: ['rate'],
  maxJobs: ['maxJobs'],
  keep: ['keep'],
  keepMs: ['keepMs'],
  defaults: ['priority', 'rules'],
} as const satisfies Readonly<Record<keyof Settings, Configure['unset']>>;

/** Builds the operation. Null settings are reset, and omitted settings are unchanged. */
export function configureOf(queue: string, body: Settings): Configure {
  const settings = {
    isPaused: body.paused || undefined,
    concurrency: body.concurrency ?? undefined,
    groupConcurrency: body.groupConcurrency ?? undefined,
    rate: body.rate ?? undefined,
    maxJobs: body.maxJobs ?? undefined,
    keep: body.keep ?? undefined,
    keepMs: body.keepMs ?? undefined,
    priority: body.defaults?.priority,
    rules: body.defaults ? rulesOf(body.defaults) : undefined,
  };
  const named = (Object.keys(names) as (keyof Settings)[]).filter(name => body[name] !== undefined);
  const fields: Configure['unset'] = named.flatMap(name => names[name]);
  return {
    op: 'jobs.configure',
    queue,
    settings,
    unset: fields.filter(field => settings[field] === undefined),
  };
}

type Told = QueryAnswer<'jobs.queues'>['queues'][number];

export function settingsBody(settings: Told['settings']) {
  const { isPaused = false, concurrency, groupConcurrency, rate, maxJobs } = settings ?? {};
  const { keep, keepMs, priority, rules } = settings ?? {};
  return {
    paused: isPaused,
    concurrency: concurrency ?? null,
    group_concurrency: groupConcurrency ?? null,
    rate: rate === undefined ? null : { count: rate.count, per_ms: rate.perMs },
    max_jobs: maxJobs ?? null,
    keep: keep ?? null,
    keep_ms: keepMs ?? null,
    defaults: { priority: priority ?? null, ...rulesBody(rules) },
  };
}

export const queueBody = ({ name, counts, oldestReadyAtMs: atMs, settings }: Told) => ({
  queue: name,
  jobs: counts,
  oldest_ready_at: atMs === undefined ? null : new Date(atMs).toISOString(),
  ...settingsBody(settings),
});
