import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  type ActiveJob,
  type FlowJob,
  Queue,
  UnrecoverableError,
} from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { createGate, type QueueFixture } from './queue-fixture.ts';

/* Typical uses of BullMQ 6, as its users write them once the objects are constructed. */

type Usage = (fixture: QueueFixture) => Promise<unknown>;

const hourMs = 3_600_000;
const untyped = (value: unknown): never => value as never;
const call = async (target: object, method: string, ...args: unknown[]): Promise<unknown> =>
  await Reflect.apply(Reflect.get(target, method), target, args);
const fail = (): never => {
  throw new Error('broken');
};
const getData = (jobs: readonly { readonly data: unknown }[]): unknown[] =>
  jobs.map(({ data }) => data);

/** Adds a job and waits until its only attempt has failed. */
async function addFailedJob(fixture: QueueFixture) {
  const worker = fixture.work(fail);
  const job = await fixture.queue.add('a', 1, { attempts: 1 });
  await assert.rejects(job.waitUntilFinished(), /broken/);
  await worker.pause();
  return job;
}

/** These work unchanged. Each asserts the result that BullMQ gives. */
export const workingUsages: Readonly<Record<string, Usage>> = {
  'add, and process by job.name and job.data': async fixture => {
    const worker = fixture.work(job => `${job.name} ${job.data}`);
    const [[job, result], added] = await Promise.all([
      once(worker, 'completed'),
      fixture.queue.add('hi', 'ada'),
    ]);
    assert.deepEqual(
      [result, job.returnvalue, added.name, added.data],
      ['hi ada', 'hi ada', 'hi', 'ada'],
    );
  },
  'addBulk with name, data and opts': async ({ queue }) => {
    const jobs = await queue.addBulk([
      { name: 'a', data: 1 },
      { name: 'b', data: 2, opts: { delay: hourMs } },
    ]);
    assert.deepEqual(await Promise.all(jobs.map(job => job.getState())), ['waiting', 'delayed']);
  },
  'delay and job.promote': async ({ queue }) => {
    const job = await queue.add('a', 1, { delay: hourMs });
    assert.equal(await job.isDelayed(), true);
    await job.promote();
    assert.equal(await job.isWaiting(), true);
  },
  jobId: async ({ queue }) => {
    const jobId = `${queue.name}-order`;
    await queue.add('a', 1, { jobId });
    assert.equal((await queue.add('a', 1, { jobId })).id, jobId);
    assert.equal(await queue.count(), 1);
  },
  'attempts with exponential backoff, and job.attemptsMade': async fixture => {
    fixture.work(job => (job.attemptsMade < 3 ? fail() : job.attemptsMade));
    const job = await fixture.queue.add('a', 1, {
      attempts: 4,
      backoff: { type: 'exponential', delay: 5 },
    });
    assert.equal(await job.waitUntilFinished(await fixture.listen()), 3);
  },
  'a number as backoff': async fixture => {
    const worker = fixture.work(fail);
    const [, job] = await Promise.all([
      once(worker, 'failed'),
      fixture.queue.add('a', 1, { attempts: 2, backoff: hourMs }),
    ]);
    assert.equal(await job.getState(), 'delayed');
  },
  defaultJobOptions: async fixture => {
    const queue = fixture.createQueue({ defaultJobOptions: { attempts: 5 } });
    const { id } = await queue.add('a', 1);
    assert.equal((await queue.getJob(id))?.opts.attempts, 5);
  },
  UnrecoverableError: async fixture => {
    fixture.work(() => Promise.reject(new UnrecoverableError('never')));
    const job = await fixture.queue.add('a', 1, { attempts: 3 });
    await assert.rejects(job.waitUntilFinished(await fixture.listen()), /never/);
    assert.equal((await fixture.queue.getJob(job.id))?.attemptsMade, 1);
  },
  'the worker event failed, for the last attempt': async fixture => {
    const [[job, error]] = await Promise.all([
      once(fixture.work(fail), 'failed'),
      fixture.queue.add('a', 1, { attempts: 1 }),
    ]);
    assert.deepEqual(
      [job.attemptsMade >= job.opts.attempts, job.failedReason, error.message],
      [true, 'broken', 'broken'],
    );
  },
  'the worker events active and drained': async fixture => {
    const worker = fixture.work(() => 1);
    const [[job]] = await Promise.all([
      once(worker, 'active'),
      once(worker, 'drained'),
      fixture.queue.add('a', 1),
    ]);
    assert.equal(job.name, 'a');
  },
  'job.updateProgress and the progress events': async fixture => {
    const events = await fixture.listen();
    const worker = fixture.work(job => job.updateProgress(42));
    const [[{ jobId, data }], [, progress], { id }] = await Promise.all([
      once(events, 'progress'),
      once(worker, 'progress'),
      fixture.queue.add('a', 1),
    ]);
    assert.deepEqual([jobId, data, progress], [id, 42, 42]);
  },
  'job.log and getJobLogs': async fixture => {
    fixture.work(async job => [await job.log('one'), await job.log('two')]);
    const job = await fixture.queue.add('a', 1);
    assert.deepEqual(await job.waitUntilFinished(await fixture.listen()), [1, 2]);
    assert.deepEqual(await fixture.queue.getJobLogs(job.id), { logs: ['one', 'two'], count: 2 });
  },
  'the queue events waiting, active and completed': async fixture => {
    const events = await fixture.listen();
    fixture.work(() => ({ ok: true }));
    const received = Promise.all(
      ['waiting', 'active', 'completed'].map(name => once(events, name)),
    );
    const { id } = await fixture.queue.add('a', 1);
    const all = (await received).map(([event]) => event);
    assert.deepEqual(
      [all.map(({ jobId }) => jobId), all[2].returnvalue],
      [[id, id, id], { ok: true }],
    );
  },
  'getJob with returnvalue and times': async fixture => {
    fixture.work(() => 7);
    const added = await fixture.queue.add('a', { n: 1 });
    await added.waitUntilFinished(await fixture.listen());
    const job = await fixture.queue.getJob(added.id);
    assert.deepEqual(
      [job?.name, job?.data, job?.returnvalue, await job?.isCompleted()],
      ['a', { n: 1 }, 7, true],
    );
    assert.ok(job?.processedOn && job.finishedOn && job.finishedOn >= job.timestamp);
  },
  'getJobCounts and getWaitingCount': async ({ queue }) => {
    await queue.add('a', 1);
    await queue.add('a', 2, { delay: hourMs });
    assert.deepEqual(await queue.getJobCounts('wait', 'delayed', 'failed'), {
      wait: 1,
      delayed: 1,
      failed: 0,
    });
    assert.equal(await queue.getWaitingCount(), 1);
  },
  'getJobs and getWaiting with a range': async ({ queue }) => {
    await queue.addBulk([1, 2, 3].map(data => ({ name: 'a', data })));
    assert.deepEqual(getData(await queue.getJobs(['waiting'], 0, 1)), [3, 2]);
    assert.deepEqual(getData(await queue.getWaiting(1, 2)), [2, 3]);
  },
  'getFailed and job.retry': async fixture => {
    await addFailedJob(fixture);
    const [job] = await fixture.queue.getFailed();
    assert.equal(job?.failedReason, 'broken');
    await job.retry();
    assert.equal(await fixture.queue.getJobState(job.id), 'waiting');
  },
  retryJobs: async fixture => {
    const job = await addFailedJob(fixture);
    await fixture.queue.retryJobs();
    assert.equal(await job.getState(), 'waiting');
  },
  'job.remove and queue.remove': async ({ queue }) => {
    await (await queue.add('a', 1)).remove();
    assert.ok(await queue.remove((await queue.add('a', 2)).id));
    assert.equal(await queue.count(), 0);
  },
  'clean with grace, limit and type': async fixture => {
    const { id } = await addFailedJob(fixture);
    assert.deepEqual(await fixture.queue.clean(hourMs, 100, 'failed'), []);
    assert.deepEqual(await fixture.queue.clean(0, 100, 'failed'), [id]);
  },
  drain: async ({ queue }) => {
    await queue.add('a', 1);
    await queue.add('a', 2, { delay: hourMs });
    await queue.drain();
    assert.equal(await queue.count(), 1);
    await queue.drain(true);
    assert.equal(await queue.count(), 0);
  },
  obliterate: async fixture => {
    const { queue } = fixture;
    const node = { name: 'a', queueName: queue.name };
    await fixture.createFlows().add({ ...node, children: [{ ...node, children: [node] }] });
    await queue.obliterate({ force: true });
    assert.deepEqual([await queue.count(), await queue.isPaused()], [0, false]);
  },
  'queue.pause, isPaused and resume': async ({ queue }) => {
    await queue.pause();
    assert.equal(await queue.isPaused(), true);
    await queue.resume();
    assert.equal(await queue.isPaused(), false);
  },
  'setGlobalConcurrency and setGlobalRateLimit': async ({ queue }) => {
    await queue.setGlobalConcurrency(4);
    await queue.setGlobalRateLimit(10, 1000);
    assert.deepEqual(
      [await queue.getGlobalConcurrency(), await queue.getGlobalRateLimit()],
      [4, { max: 10, duration: 1000 }],
    );
  },
  'upsertJobScheduler, getJobSchedulers and removeJobScheduler': async ({ queue }) => {
    const key = `${queue.name}-report`;
    await queue.upsertJobScheduler(
      key,
      { pattern: '0 8 1 1 *', tz: 'Europe/Rome' },
      { name: 'report', data: { n: 1 }, opts: { attempts: 2 } },
    );
    const all = await queue.getJobSchedulers();
    assert.deepEqual(
      all.map(one => [one.key, one.name, one.pattern, one.template.data]),
      [[key, 'report', '0 8 1 1 *', { n: 1 }]],
    );
    assert.equal(await queue.removeJobScheduler(key), true);
  },
  'upsertJobScheduler with every': async fixture => {
    const key = `${fixture.queue.name}-tick`;
    await fixture.queue.upsertJobScheduler(key, { every: 1000 });
    const [job] = await once(
      fixture.work(() => 1),
      'completed',
    );
    assert.equal(job.name, key);
    await fixture.queue.removeJobScheduler(key);
  },
  'deduplication by id': async ({ queue }) => {
    const options = { deduplication: { id: 'x' } };
    assert.equal((await queue.add('a', 1, options)).id, (await queue.add('a', 2, options)).id);
  },
  'deduplication in throttle mode': async fixture => {
    fixture.work(() => 1);
    const options = { deduplication: { id: 'x', ttl: hourMs } };
    const job = await fixture.queue.add('a', 1, options);
    await job.waitUntilFinished(await fixture.listen());
    assert.equal((await fixture.queue.add('a', 2, options)).id, job.id);
  },
  'deduplication in debounce mode': async ({ queue }) => {
    const options = {
      deduplication: { id: 'x', ttl: hourMs, extend: true, replace: true },
      delay: hourMs,
    };
    for (const data of [1, 2, 3]) await queue.add('a', data, options);
    assert.deepEqual(getData(await queue.getDelayed()), [3]);
  },
  'FlowProducer.add and getChildrenValues': async fixture => {
    const queueName = fixture.queue.name;
    fixture.work(async job =>
      job.name === 'part' ? job.data : Object.values(await job.getChildrenValues()).sort(),
    );
    const children = [1, 2].map(data => ({ name: 'part', queueName, data }));
    const { job } = await fixture.createFlows().add({ name: 'whole', queueName, children });
    assert.deepEqual(await job.waitUntilFinished(await fixture.listen()), [1, 2]);
  },
  'worker.pause and resume': async fixture => {
    const worker = fixture.work(() => 1);
    await worker.pause();
    const job = await fixture.queue.add('a', 1);
    assert.deepEqual([worker.isPaused(), await job.getState()], [true, 'waiting']);
    worker.resume();
    assert.equal(await job.waitUntilFinished(await fixture.listen()), 1);
  },
  'setting worker.concurrency': async fixture => {
    const gate = createGate();
    const worker = fixture.work(() => gate.opened, { concurrency: 1, lockDuration: 60_000 });
    worker.concurrency = 2;
    await fixture.queue.addBulk([1, 2].map(data => ({ name: 'a', data })));
    await until('two active jobs', async () => (await fixture.queue.getActiveCount()) === 2);
    gate.open();
  },
  'autorun: false, run and close(true)': async fixture => {
    const worker = fixture.work(() => 1, { autorun: false });
    const job = await fixture.queue.add('a', 1);
    assert.deepEqual([worker.isRunning(), await job.getState()], [false, 'waiting']);
    const running = worker.run();
    await once(worker, 'completed');
    await Promise.all([worker.close(true), running]);
  },
};

/** Runs `use` in a handler, and rejects with its error. */
async function inHandler(
  fixture: QueueFixture,
  use: (job: ActiveJob) => Promise<unknown>,
): Promise<unknown> {
  fixture.work(use);
  return await (await fixture.queue.add('a', 1, { attempts: 1 })).waitUntilFinished();
}

/** These are rejected with an error that names our equivalent. */
export const rejectedUsages: Readonly<Record<string, readonly [Usage, RegExp]>> = {
  'new Queue(name, { connection })': [
    async () => new Queue('mail', untyped({ connection: { port: 6379 } })),
    /createClient\(\).*first argument/,
  ],
  removeOnComplete: [
    ({ queue }) => queue.add('a', 1, untyped({ removeOnComplete: true })),
    /configure\(\{ keep/,
  ],
  'removeOnFail in defaultJobOptions': [
    async fixture => fixture.createQueue({ defaultJobOptions: untyped({ removeOnFail: 100 }) }),
    /configure\(\{ keep/,
  ],
  'priority with attempts': [
    ({ queue }) => queue.add('a', 1, { priority: 1, attempts: 2 }),
    /higher priorities run first/,
  ],
  lifo: [({ queue }) => queue.add('a', 1, untyped({ lifo: true })), /"priority"/],
  repeat: [
    ({ queue }) => queue.add('a', 1, untyped({ repeat: { every: 1000 } })),
    /queue\.schedule/,
  ],
  'a scheduler with a limit': [
    ({ queue }) => queue.upsertJobScheduler('a', untyped({ every: 1000, limit: 3 })),
    /removeSchedule/,
  ],
  limiter: [
    async fixture => fixture.work(fail, untyped({ limiter: { max: 1, duration: 1000 } })),
    /rate: \{ count, perMs/,
  ],
  'a custom backoff strategy': [
    async fixture => fixture.work(fail, untyped({ settings: { backoffStrategy: () => 1 } })),
    /RetryError/,
  ],
  'a sandboxed processor': [
    async fixture => fixture.work(untyped('./processor.js')),
    /expected a function/,
  ],
  'job.moveToDelayed': [
    fixture => inHandler(fixture, job => call(job, 'moveToDelayed', Date.now())),
    /RetryError/,
  ],
  'job.updateData': [
    fixture => inHandler(fixture, job => call(job, 'updateData', 2)),
    /updateProgress/,
  ],
  failParentOnFailure: [
    fixture => {
      const node: FlowJob = { name: 'a', queueName: fixture.queue.name };
      return fixture
        .createFlows()
        .add({ ...node, children: [{ ...node, opts: untyped({ failParentOnFailure: true }) }] });
    },
    /"ifDead"/,
  ],
  "queue.on('error')": [({ queue }) => call(queue, 'on', 'error', fail), /QueueEvents/],
  getMetrics: [({ queue }) => call(queue, 'getMetrics', 'completed'), /\/metrics/],
};

/** These are accepted but behave differently, because the same spelling predates them here. */
export const differingUsages: Readonly<Record<string, Usage>> = {
  'priority alone: higher runs first': async ({ queue }) => {
    for (const priority of [1, 10]) await queue.add('a', priority, { priority });
    assert.deepEqual(getData(await queue.getWaiting()), [10, 1]);
  },
  'no attempts: three, not one': async ({ queue }) => {
    assert.equal((await queue.getJob((await queue.add('a', 1)).id))?.opts.attempts, 3);
  },
  'the queue event failed: a warning names "dead" for the final failure': async fixture => {
    const warnings: string[] = [];
    const record = ({ message }: Error): number => warnings.push(message);
    process.on('warning', record);
    (await fixture.listen()).on('failed', fail);
    const { id } = await addFailedJob(fixture);
    await until('the warning', () =>
      warnings.some(text => text.includes(`${id} of`) && text.includes('"dead"')),
    );
    process.off('warning', record);
  },
};
