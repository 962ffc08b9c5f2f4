import { type ByteString, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { type QueueSettings, settingsFields } from '../../machines/jobs/settings.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Random } from '../core/random.ts';
import { jobsIn } from './jobs-data.ts';
import type { Known } from './model.ts';
import type { ModelDraft } from './model-draft.ts';

/* Generates random job operations, some of which are meant to fail. */

type OperationOf<Op extends Operation['op']> = Extract<Operation, { readonly op: Op }>;
type NewJob = OperationOf<'jobs.add'>['jobs'][number];
type Word = OperationOf<'jobs.settle'>['words'][number];

export const queues = ['red', 'blue'] as const;
/** There are few job names, so that duplicates occur. */
const names = ['one', 'two', 'three'] as const;
const text = (value: string): ByteString => utf8BytesOf(JSON.stringify(value));

export function anyRules(random: Random, ttlMs: number): NonNullable<NewJob['rules']> {
  const ms = Math.ceil(ttlMs * random.between(0.2, 1));
  return {
    maxAttempts: random.chance(0.8) ? 1 + random.below(3) : undefined,
    backoff: { kind: random.pick(['fixed', 'exponential'] as const), ms, maxMs: 4 * ms },
    leaseMs: 2 * ms,
    timeoutMs: random.chance(0.3) ? 3 * ms : undefined,
  };
}

export function anyNewJob(random: Random, { value, ttlMs, draft }: Known): NewJob {
  const name = random.chance(0.3) ? random.pick(names) : undefined;
  const laterMs = Math.ceil(ttlMs * random.next());
  const when = random.next();
  return {
    name,
    queue: random.pick(queues),
    type: 'any',
    group: random.pick(['', '', 'a', 'b'] as const),
    payload: text(name !== undefined && random.chance(0.7) ? name : value),
    priority: random.pick([undefined, 500, 500, 0, 1000] as const),
    delayMs: when < 0.15 ? laterMs : 0,
    startsAtMs: when > 0.85 ? draft.at.wallMs + laterMs : 0,
    ttlMs: random.chance(0.2) ? Math.ceil(ttlMs * random.between(0.5, 2)) : undefined,
    rules: random.chance(0.3) ? undefined : anyRules(random, ttlMs),
    after: when > 0.3 && when < 0.5 ? anyParents(random, draft) : undefined,
  };
}

/** Picks parent jobs, occasionally including one that may not exist. */
function anyParents(random: Random, draft: ModelDraft): NewJob['after'] {
  const jobs = jobsIn(draft);
  const ids = Array.from({ length: 1 + random.below(2) }, () => {
    const { name, number = 0 } = jobs[random.below(jobs.length + 0.05)] ?? {};
    return name ?? `j-${number + (number === 0 ? 1 : 0)}`;
  });
  return { ids, ifDead: random.pick(['wait', 'cancel', 'run'] as const) };
}

/** Returns an operation that changes one queue setting or resets all of them. */
function anySettings(random: Random, { ttlMs }: Known): OperationOf<'jobs.configure'> {
  const all = {
    isPaused: random.chance(0.2),
    concurrency: 1 + random.below(3),
    groupConcurrency: 1 + random.below(2),
    rate: { count: 1 + random.below(3), perMs: ttlMs },
    maxJobs: 3 + random.below(10),
    keep: { done: random.below(3), dead: 2, cancelled: 1, expired: random.below(2) },
    keepMs: 5 * ttlMs,
    priority: 700,
    rules: { maxAttempts: 2, backoff: undefined, leaseMs: ttlMs, timeoutMs: undefined },
  };
  const queue = random.pick(queues);
  if (random.chance(0.4)) return usualAgain(queue);
  const name = random.pick(settingNames as [SettingName, ...SettingName[]]);
  const settings = { ...noSettings, [name]: all[name] };
  return { op: 'jobs.configure', queue, settings, unset: [] };
}

type SettingName = keyof QueueSettings;
const settingNames = Object.keys(settingsFields) as SettingName[];
const noSettings = Object.fromEntries(settingNames.map(name => [name, undefined])) as QueueSettings;

export const usualAgain = (queue: string): OperationOf<'jobs.configure'> => ({
  op: 'jobs.configure',
  queue,
  settings: noSettings,
  unset: settingNames,
});

export function anyJob(
  random: Random,
  { draft }: Known,
): { readonly id: string; readonly token: number } {
  const jobs = jobsIn(draft);
  const { name, number = 0, run } = jobs[random.below(jobs.length + 1)] ?? {};
  const token = run?.token ?? 0;
  return { id: name ?? `j-${number + 1 - (run === undefined ? 0 : 1)}`, token };
}

function anyWord(random: Random, known: Known): Word {
  const { id, token } = anyJob(random, known);
  const held = { id, token: random.chance(0.9) ? token : token + 1 };
  const type = random.pick(['complete', 'complete', 'fail', 'release', 'heartbeat'] as const);
  switch (type) {
    case 'complete':
      return { type, ...held, result: random.chance(0.5) ? text('done') : undefined };
    case 'fail': {
      const delayMs = random.chance(0.5) ? random.below(2) * known.ttlMs : undefined;
      return { type, ...held, error: text('broken'), isFinal: random.chance(0.2), delayMs };
    }
    case 'release':
      return { type, ...held };
    case 'heartbeat':
      return { type, ...held, progress: random.chance(0.5) ? text(known.value) : undefined };
  }
}

export function anyOperation(random: Random, known: Known): Operation {
  const what = random.next();
  if (what < 0.4) {
    return {
      op: 'jobs.add',
      jobs: Array.from({ length: 1 + random.below(3) }, () => anyNewJob(random, known)),
    };
  }
  if (what < 0.6) {
    // Sometimes reuse a claim ID, to simulate a retried request.
    const id = random.chance(0.3) ? known.holder : known.value;
    const taker = { id, worker: known.holder, queues, max: 1 + random.below(3) };
    return { op: 'jobs.claim', takers: [{ ...taker, leaseMs: undefined }] };
  }
  if (what < 0.63) return { op: 'jobs.finish', ...anyJob(random, known), result: undefined };
  if (what < 0.67) return anySettings(random, known);
  if (what < 0.87) {
    return { op: 'jobs.settle', words: [anyWord(random, known), anyWord(random, known)] };
  }
  const action = random.pick(['cancel', 'retry', 'promote', 'remove'] as const);
  if (what < 0.95) return { op: 'jobs.steer', action, ids: [anyJob(random, known).id] };
  const state = random.pick(['ready', 'dead', 'cancelled'] as const);
  const from = { line: 0, place: 0 };
  return { op: 'jobs.steerMany', action, queue: random.pick(queues), state, olderThanMs: 0, from };
}
