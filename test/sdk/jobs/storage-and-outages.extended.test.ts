import { once } from 'node:events';
import test, { type ExecutionContext } from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { until } from '../../fixtures/until.ts';
import { BullFixture } from '../bullmq/fixture.ts';
import { createGate, QueueFixture } from './queue-fixture.ts';

/* Full storage and outages are not a job's failure, for workers of both APIs. */

async function start(t: ExecutionContext) {
  const configuration = { limits: { memoryQuotaBytes: 16 * mebibyte } };
  const cluster = await startCluster({ servers: 1, configuration });
  // Teardowns run in reverse order, so the workers close first.
  t.teardown(() => cluster.stop());
  const [url = ''] = cluster.endpoints;
  const readStatus = async () => (await fetch(`${url}/v1/cluster`)).text();
  return { cluster, bull: new BullFixture(t, url), own: new QueueFixture(t, url), readStatus };
}

test.serial(
  'at the quota, claims stop, no handler runs twice, and a scheduled job cleans up',
  async t => {
    const { bull, own, readStatus } = await start(t);
    const chores = bull.createQueue();
    await chores.upsertJobScheduler('tidy', { every: 200 }, { opts: { removeOnComplete: true } });
    const ownCount = 100;
    await own.queue.addBulk(Array.from({ length: ownCount }, () => ({ type: 'page', data: 1 })));
    const page = Array.from({ length: 10 }, () => ({ name: 'page', data: 'x'.repeat(20_000) }));
    while (await bull.queue.addBulk(page).catch(() => undefined));
    const total = ownCount + (await bull.queue.getWaitingCount());

    const runs: string[] = [];
    const errors: Error[] = [];
    const result = 'x'.repeat(70_000);
    bull
      .work(
        async job => {
          runs.push(`${job.id}`);
          await Promise.all([job.updateProgress({ page: result.slice(0, 5000) }), job.log(result)]);
          return result;
        },
        { concurrency: 20 },
      )
      .on('error', error => errors.push(error));
    await until('claims to stop', async () => (await readStatus()).includes('claimsHeld'));
    await until(
      'the running jobs to finish',
      async () => (await bull.queue.getActiveCount()) === 0,
    );
    t.is(await bull.queue.getCompletedCount(), runs.length);

    own
      .work(
        async (job, { log, complete }) => {
          runs.push(job.id);
          await log(result);
          await complete(1, {
            success: [{ op: 'put', key: job.id, value: result.slice(0, 5000) }],
          });
        },
        { concurrency: 20 },
      )
      .on('error', error => errors.push(error));
    bull
      .work(() => bull.queue.clean(0, 0, 'completed'), {}, chores)
      .on('error', error => errors.push(error));
    await until('all jobs to run', () => runs.length >= total);
    t.is(new Set(runs).size, total);
    t.deepEqual(errors, []);
  },
);

test.serial('a held queue runs the jobs that read results, so that cleaning frees it', async t => {
  const { own, readStatus } = await start(t);
  const flowCount = 40;
  for (let flow = 0; flow < flowCount; flow += 1) {
    const parts = await own.queue.addBulk([1, 2, 3].map(data => ({ type: 'part', data })));
    await own.queue.add('total', flow, { after: parts.map(({ id }) => id) });
  }
  const runs: string[] = [];
  own.work(job => runs.push(job.id) && (job.type === 'part' ? 'x'.repeat(500_000) : 1));
  await until('claims to stop', async () => (await readStatus()).includes('claimsHeld'));
  await until('all jobs to run', async () => {
    await own.queue.clean({ state: 'done' });
    return runs.length >= 4 * flowCount;
  });
  t.is(new Set(runs).size, 4 * flowCount);
});

test.serial('results that parents keep stop the claims of removed children', async t => {
  const { bull, readStatus } = await start(t);
  const queueName = bull.queue.name;
  const child = { name: 'part', queueName, opts: { removeOnComplete: true } };
  const flows = bull.createFlows();
  const { job } = await flows.add({ name: 'total', queueName, children: Array(150).fill(child) });
  const errors: Error[] = [];
  bull.work(async () => 'x'.repeat(500_000)).on('error', error => errors.push(error));
  await until('the queue to stop', async () => {
    const isHeld = (await readStatus()).includes('claimsHeld');
    return isHeld && (await bull.queue.getActiveCount()) === 0;
  });
  await job.remove();
  await until('the hold to end', async () => !(await readStatus()).includes('claimsHeld'));
  t.deepEqual(errors, []);
});

test.serial(
  'our worker stores a result of 1 MB, and does not retry oversized progress',
  async t => {
    const { own } = await start(t);
    const large = 'x'.repeat(1_000_000);
    own
      .work(async (job, { progress }) => {
        await progress(job.type === 'oversized' ? large + large : large);
        return large;
      })
      .on('error', () => undefined);
    const [fitting, oversized] = [
      await own.queue.add('fits', 1),
      await own.queue.add('oversized', 1),
    ];
    t.true((await own.queue.finished(fitting.id)).result === large);
    t.like(await own.queue.finished(oversized.id), { state: 'dead', attempt: 1 });
  },
);

test.serial(
  "a handler's calls wait out an outage that is longer than their time limit",
  async t => {
    const { cluster, bull, own } = await start(t);
    const outage = createGate();
    const runs: string[] = [];
    const errors = new Set<string>();
    const handle = async (name: string, report: () => Promise<unknown>) => {
      runs.push(name);
      await outage.opened;
      await report();
    };
    bull
      .work(job =>
        handle('bull', () =>
          Promise.all([job.updateProgress(50), job.log('half'), job.getChildrenValues()]),
        ),
      )
      .on('error', () => errors.add('bull'));
    own
      .work((_, { progress, log, dependencies }) =>
        handle('own', () => Promise.all([progress(50), log('half'), dependencies()])),
      )
      .on('error', () => undefined);
    const watchful = own.createQueue();
    let abortCount = 0;
    const stopOnce = async (_: unknown, { signal }: { readonly signal: AbortSignal }) => {
      if (abortCount > 0) return 'finished';
      runs.push('watchful');
      await once(signal, 'abort');
      abortCount += 1;
      return 'stopped';
    };
    own.work(stopOnce, {}, watchful).on('error', () => undefined);
    const stoppedJob = await watchful.add('encode', 1);
    const [bullJob, ownJob] = [
      await bull.queue.add('encode', {}),
      await own.queue.add('encode', 1),
    ];
    await until('all jobs to start', () => runs.length === 3);

    const [server = ''] = cluster.servers;
    await cluster.kill(server);
    outage.open();
    // A producer's calls end after the time limit, and the handlers' calls began before them.
    await Promise.all([
      t.throwsAsync(bull.queue.add('any', {})),
      t.throwsAsync(own.queue.add('any', 1)),
    ]);
    await until("BullMQ's worker to report the outage", () => errors.has('bull'));
    await cluster.restart(server);

    t.like(await bull.untilState(bullJob, 'completed'), { progress: 50, attemptsStarted: 1 });
    t.deepEqual((await bull.queue.getJobLogs(`${bullJob.id}`)).logs, ['half']);
    t.like(await own.queue.finished(ownJob.id), { state: 'done', attempt: 1, progress: 50 });
    // A handler that uses its signal is stopped, in case another worker has its job, but keeps its attempt.
    t.like(await watchful.finished(stoppedJob.id), { result: 'finished', attempt: 1 });
    t.is(runs.length, 3);
  },
);
