import { once } from 'node:events';
import test, { type ExecutionContext } from 'ava';
import type { Job } from 'bullmq';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { type BullFixture, useCluster } from './fixture.ts';

/* BullMQ and our own API work on the same queues and jobs. */

const { overHttp, request, getCluster } = useCluster(test);

function workNatively(
  t: ExecutionContext,
  { queue }: BullFixture,
  handler: (job: { type: string; data: number }) => unknown,
): void {
  const worker = new Worker<number>(getCluster().url, queue.name, handler);
  t.teardown(() => worker.close({ graceMs: 0 }));
}

overHttp("our HTTP API and metrics show BullMQ's jobs and errors", async (t, fixture) => {
  const { queue } = fixture;
  fixture.work(() => Promise.reject(new Error('broken')));
  await fixture.untilState(await queue.add('resize', { width: 8 }), 'failed');

  const { body } = await request('GET', `/v1/jobs/${queue.name}:1`);

  t.like(body, { queue: queue.name, type: 'resize', state: 'dead', payload: { width: 8 } });
  t.like((body['attempts'] as object[])[0], { error: 'broken' });
  t.regex(JSON.stringify(body['attempts']), /one-job-system/);
  const { text } = (await request('GET', '/metrics')).body;
  t.regex(String(text), new RegExp(`queue="${queue.name}",state="dead"} 1`));
});

overHttp(
  "our worker runs BullMQ's delayed jobs and flows, and BullMQ receives the results",
  async (t, fixture) => {
    const queueName = fixture.queue.name;
    const events = await fixture.listen();
    workNatively(t, fixture, ({ data }) => 2 * data);
    const children = [
      { name: 'child', queueName, data: 2, opts: { delay: 200, removeOnComplete: true } },
    ];

    const { job } = await fixture
      .createFlows()
      .add({ name: 'parent', queueName, data: 5, children });

    t.is(await job.waitUntilFinished(events), 10);
    t.deepEqual(Object.values(await job.getChildrenValues()), [4]);
    t.is(await fixture.queue.getCompletedCount(), 1);
  },
);

overHttp(
  'our worker fails a parent whose child has failed, without running it',
  async (t, fixture) => {
    const queueName = fixture.queue.name;
    const types: string[] = [];
    workNatively(t, fixture, ({ type }) => {
      types.push(type);
      throw new Error('broken');
    });
    const children = [{ name: 'child', queueName, opts: { failParentOnFailure: true } }];

    const { job } = await fixture.createFlows().add({ name: 'parent', queueName, children });

    t.regex((await fixture.untilState(job, 'failed')).failedReason, /^child .* failed$/);
    t.deepEqual(types, ['child']);
  },
);

overHttp(
  'a scheduler goes on, up to its limit, if only our workers run its jobs',
  async (t, fixture) => {
    const { queue } = fixture;
    const types: string[] = [];
    workNatively(t, fixture, ({ type }) => void types.push(type));

    await queue.upsertJobScheduler('interval', { every: 50, limit: 3 });
    await queue.upsertJobScheduler('pattern', { pattern: '* * * ? * *', limit: 2 });

    await until('five runs', async () => (await queue.getCompletedCount()) === 5);
    t.deepEqual(
      types.toSorted((a, b) => a.localeCompare(b)),
      ['interval', 'interval', 'interval', 'pattern', 'pattern'],
    );
    t.is(await queue.count(), 0);
  },
);

overHttp(
  'a job with one attempt stalls instead of failing if our worker loses it',
  async (t, fixture) => {
    const job = await fixture.queue.add('any', {});
    const claim = { worker: 'lost', queues: [fixture.queue.name], leaseMs: 100 };

    t.is((await request('POST', '/v1/jobs/claim', claim)).status, 200);

    t.like(await fixture.untilState(job, 'waiting'), { stalledCounter: 1, attemptsMade: 0 });
  },
);

overHttp("cancelling a scheduler's job skips one run", async (t, { queue }) => {
  const job = await queue.upsertJobScheduler('report', { pattern: '0 0 1 1 *', tz: 'UTC' });
  const { next = 0 } = (await queue.getJobScheduler('report')) ?? {};

  await request('DELETE', `/v1/jobs/${queue.name}:${job.id}`);

  await until('the next job', async () => (await queue.getDelayedCount()) === 1);
  const year = new Date((await queue.getJobScheduler('report'))?.next ?? 0).getUTCFullYear();
  t.is(year, new Date(next).getUTCFullYear() + 1);
});

overHttp(
  'a BullMQ worker runs and retries a job of our own API, and releases the job after it',
  async (t, fixture) => {
    const own = new Queue<number>(getCluster().url, fixture.queue.name);
    t.teardown(() => own.close());
    const worker = fixture.work(async job => {
      if (job.attemptsMade === 0) throw new Error('first attempt');
      return `${job.name} ${job.data}`;
    });
    await once(worker, 'drained');
    const backoff = { kind: 'fixed', ms: 1 } as const;

    const first = await own.add('first', 1, { backoff });
    const second = await own.add('second', 2, { backoff, after: [first.id] });

    t.like(await own.finished(second.id), { state: 'done', result: 'second 2', attempt: 2 });
    t.is((await fixture.queue.getJob(first.id))?.returnvalue, 'first 1');
  },
);

overHttp(
  'drain removes delayed jobs, but not one that sleeps between its steps',
  async (t, { queue }) => {
    const worker = new Worker(getCluster().url, queue.name, async (_, { step, sleep }) => {
      await step('charge', () => 1);
      await sleep('cool-off', 3_600_000);
    });
    t.teardown(() => worker.close({ graceMs: 0 }));
    await queue.add('unstarted', {}, { delay: 3_600_000 });
    await queue.add('started', {});
    await until('the job to sleep', async () => (await queue.getDelayedCount()) === 2);

    await queue.drain(true);

    t.deepEqual(
      (await queue.getDelayed()).map(({ name }) => name),
      ['started'],
    );
  },
);

overHttp(
  "an operator's pause, cancel and retry reach BullMQ's workers and listeners",
  async (t, fixture) => {
    const { queue } = fixture;
    const events = await fixture.listen();
    const paused = once(events, 'paused');
    await request('PATCH', `/v1/queues/${queue.name}`, { paused: true });
    await paused;
    t.true(await queue.isPaused());
    const job: Job = await queue.add('any', {}, { deduplication: { id: 'key' } });
    await once(
      fixture.work(async () => 'ran', { drainDelay: 3600 }),
      'drained',
    );

    await request('DELETE', `/v1/jobs/${queue.name}:1`);
    await t.throwsAsync(job.waitUntilFinished(events), { message: 'cancelled' });
    t.is(await queue.getDeduplicationJobId('key'), null);
    await request('POST', `/v1/jobs/${queue.name}:1/retry`);
    await request('PATCH', `/v1/queues/${queue.name}`, { paused: false });

    t.is((await fixture.untilState(job, 'completed')).returnvalue, 'ran');
  },
);
