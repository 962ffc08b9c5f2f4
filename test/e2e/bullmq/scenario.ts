import type { Job, JobsOptions } from 'bullmq';
import { until } from '../../fixtures/until.ts';
import type { BullSystem } from './bull-system.ts';

/* Queues in the middle of their work, and a program that finishes that work on any backend. */

export const queueNames = ['mail', 'paused', 'crashed', 'reports', 'eu:prod:parts', 'timed'];
const states = [
  'waiting',
  'prioritized',
  'delayed',
  'waiting-children',
  'completed',
  'failed',
] as const;
const dayMs = 24 * 60 * 60 * 1000;
const token = 'token';

/** Takes the next job by hand, for `finish`, with a worker that then closes. */
async function take(
  system: BullSystem,
  queue: string,
  finish: (job: Job) => Promise<unknown>,
  options: object = {},
): Promise<void> {
  const worker = system.work(queue, null, {
    name: 'old',
    metrics: { maxDataPoints: 9 },
    ...options,
  });
  await finish(await worker.getNextJob(token, { block: false }));
  await worker.close();
}
const complete = (result: unknown) => (job: Job) => job.moveToCompleted(result, token, false);
const fail = (job: Job) => job.moveToFailed(new Error(`${job.name} broke`), token, false);

export async function writeScenario(system: BullSystem): Promise<void> {
  await writeMail(system);
  await writeFlows(system);
  const paused = system.queue('paused');
  await paused.add('before', {});
  await paused.pause();
  await paused.addBulk(Array.from({ length: 230 }, (_, index) => ({ name: 'bulk', data: index })));
  const crashed = system.queue('crashed');
  const deduplication = { id: 'sync', keepLastIfActive: true };
  await crashed.add('interrupted', 1, { deduplication });
  const duplicate = () => crashed.add('kept duplicate', 2, { deduplication });
  await take(system, 'crashed', duplicate, { lockDuration: 1 });
  const timed = system.queue('timed');
  const template = { name: 'greet', data: { year: 'new' }, opts: { attempts: 2 } };
  await timed.upsertJobScheduler('new:year', { pattern: '0 0 1 1 *', tz: 'Asia/Tokyo' }, template);
  await timed.upsertJobScheduler('tick', { every: 20, limit: 3 }, { name: 'tick' });
  await take(system, 'timed', complete('first'));
}

async function writeMail(system: BullSystem): Promise<void> {
  const mail = system.queue('mail');
  const run = async (name: string, options: JobsOptions, end: (job: Job) => Promise<unknown>) => {
    await mail.add(name, { to: 'Zoë 🚀', text: 'a\n"b"' }, options);
    await take(system, 'mail', end);
  };
  await run('sent', { keepLogs: 5 }, async job => {
    await job.log('connecting');
    await job.log('sent ✓');
    await job.updateProgress({ step: 2 });
    await complete({ messageId: 7 })(job);
  });
  await run('silent', { deduplication: { id: 'throttled', ttl: dayMs } }, complete(undefined));
  await run('bounced', {}, fail);
  await run('hopeless', { attempts: 3, backoff: { type: 'fixed', delay: dayMs } }, fail);
  await run('postponed', {}, job => job.moveToDelayed(Date.now() + 2 * dayMs, token));
  await run('second try', { attempts: 2 }, fail);
  await mail.add('in a month', {}, { delay: 30 * dayMs, priority: 4 });
  await mail.add('custom', {}, { jobId: 'order-17', deduplication: { id: 'unique' } });
  await mail.add('lifo', {}, { lifo: true, removeOnComplete: true });
  for (const priority of [9, 2, 9]) await mail.add(`priority ${priority}`, {}, { priority });
  await (await mail.add('promoted', {}, { priority: 20 })).changePriority({ priority: 1 });
  await (await mail.add('removed', {})).remove();
  await mail.setGlobalConcurrency(3);
  await mail.setGlobalRateLimit(1000, 60_000);
}

async function writeFlows(system: BullSystem): Promise<void> {
  const child = (name: string, opts = {}) => ({
    name,
    queueName: 'parts',
    prefix: 'eu:prod',
    opts,
  });
  const root = (name: string) => ({ name, queueName: 'reports', opts: { jobId: name } });
  const flows = system.flows();
  await flows.add({
    ...root('doomed'),
    children: [child('fatal', { jobId: 'fatal', failParentOnFailure: true })],
  });
  await take(system, 'eu:prod:parts', fail);
  await flows.add({
    ...root('annual'),
    children: [
      child('gone', { jobId: 'gone', removeOnComplete: true }),
      child('optional', { jobId: 'optional', ignoreDependencyOnFailure: true }),
      child('hopeless', { jobId: 'hopeless', removeDependencyOnFailure: true }),
      { ...child('middle', { jobId: 'middle' }), children: [child('leaf', { jobId: 'a:b:c' })] },
    ],
  });
  await take(system, 'eu:prod:parts', complete({ rows: 12 }));
  await take(system, 'eu:prod:parts', fail);
}

/** Returns everything that BullMQ's getters tell about a queue, with jobs in their order. */
export async function describeQueue(system: BullSystem, name: string): Promise<object> {
  const queue = system.queue(name);
  const describeJob = async (job: Job): Promise<object> => {
    const { unprocessed, failed, ...results } = await job.getDependencies();
    return {
      ...pick(job, ['id', 'name', 'data', 'timestamp', 'delay', 'priority', 'progress']),
      ...pick(job, ['attemptsMade', 'attemptsStarted', 'processedOn', 'finishedOn', 'processedBy']),
      ...pick(job, ['returnvalue', 'failedReason', 'stacktrace', 'deferredFailure', 'opts']),
      ...pick(job, ['parentKey', 'parent', 'repeatJobKey', 'deduplicationId']),
      logs: await queue.getJobLogs(job.id as string),
      children: { ...results, unprocessed: unprocessed?.sort(), failed: failed?.sort() },
    };
  };
  const lists = states.map(async state => {
    const jobs = await queue.getJobs([state], 0, -1, true);
    return [state, await Promise.all(jobs.map(describeJob))];
  });
  return toPlain({
    ...Object.fromEntries(await Promise.all(lists)),
    isPaused: await queue.isPaused(),
    limits: [await queue.getGlobalConcurrency(), await queue.getGlobalRateLimit()],
    schedulers: await queue.getJobSchedulers(0, -1, true),
    metrics: [await queue.getMetrics('completed'), await queue.getMetrics('failed')],
  });
}

/** Adds jobs, runs all that there are, and returns what the application has seen. */
export async function finishScenario(system: BullSystem): Promise<object> {
  const mail = system.queue('mail');
  const addedIds: unknown[] = [];
  for (const id of [undefined, 'unique', 'throttled'])
    addedIds.push((await mail.add('later', {}, id ? { deduplication: { id } } : {})).id);
  await system.queue('paused').resume();
  // This is the order of their times.
  for (const job of await mail.getDelayed()) await job.promote();
  const runs: string[] = [];
  const outcomes: object[] = [];
  for (const name of ['mail', 'paused', 'crashed', 'eu:prod:parts', 'reports']) {
    await drain(system, name, runs);
    const jobs = await system.queue(name).getJobs(['completed', 'failed'], 0, -1, true);
    const fields = ['id', 'returnvalue', 'failedReason', 'attemptsMade'] as const;
    outcomes.push(
      jobs.map(job => pick(job, fields)).sort((a, b) => `${a.id}`.localeCompare(`${b.id}`)),
    );
  }
  return toPlain({ addedIds, runs, outcomes, timed: await finishSchedulers(system) });
}

async function drain(system: BullSystem, name: string, runs: string[]): Promise<void> {
  const process = async (job: Job): Promise<object> => {
    runs.push(`${name} ${job.id} ${job.name} ${job.attemptsMade}`);
    if (job.name === 'hopeless') throw new Error(`attempt ${job.attemptsMade} failed`);
    const children = Object.entries(await job.getChildrenValues()).sort();
    return { data: job.data, children, ignored: await job.getIgnoredChildrenFailures() };
  };
  const queue = system.queue(name);
  const worker = system.work(name, process, { stalledInterval: 100 });
  await until(`${name} to be drained`, async () => {
    const counts = await queue.getJobCounts('waiting', 'prioritized', 'active', 'delayed');
    const { delayed, ...others } = counts;
    if (Object.values(others).some(count => count > 0)) return false;
    await queue.promoteJobs();
    return delayed === 0;
  });
  await worker.close();
}

async function finishSchedulers(system: BullSystem): Promise<object> {
  const timed = system.queue('timed');
  const runs: string[] = [];
  const worker = system.work('timed', async ({ name, data, opts }) => {
    runs.push(JSON.stringify([name, data, opts.attempts]));
  });
  await until('the limited scheduler to end', async () => (await timed.getCompletedCount()) === 3);
  await timed.promoteJobs();
  await until('the yearly job to run', async () => (await timed.getCompletedCount()) === 4);
  await worker.close();
  const delayed = (await timed.getDelayed()).map(({ id }) => id);
  return { runs, delayed, scheduler: await timed.getJobScheduler('new:year') };
}

const pick = <Name extends keyof Job>(job: Job, names: readonly Name[]): Pick<Job, Name> =>
  Object.fromEntries(names.map(name => [name, job[name]])) as Pick<Job, Name>;

/** The versions differ in whether they omit a field or leave it undefined. */
const toPlain = (value: object): object => JSON.parse(JSON.stringify(value));
