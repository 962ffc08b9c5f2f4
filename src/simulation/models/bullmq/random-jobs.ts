import type { NewBullJob, Timing } from '../../../machines/bullmq/records.ts';
import type { JobRef } from '../../../machines/bullmq/state.ts';
import type { BullRetention } from '../../../machines/jobs/bull/bull-fields.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import type { Random } from '../../core/random.ts';
import { listJobs } from '../jobs/data.ts';
import { queueNames } from '../jobs/generators.ts';
import type { GeneratorContext } from '../model.ts';
import { getId, type Request } from './data.ts';

/* Picks and generates the jobs for random BullMQ operations. */

/** The input of every generator. `atMs` is the time on the client's clock. */
export type Source = GeneratorContext & { readonly random: Random; readonly atMs: number };

/** These IDs collide with each other, with generated IDs and with those of our own API. */
export const jobIds = ['a', 'b', 'c d', 'one', '3'] as const;
export const keyIds = ['x', 'y'] as const;
export const schedulerIds = ['s', 't'] as const;
export const priorities = [0, 0, 0, 1, 2, 2 ** 21] as const;
const failureRules = ['wait', 'fail', 'continue', 'ignore', 'drop'] as const;

export const maybe = <Value>(random: Random, chance: number, value: Value): Value | undefined =>
  random.chance(chance) ? value : undefined;
export const pickAny = <Item>(random: Random, items: readonly Item[]): Item | undefined =>
  items[random.below(items.length)];
export const randomMs = ({ random, ttlMs }: Source): number =>
  Math.ceil(ttlMs * random.between(0.2, 3));

/** Usually picks a job that is preferred, and sometimes one that does not exist. */
export function pickJob(
  { random, draft }: Source,
  isPreferred: (job: JobRecord) => boolean = () => true,
) {
  const jobs = listJobs(draft).filter(job => queueNames.some(name => name === job.queue));
  const preferredJobs = random.chance(0.85) ? jobs.filter(isPreferred) : [];
  const job = pickAny(random, preferredJobs) ?? maybe(random, 0.9, pickAny(random, jobs));
  const ref: JobRef = job
    ? { queue: job.queue, id: getId(draft, job) }
    : { queue: random.pick(queueNames), id: random.pick(jobIds) };
  return { job, ref };
}

export function randomRetention(source: Source): BullRetention | undefined {
  const { random } = source;
  return maybe(random, 0.25, {
    count: maybe(random, 0.7, random.below(3)),
    ageMs: maybe(random, 0.4, random.pick([0, randomMs(source)])),
    limit: maybe(random, 0.3, 1),
  });
}

export function randomJob(source: Source): NewBullJob {
  const { random, value, atMs } = source;
  const parent = pickJob(source, ({ state }) => state === 'claimed' || state === 'blocked').ref;
  return {
    queue: random.pick(queueNames),
    id: maybe(random, 0.3, random.pick(jobIds)),
    name: random.pick(['', 'paint', 'é'.repeat(60)]),
    options: '{}',
    timestampMs: atMs,
    attempts: random.below(4),
    parent: maybe(random, 0.25, { ...parent, onFailure: random.pick(failureRules) }),
    scheduler: undefined,
    keepCompleted: randomRetention(source),
    keepFailed: randomRetention(source),
    data: JSON.stringify(value),
    delayMs: random.chance(0.25) ? randomMs(source) : 0,
    priority: random.pick(priorities),
    isLifo: random.chance(0.3),
    backoff: maybe(random, 0.4, {
      kind: random.pick(['fixed', 'exponential'] as const),
      ms: randomMs(source),
    }),
    hasChildren: false,
    deduplication: maybe(random, 0.3, {
      id: random.pick(keyIds),
      ttlMs: random.chance(0.5) ? 4 * randomMs(source) : 0,
      extends: random.chance(0.4),
      replaces: random.chance(0.4),
      reschedules: random.chance(0.3),
      keepsLast: random.chance(0.4),
    }),
  };
}

export function randomAdd(source: Source): Request<'add'> {
  const { random, value, atMs } = source;
  const jobs = Array.from({ length: 1 + random.below(3) }, () => randomJob(source));
  if (random.chance(0.7)) return { op: 'bullmq.add', atMs, jobs, isFlow: false };
  const root = { ...randomJob(source), id: `p${value}`, hasChildren: true };
  const children = jobs.map(job => ({
    ...job,
    parent: { queue: root.queue, id: root.id, onFailure: random.pick(failureRules) },
  }));
  return { op: 'bullmq.add', atMs, jobs: [root, ...children], isFlow: true };
}

export function randomTiming(source: Source): Timing {
  const { random, ttlMs, atMs } = source;
  const everyMs = maybe(random, 0.6, Math.ceil(ttlMs) * (1 + random.below(2)));
  return {
    everyMs,
    offsetMs: maybe(random, 0.3, random.below(ttlMs)),
    pattern: everyMs === undefined ? '* * * * * *' : undefined,
    timezone: undefined,
    clientTimezone: undefined,
    startsAtMs: maybe(random, 0.2, atMs + randomMs(source)),
    endsAtMs: maybe(random, 0.2, atMs + 5 * randomMs(source)),
    limit: maybe(random, 0.3, 1 + random.below(3)),
  };
}
