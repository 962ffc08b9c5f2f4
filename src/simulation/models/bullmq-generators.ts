import { featureLevels } from '../../common/feature-levels.ts';
import type { FetchRequest } from '../../machines/bullmq/fetch.ts';
import type { ImportRecord } from '../../machines/bullmq/import-records.ts';
import type { NewBullJob, Timing } from '../../machines/bullmq/records.ts';
import type { JobRef } from '../../machines/bullmq/state.ts';
import type { BullRetention } from '../../machines/jobs/bull-fields.ts';
import type { JobRecord } from '../../machines/jobs/job.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Random } from '../core/random.ts';
import { getBullmqData, getId, getState, listLinks, type Request, states } from './bullmq-data.ts';
import { toJobId } from './bullmq-schedulers.ts';
import { getQueueSettings, isFinished, listJobs } from './jobs-data.ts';
import { queueNames } from './jobs-generators.ts';
import type { GeneratorContext, NamedQuery } from './model.ts';

/* Generates random BullMQ operations on the queues that the jobs model's generators use. */

/** The input of every generator. `atMs` is the time on the client's clock. */
type Source = GeneratorContext & { readonly random: Random; readonly atMs: number };

/** These IDs collide with each other, with generated IDs and with those of our own API. */
const jobIds = ['a', 'b', 'c d', 'one', '3'] as const;
const keyIds = ['x', 'y'] as const;
const schedulerIds = ['s', 't'] as const;
const priorities = [0, 0, 0, 1, 2, 2 ** 21] as const;
const failureRules = ['wait', 'fail', 'continue', 'ignore', 'drop'] as const;

const maybe = <Value>(random: Random, chance: number, value: Value): Value | undefined =>
  random.chance(chance) ? value : undefined;
const pickAny = <Item>(random: Random, items: readonly Item[]): Item | undefined =>
  items[random.below(items.length)];
const randomMs = ({ random, ttlMs }: Source): number => Math.ceil(ttlMs * random.between(0.2, 3));

/** Usually picks a job that is preferred, and sometimes one that does not exist. */
function pickJob({ random, draft }: Source, isPreferred: (job: JobRecord) => boolean = () => true) {
  const jobs = listJobs(draft).filter(job => queueNames.some(name => name === job.queue));
  const preferredJobs = random.chance(0.85) ? jobs.filter(isPreferred) : [];
  const job = pickAny(random, preferredJobs) ?? maybe(random, 0.9, pickAny(random, jobs));
  const ref: JobRef = job
    ? { queue: job.queue, id: getId(draft, job) }
    : { queue: random.pick(queueNames), id: random.pick(jobIds) };
  return { job, ref };
}

function randomRetention(source: Source): BullRetention | undefined {
  const { random } = source;
  return maybe(random, 0.25, {
    count: maybe(random, 0.7, random.below(3)),
    ageMs: maybe(random, 0.4, random.pick([0, randomMs(source)])),
    limit: maybe(random, 0.3, 1),
  });
}

function randomJob(source: Source): NewBullJob {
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

function randomAdd(source: Source): Operation {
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

function randomFetchRequest(source: Source): FetchRequest {
  const { random, holder, value } = source;
  return {
    token: random.chance(0.05) ? '0' : value,
    lockMs: 2 * randomMs(source),
    worker: holder,
    name: maybe(random, 0.3, holder),
    limiter: maybe(random, 0.3, { count: 1 + random.below(2), perMs: randomMs(source) }),
    stallsMax: random.below(2),
    graceMs: randomMs(source),
  };
}

/** Picks an active job, usually with the token of its lock. */
function pickLock(source: Source) {
  const { random } = source;
  const { job, ref } = pickJob(source, ({ state }) => state === 'claimed');
  const token = maybe(random, 0.85, job?.bull?.lock?.token) ?? random.pick(['0', 'stolen']);
  return { job, ref, token };
}

function randomMove(source: Source): Operation {
  const { random, draft, value, atMs } = source;
  const { job, ref, token } = pickLock(source);
  const finish = { retention: randomRetention(source), metricPoints: random.below(4) };
  const link = pickAny(random, listLinks(draft, job?.number ?? 0));
  const children = {
    type: 'children',
    child: maybe(random, 0.3, link && { queue: link.queue, id: link.id }),
  } as const;
  const completed = { type: 'completed', result: JSON.stringify(value), ...finish } as const;
  const to = random.pick<Request<'move'>['to']>([
    completed,
    completed,
    link ? children : completed,
    link ? children : { type: 'failed', ...finish },
    { type: 'failed', ...finish },
    { type: 'delayed', delayMs: randomMs(source) },
    { type: 'retried', isLifo: random.chance(0.5) },
    { type: 'waiting' },
  ]);
  const canFail = ['failed', 'delayed', 'retried'].includes(to.type);
  const failure = maybe(random, canFail ? 0.8 : 0, {
    reason: value,
    stacktrace: maybe(random, 0.5, '["at paint"]'),
    details: maybe(random, 0.5, '{}'),
  });
  const next = maybe(random, 0.4, randomFetchRequest(source));
  // A clock that is minutes ahead adds points to the metrics.
  const skewMs = random.chance(0.1) ? 60_000 * random.below(4) : 0;
  return { op: 'bullmq.move', ...ref, token, atMs: atMs + skewMs, to, failure, next };
}

function randomUpdate(source: Source): Operation {
  const { random, value } = source;
  const change = random.pick<Request<'update'>['change']>([
    { type: 'data', data: JSON.stringify(value) },
    { type: 'progress', progress: `${random.below(100)}` },
    { type: 'log', line: value, keptCount: random.below(3) },
    { type: 'log', line: value, keptCount: 0 },
    { type: 'trimLog', keptCount: random.below(3) },
  ]);
  return {
    op: 'bullmq.update',
    ...pickJob(source, ({ state }) => state === 'claimed').ref,
    change,
  };
}

function randomSteer(source: Source): Operation {
  const { random, atMs } = source;
  const state = random.pick(['failed', 'completed'] as const);
  const [isLifo = false, resetsAttempts = false, resetsStarts = false] = [0, 1, 2].map(() =>
    random.chance(0.5),
  );
  const isDelayed = (job: JobRecord): boolean => getState(job) === 'delayed';
  const [action, isPreferred] = random.pick<[Request<'steer'>['action'], typeof isDelayed]>([
    [{ type: 'promote' }, isDelayed],
    [{ type: 'delay', delayMs: randomMs(source) }, isDelayed],
    [{ type: 'prioritize', priority: random.pick(priorities), isLifo }, job => !isFinished(job)],
    [
      { type: 'retry', state, isLifo, resetsAttempts, resetsStarts },
      job => getState(job) === state,
    ],
    [{ type: 'detach' }, job => job.bull?.spec.parent !== undefined],
  ]);
  return { op: 'bullmq.steer', ...pickJob(source, isPreferred).ref, atMs, action };
}

function randomBulkAction(source: Source): Operation {
  const { random, atMs } = source;
  const untilMs = Math.max(0, atMs - random.pick([0, randomMs(source)]));
  const action = random.pick<Request<'steerMany'>['action']>([
    { type: 'retry', state: random.pick(['failed', 'completed'] as const), untilMs },
    { type: 'promote' },
    { type: 'drain', includesDelayed: random.chance(0.5) },
    { type: 'clean', state: random.pick(states), untilMs },
    { type: 'clean', state: random.pick(states), untilMs },
    { type: 'cleaned', count: 2 },
    { type: 'obliterate', isForced: random.chance(0.7) },
    { type: 'obliterate', isForced: true },
  ]);
  return {
    op: 'bullmq.steerMany',
    queue: random.pick(queueNames),
    atMs,
    action,
    limit: random.pick([1, 3, 1000]),
  };
}

function randomChange(source: Source): Operation {
  const { random, value, holder } = source;
  const change = random.pick<Request<'configure'>['change']>([
    { type: 'pause', isPaused: random.chance(0.6) },
    { type: 'pause', isPaused: false },
    { type: 'concurrency', concurrency: maybe(random, 0.5, 1 + random.below(3)) },
    {
      type: 'rate',
      rate: maybe(random, 0.6, { count: 1 + random.below(2), perMs: randomMs(source) }),
    },
    { type: 'meta', set: [{ name: random.pick(jobIds), value }], unset: [random.pick(jobIds)] },
    { type: 'closeWindow', durationMs: randomMs(source) },
    { type: 'resetWindow' },
    {
      type: 'releaseKey',
      id: random.pick(keyIds),
      jobId: maybe(random, 0.5, pickJob(source).ref.id),
    },
    { type: 'trimEvents', keptCount: random.below(10) },
    { type: 'publish', fields: ['event', 'painted', 'by', holder] },
    { type: 'client', id: holder, name: value, ttlMs: maybe(random, 0.6, 4 * randomMs(source)) },
  ]);
  return { op: 'bullmq.configure', queue: random.pick(queueNames), change };
}

function randomTiming(source: Source): Timing {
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

function randomSchedule(source: Source, ref: JobRef, nextAtMs: number): Operation {
  return {
    op: 'bullmq.schedule',
    ...ref,
    atMs: source.atMs,
    timing: randomTiming(source),
    nextAtMs,
    templateOptions: '{}',
    job: randomJob(source),
  };
}

function randomSchedulerOperation(source: Source): Operation {
  const { random, draft, ttlMs, atMs } = source;
  const { schedulers, unattended } = getBullmqData(draft);
  // Rounding makes different requests ask for the same time.
  const nextAtMs = atMs - (atMs % Math.ceil(ttlMs)) + Math.ceil(ttlMs) * random.below(3);
  const scheduler = maybe(random, 0.8, pickAny(random, schedulers));
  const ref = {
    queue: scheduler?.queue ?? random.pick(queueNames),
    id: scheduler?.id ?? random.pick(schedulerIds),
  };
  const roll = random.next();
  if (scheduler === undefined || roll < 0.25) return randomSchedule(source, ref, nextAtMs);
  if (roll < 0.35) return { op: 'bullmq.unschedule', ...ref };
  const lastAtMs = random.chance(0.7)
    ? scheduler.nextAtMs
    : Math.max(0, scheduler.job.timestampMs - 1);
  if (roll < (unattended.length > 0 ? 0.75 : 0.45))
    return { op: 'bullmq.resume', ...ref, lastAtMs, nextAtMs: maybe(random, 0.8, nextAtMs) };
  const job = { ...randomJob(source), scheduler: { id: ref.id, count: scheduler.iteration + 1 } };
  return { op: 'bullmq.advance', ...ref, atMs, startedId: toJobId(ref, lastAtMs), nextAtMs, job };
}

function randomImportedJob(source: Source, id: string): ImportRecord & { readonly type: 'job' } {
  const { random, value, holder, atMs } = source;
  return {
    type: 'job',
    id,
    job: randomJob(source),
    state: random.pick(['waiting', 'delayed', 'waiting-children', 'completed', 'failed'] as const),
    dueAtMs: atMs + randomMs(source),
    attemptsMade: random.below(3),
    startCount: random.below(3),
    stallCount: random.below(2),
    processedAtMs: random.pick([0, atMs]),
    finishedAtMs: random.pick([0, atMs]),
    processedBy: maybe(random, 0.3, holder),
    failedReason: maybe(random, 0.5, value),
    stacktrace: maybe(random, 0.3, '["at"]'),
    deferredFailure: maybe(random, 0.1, value),
    progress: maybe(random, 0.3, '50'),
    result: maybe(random, 0.7, JSON.stringify(value)),
    logs: random.pick([[], [value, holder]]),
  };
}

function randomImport(source: Source, queue: string): Operation {
  const { random, value, atMs } = source;
  const imported = randomImportedJob(source, random.pick([...jobIds, `i${value}`]));
  const { id, job } = imported;
  const parentId = job.parent?.id ?? pickJob(source).ref.id;
  const metrics = { count: 2, lastAtMs: atMs, lastCount: random.below(4), points: [1] };
  const others: readonly ImportRecord[] = [
    {
      type: 'link',
      parentId,
      child: { queue, id },
      status: random.pick([
        'unprocessed',
        'unprocessed',
        'processed',
        'ignored',
        'failed',
      ] as const),
      value: maybe(random, 0.5, '1'),
    },
    {
      type: 'key',
      id: job.deduplication?.id ?? random.pick(keyIds),
      jobId: id,
      ttlMs: random.pick([0, randomMs(source)]),
      next: maybe(random, 0.3, randomJob(source)),
    },
    {
      type: 'scheduler',
      id: random.pick(schedulerIds),
      timing: randomTiming(source),
      templateOptions: '{}',
      job,
      nextAtMs: atMs,
      iteration: random.below(3),
    },
    {
      type: 'counters',
      lastId: random.below(6),
      window: maybe(random, 0.3, { remainingMs: randomMs(source), count: 1 }),
      completed: maybe(random, 0.5, metrics),
      failed: maybe(random, 0.5, metrics),
    },
  ];
  const records = [imported, ...others.filter(() => random.chance(0.4))];
  return { op: 'bullmq.import', queue, records };
}

function createSource(random: Random, context: GeneratorContext): Source {
  const skewMs = random.chance(0.2)
    ? random.below(2 * context.ttlMs) - Math.ceil(context.ttlMs)
    : 0;
  return { ...context, random, atMs: Math.max(0, context.draft.at.wallMs + skewMs) };
}

export function randomBullmqOperation(random: Random, context: GeneratorContext): Operation {
  const source = createSource(random, context);
  const { atMs } = source;
  const queue = random.pick(queueNames);
  const roll = random.next();
  const canImport = (context.level ?? 0) >= featureLevels.bullmqImport;
  if (roll < 0.3 && canImport && getQueueSettings(context.draft, queue).isPaused)
    return randomImport(source, queue);
  if (roll < 0.18) return randomAdd(source);
  if (roll < 0.38) return { op: 'bullmq.fetch', queue, atMs, request: randomFetchRequest(source) };
  if (roll < 0.6) return randomMove(source);
  if (roll < 0.63) {
    const { ref, token } = pickLock(source);
    return {
      op: 'bullmq.extend',
      queue: ref.queue,
      locks: [{ id: ref.id, token }],
      lockMs: randomMs(source),
    };
  }
  if (roll < 0.66) return { op: 'bullmq.recover', queue, stallsMax: random.below(2) };
  if (roll < 0.7) return randomUpdate(source);
  if (roll < 0.77) return randomSteer(source);
  if (roll < 0.81) {
    const scope = random.pick(['job', 'flow', 'unprocessed'] as const);
    const { ref } = pickJob(source, ({ state }) => scope === 'job' || state === 'blocked');
    return { op: 'bullmq.remove', ...ref, atMs, scope };
  }
  if (roll < 0.85) return randomBulkAction(source);
  return roll < 0.92 ? randomChange(source) : randomSchedulerOperation(source);
}

/** Generates a query whose result does not depend on the server's clock. */
export function randomBullmqQuery(random: Random, context: GeneratorContext): NamedQuery {
  const source = createSource(random, context);
  const { ref } = pickJob(source);
  const { queue } = ref;
  const page = { skip: random.below(2), limit: random.pick([0, 2, 100]) };
  const ordered = { ...page, queue, isAscending: random.chance(0.5) };
  const status = random.pick(['unprocessed', 'processed', 'ignored', 'failed']);
  const parent = pickJob(source, job => listLinks(context.draft, job.number).length > 0).ref;
  return random.pick<NamedQuery>([
    { name: 'bullmq.job', query: ref },
    { name: 'bullmq.state', query: ref },
    { name: 'bullmq.logs', query: ref },
    { name: 'bullmq.priorities', query: { queue, priorities } },
    { name: 'bullmq.delayed', query: { queue, beforeMs: source.atMs + randomMs(source) } },
    { name: 'bullmq.range', query: { ...ordered, state: random.pick(states) } },
    { name: 'bullmq.range', query: { ...ordered, state: random.pick(['waiting', 'delayed']) } },
    { name: 'bullmq.children', query: { ...parent, ...page, status } },
    { name: 'bullmq.metrics', query: { queue, kind: random.pick(['completed', 'failed']) } },
    { name: 'bullmq.scheduler', query: { queue, id: random.pick(schedulerIds) } },
    { name: 'bullmq.schedulers', query: ordered },
  ]);
}

/** Generates a query whose result depends on the server's clock. */
export function randomTimedQuery(random: Random): NamedQuery {
  const queue = random.pick(queueNames);
  return random.pick<NamedQuery>([
    { name: 'bullmq.queue', query: { queue } },
    { name: 'bullmq.clients', query: { queue } },
    { name: 'bullmq.key', query: { queue, id: random.pick(keyIds) } },
  ]);
}
