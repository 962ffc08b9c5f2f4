import { type ByteString, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { type QueueSettings, settingsFields } from '../../../machines/jobs/settings.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import type { Random } from '../../core/random.ts';
import type { GeneratorContext } from '../model.ts';
import type { ModelDraft } from '../model-draft.ts';
import { listJobs } from './data.ts';

/* Generates random job operations, some of which are meant to fail. */

type OperationOf<Op extends Operation['op']> = Extract<Operation, { readonly op: Op }>;
type NewJob = OperationOf<'jobs.add'>['jobs'][number];
type SettleRequest = OperationOf<'jobs.settle'>['words'][number];

export const queueNames = ['red', 'blue'] as const;
/** Generated jobs use only a few names, so that duplicates are tested. */
const jobNames = ['one', 'two', 'three'] as const;
const toJsonBytes = (value: string): ByteString => encodeUtf8(JSON.stringify(value));

export function randomRules(random: Random, ttlMs: number): NonNullable<NewJob['rules']> {
  const baseDurationMs = Math.ceil(ttlMs * random.between(0.2, 1));
  return {
    maxAttempts: random.chance(0.8) ? 1 + random.below(3) : undefined,
    backoff: {
      kind: random.pick(['fixed', 'exponential'] as const),
      ms: baseDurationMs,
      maxMs: 4 * baseDurationMs,
    },
    leaseMs: 2 * baseDurationMs,
    timeoutMs: random.chance(0.3) ? 3 * baseDurationMs : undefined,
  };
}

export function randomNewJob(random: Random, { value, ttlMs, draft }: GeneratorContext): NewJob {
  const name = random.chance(0.3) ? random.pick(jobNames) : undefined;
  const startDelayMs = Math.ceil(ttlMs * random.next());
  const randomFraction = random.next();
  return {
    name,
    queue: random.pick(queueNames),
    type: 'any',
    group: random.pick(['', '', 'a', 'b'] as const),
    payload: toJsonBytes(name !== undefined && random.chance(0.7) ? name : value),
    priority: random.pick([undefined, 500, 500, 0, 1000] as const),
    delayMs: randomFraction < 0.15 ? startDelayMs : 0,
    startsAtMs: randomFraction > 0.85 ? draft.at.wallMs + startDelayMs : 0,
    ttlMs: random.chance(0.2) ? Math.ceil(ttlMs * random.between(0.5, 2)) : undefined,
    rules: random.chance(0.3) ? undefined : randomRules(random, ttlMs),
    after: randomFraction > 0.3 && randomFraction < 0.5 ? randomAfter(random, draft) : undefined,
  };
}

/** Picks prerequisites, occasionally including one that may not exist. */
function randomAfter(random: Random, draft: ModelDraft): NewJob['after'] {
  const jobs = listJobs(draft);
  const ids = Array.from({ length: 1 + random.below(2) }, () => {
    const { name, number = 0 } = jobs[random.below(jobs.length + 0.05)] ?? {};
    return name ?? `j-${number + (number === 0 ? 1 : 0)}`;
  });
  return { ids, ifDead: random.pick(['wait', 'cancel', 'run'] as const) };
}

/** Returns an operation that changes one queue setting or resets all of them. */
function randomSettings(
  random: Random,
  { ttlMs }: GeneratorContext,
): OperationOf<'jobs.configure'> {
  const isPaused = random.chance(0.2);
  const concurrency = 1 + random.below(3);
  const isLeaseSet = concurrency > 1;
  const candidateSettings = {
    isPaused,
    concurrency,
    groupConcurrency: 1 + random.below(2),
    rate: { count: 1 + random.below(3), perMs: ttlMs },
    maxJobs: 3 + random.below(10),
    keep: { done: random.below(3), dead: 2, cancelled: 1, expired: random.below(2) },
    keepMs: 5 * ttlMs,
    priority: 700,
    rules: {
      maxAttempts: 2,
      backoff: undefined,
      leaseMs: isLeaseSet ? ttlMs : undefined,
      timeoutMs: undefined,
    },
  };
  const queue = random.pick(queueNames);
  if (random.chance(0.4)) return resetQueue(queue);
  const name = random.pick(settingNames as [SettingName, ...SettingName[]]);
  const settings = { ...noSettings, [name]: candidateSettings[name] };
  return { op: 'jobs.configure', queue, settings, unset: [] };
}

type SettingName = keyof QueueSettings;
const settingNames = Object.keys(settingsFields) as SettingName[];
const noSettings = Object.fromEntries(settingNames.map(name => [name, undefined])) as QueueSettings;

export const resetQueue = (queue: string): OperationOf<'jobs.configure'> => ({
  op: 'jobs.configure',
  queue,
  settings: noSettings,
  unset: settingNames,
});

export function randomJob(
  random: Random,
  { draft }: GeneratorContext,
): { readonly id: string; readonly token: number } {
  const jobs = listJobs(draft);
  const { name, number = 0, run } = jobs[random.below(jobs.length + 1)] ?? {};
  const token = run?.token ?? 0;
  return { id: name ?? `j-${number + 1 - (run === undefined ? 0 : 1)}`, token };
}

function randomSettleRequest(random: Random, context: GeneratorContext): SettleRequest {
  const { id, token } = randomJob(random, context);
  const claim = { id, token: random.chance(0.9) ? token : token + 1 };
  const type = random.pick(['complete', 'complete', 'fail', 'release', 'heartbeat'] as const);
  switch (type) {
    case 'complete':
      return { type, ...claim, result: random.chance(0.5) ? toJsonBytes('done') : undefined };
    case 'fail': {
      const delayMs = random.chance(0.5) ? random.below(2) * context.ttlMs : undefined;
      return { type, ...claim, error: toJsonBytes('broken'), isFinal: random.chance(0.2), delayMs };
    }
    case 'release':
      return { type, ...claim };
    case 'heartbeat':
      return {
        type,
        ...claim,
        progress: random.chance(0.5) ? toJsonBytes(context.value) : undefined,
      };
  }
}

export function randomOperation(random: Random, context: GeneratorContext): Operation {
  const randomFraction = random.next();
  if (randomFraction < 0.4) {
    return {
      op: 'jobs.add',
      jobs: Array.from({ length: 1 + random.below(3) }, () => randomNewJob(random, context)),
    };
  }
  if (randomFraction < 0.6) {
    // Sometimes reuse a claim ID, to simulate a retried request.
    const id = random.chance(0.3) ? context.holder : context.value;
    const claim = { id, worker: context.holder, queues: queueNames, max: 1 + random.below(3) };
    return { op: 'jobs.claim', takers: [{ ...claim, leaseMs: undefined }] };
  }
  if (randomFraction < 0.61) return { op: 'jobs.guard', ...randomJob(random, context) };
  if (randomFraction < 0.63)
    return { op: 'jobs.finish', ...randomJob(random, context), result: undefined };
  if (randomFraction < 0.67) return randomSettings(random, context);
  if (randomFraction < 0.87) {
    return {
      op: 'jobs.settle',
      words: [randomSettleRequest(random, context), randomSettleRequest(random, context)],
    };
  }
  const action = random.pick(['cancel', 'retry', 'promote', 'remove'] as const);
  if (randomFraction < 0.95)
    return { op: 'jobs.steer', action, ids: [randomJob(random, context).id] };
  const state = random.pick(['ready', 'dead', 'cancelled'] as const);
  const startCursor = { line: 0, place: 0 };
  return {
    op: 'jobs.steerMany',
    action,
    queue: random.pick(queueNames),
    state,
    olderThanMs: 0,
    from: startCursor,
  };
}
