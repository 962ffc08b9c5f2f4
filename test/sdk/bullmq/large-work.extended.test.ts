import test from 'ava';
import { Worker as OwnWorker } from '../../../src/sdk/jobs/index.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { until } from '../../fixtures/until.ts';
import { useCluster } from './fixture.ts';

const { both, overHttp, request, getCluster } = useCluster(test);
const { run } = createCliRunner(getCluster);
const large = 'x'.repeat(1_000_000);
const oversized = 'x'.repeat(1_100_000);

both('results and progress may be as large as data, and reach a listener', async (t, fixture) => {
  const events = await fixture.listen();
  fixture.work(
    async job => {
      await job.updateProgress({ large });
      return large;
    },
    { concurrency: 10 },
  );
  const jobs = await fixture.queue.addBulk(
    Array.from({ length: 10 }, () => ({ name: 'page', data: {} })),
  );
  const results = await Promise.all(jobs.map(job => job.waitUntilFinished(events)));
  t.true(results.every(result => result === large));
  t.deepEqual((await fixture.queue.getJob(jobs[0]?.id ?? ''))?.progress, { large });
});

both('an oversized result or progress value fails its job without a retry', async (t, fixture) => {
  let runCount = 0;
  fixture
    .work(async job => {
      runCount += 1;
      if (job.name === 'progress') await job.updateProgress({ oversized });
      return oversized;
    })
    .on('error', () => undefined);
  for (const name of ['return value', 'progress']) {
    const job = await fixture.untilState(
      await fixture.queue.add(name, {}, { attempts: 5 }),
      'failed',
    );
    t.regex(job.failedReason, new RegExp(`${name}.*1048576`));
  }
  t.is(runCount, 2);
});

both('flows of 20,000 children and of 10 MB are added', async (t, fixture) => {
  const queueName = fixture.queue.name;
  for (const [length, data] of [
    [20_000, 1],
    [100, 'x'.repeat(100_000)],
  ] as const) {
    const children = Array.from({ length }, () => ({ name: 'part', queueName, data }));
    const { job } = await fixture.createFlows().add({ name: 'merge', queueName, children });
    t.like(await job.getDependenciesCount(), { unprocessed: length });
  }
  const waiting = await fixture.queue.getWaiting();
  t.is(new Set(waiting.map(({ id }) => id)).size, 20_100);
  t.deepEqual(await fixture.queue.clean(86_400_000, 10, 'wait'), []);
  await fixture.queue.obliterate();
});

overHttp('a job wakes one of many idle workers', async (t, fixture) => {
  let fetchCount = 0;
  let drainedCount = 0;
  for (let index = 0; index < 20; index += 1) {
    const worker = fixture.work(async () => 'sent', { drainDelay: 10 });
    worker.once('drained', () => (drainedCount += 1));
    const backend = worker.getBackend();
    const moveToActive = backend.moveToActive.bind(backend);
    backend.moveToActive = (...args) => {
      fetchCount += 1;
      return moveToActive(...args);
    };
  }
  await until('all workers to be idle', () => drainedCount === 20);
  // A worker whose first poll starts late sees the first job's event.
  await fixture.untilState(await fixture.queue.add('send', {}), 'completed');
  fetchCount = 0;
  for (let index = 0; index < 10; index += 1)
    await fixture.untilState(await fixture.queue.add('send', {}), 'completed');
  t.true(fetchCount <= 50, `${fetchCount} fetches for 10 jobs`);
});

overHttp(
  "our worker sums up a BullMQ flow, and our tools show BullMQ's jobs, workers and schedulers",
  async (t, fixture) => {
    const [{ name: queueName }, parts] = [fixture.queue, fixture.createQueue()];
    const children = [3, 4].map(data => ({
      name: 'line',
      queueName: parts.name,
      data,
      opts: { jobId: `c${data}`, priority: 7 },
    }));
    const { job } = await fixture
      .createFlows()
      .add({ name: 'total', queueName, opts: { jobId: 'may' }, children });
    t.like((await request('GET', `/v1/jobs/${queueName}:may`)).body, {
      after: [{ id: `${parts.name}:c3`, state: 'ready' }, { id: `${parts.name}:c4` }],
      bullmq: { id: 'may', children: 2, parent: null },
    });
    t.like(JSON.parse((await run('job', 'get', `${parts.name}:c3`)).text), {
      priority: 7,
      bullmq: { priority: 7, parent: `${queueName}:may` },
    });

    fixture.work(async ({ data }) => data, {}, parts);
    const own = new OwnWorker(getCluster().url, queueName, async (_, { dependencies }) =>
      (await dependencies()).reduce((sum, { result }) => sum + result, 0),
    );
    t.teardown(() => own.close({ graceMs: 0 }));
    t.is((await fixture.untilState(job, 'completed')).returnvalue, 7);

    await parts.upsertJobScheduler('nightly', { pattern: '0 3 * * *', tz: 'UTC' });
    t.regex(
      (await run('schedule', 'list')).text,
      new RegExp(`^nightly\\tnext .*T03:00:00.000Z\\tBullMQ scheduler of ${parts.name}$`, 'm'),
    );
    t.regex((await run('queue', 'workers')).text, new RegExp(`\\tidle\\t${parts.name}$`, 'm'));
    t.like((await request('GET', `/v1/queues/${parts.name}`)).body, { waiting_workers: 1 });
  },
);
