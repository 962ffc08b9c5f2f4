import type { FetchRequest } from '../../../machines/bullmq/fetch.ts';
import type { JobRef } from '../../../machines/bullmq/state.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import type { Random } from '../../core/random.ts';
import { isFinished } from '../jobs/data.ts';
import { queueNames } from '../jobs/generators.ts';
import type { GeneratorContext, NamedQuery } from '../model.ts';
import { randomBulkAction, randomBulkOperation } from './bulk-generators.ts';
import { getBullmqData, getState, listLinks, type Request, states } from './data.ts';
import {
  jobIds,
  keyIds,
  maybe,
  pickAny,
  pickJob,
  priorities,
  randomAdd,
  randomJob,
  randomMs,
  randomRetention,
  randomTiming,
  type Source,
  schedulerIds,
} from './random-jobs.ts';
import { toJobId } from './schedulers.ts';

/* Generates random BullMQ operations on the queues that the jobs model's generators use. */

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
  const bulk = randomBulkOperation(source, queue, roll);
  if (bulk !== undefined) return bulk;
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
  const isAscending = random.chance(0.5);
  const ordered = { ...page, queue, isAscending };
  const status = random.pick(['unprocessed', 'processed', 'ignored', 'failed']);
  const parent = pickJob(source, job => listLinks(context.draft, job.number).length > 0).ref;
  return random.pick<NamedQuery>([
    { name: 'bullmq.job', query: ref },
    { name: 'bullmq.jobs', query: { queue, ids: [parent.id, ref.id] } },
    { name: 'bullmq.state', query: ref },
    { name: 'bullmq.logs', query: ref },
    { name: 'bullmq.priorities', query: { queue, priorities } },
    { name: 'bullmq.delayed', query: { queue, beforeMs: source.atMs + randomMs(source) } },
    { name: 'bullmq.range', query: { ...ordered, state: random.pick(states) } },
    { name: 'bullmq.range', query: { ...ordered, state: random.pick(['waiting', 'delayed']) } },
    { name: 'bullmq.children', query: { ...parent, ...page, status } },
    {
      name: 'bullmq.ranges',
      query: { queue, pages: states.map(state => ({ ...page, isAscending, state })) },
    },
    {
      name: 'bullmq.childPages',
      query: {
        queue: parent.queue,
        pages: [status, 'unprocessed'].map(status => ({ ...page, id: parent.id, status })),
      },
    },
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
