import { once } from 'node:events';
import test from 'ava';
import { DelayedError, type Job, UnrecoverableError, WaitingChildrenError } from 'bullmq';
import { until } from '../../fixtures/until.ts';
import { BullFixture, namesOf, useCluster } from './fixture.ts';

/* The npm package `bullmq`, unmodified, on our backend. */

const { both, overHttp } = useCluster(test);
const hourMs = 3_600_000;

both('a worker runs a job, and a listener receives its events in order', async (t, fixture) => {
  const events = await fixture.listen();
  const seen: string[] = [];
  for (const name of ['added', 'waiting', 'active', 'progress', 'completed', 'drained'] as const)
    events.on(name, () => seen.push(name));
  fixture.work(async job => {
    await job.updateProgress({ step: 1 });
    await job.log('héllo');
    return { text: job.data.text };
  });

  const job = await fixture.queue.add('greet', { text: '日本語 \ud800' });

  t.deepEqual(await job.waitUntilFinished(events), { text: '日本語 \ud800' });
  await until('the last event', () => seen.includes('drained'));
  t.deepEqual(seen, ['added', 'waiting', 'active', 'progress', 'completed', 'drained']);
  t.like(await fixture.queue.getJob('1'), {
    attemptsMade: 1,
    attemptsStarted: 1,
    progress: { step: 1 },
  });
  t.deepEqual(await fixture.queue.getJobLogs('1'), { logs: ['héllo'], count: 1 });
});

both(
  'job IDs belong to their queue and prefix, and a repeated ID keeps the first job',
  async (t, fixture) => {
    const { queue } = fixture;
    const others = [fixture.createQueue(), fixture.createQueue(queue.name, { prefix: 'staging' })];
    for (const [index, each] of [queue, ...others].entries()) {
      t.is((await each.add('first', index)).id, '1');
      await each.add('named', index, { jobId: 'https//a/b' });
    }

    await queue.add('again', 'other', { jobId: 'https//a/b' });

    const jobs = await Promise.all([queue, ...others].map(each => each.getJob('https//a/b')));
    t.deepEqual(
      jobs.map(job => job?.data),
      [0, 1, 2],
    );
  },
);

overHttp('jobs run by LIFO, then in order, then by ascending priority', async (t, fixture) => {
  const { queue } = fixture;
  const options = {
    last: { priority: 2 ** 21 - 1 },
    low: { priority: 2 },
    high: { priority: 1 },
    a: {},
    b: {},
    y: { lifo: true },
    z: { lifo: true },
  };
  await Promise.all(Object.entries(options).map(([name, opts]) => queue.add(name, {}, opts)));
  t.deepEqual(namesOf(await queue.getWaiting()), ['z', 'y', 'a', 'b']);
  t.deepEqual(namesOf(await queue.getJobs('prioritized', 0, 1, false)), ['last', 'low']);
  t.deepEqual(await queue.getCountsPerPriority([0, 1, 3]), { 0: 4, 1: 1, 3: 0 });
  await (await queue.getJob('4'))?.changePriority({ priority: 1, lifo: true });

  const order: string[] = [];
  fixture.work(async ({ name }) => order.push(name));

  await until('all jobs', () => order.length === 7);
  t.deepEqual(order, ['z', 'y', 'b', 'a', 'high', 'low', 'last']);
});

both('an idle worker wakes for a delayed job and for a resumed queue', async (t, fixture) => {
  const { queue } = fixture;
  const worker = fixture.work(async () => Date.now(), { drainDelay: 3600 });
  await once(worker, 'drained');

  const delayed = await fixture.untilState(
    await queue.add('later', {}, { delay: 200 }),
    'completed',
  );
  t.true(delayed.returnvalue >= delayed.timestamp + 200);
  await queue.pause();
  const held = await queue.add('held', {});
  t.is(await fixture.take(), undefined as never);
  await queue.resume();

  await fixture.untilState(held, 'completed');
});

overHttp(
  'a failing job uses its attempts, keeps its stacks and can be retried',
  async (t, fixture) => {
    fixture.work(async job => {
      if (job.attemptsMade < 3) throw new Error(`attempt ${job.attemptsMade}`);
    });
    const added = await fixture.queue.add('flaky', {}, { attempts: 3, backoff: 10 });

    const failed = await fixture.untilState(added, 'failed');
    t.like(failed, { attemptsMade: 3, failedReason: 'attempt 2' });
    t.is(failed.stacktrace?.length, 3);
    await failed.retry();

    t.like(await fixture.untilState(added, 'completed'), {
      attemptsMade: 4,
      failedReason: undefined,
    });
  },
);

overHttp(
  'only the holder of an unexpired lock finishes a job, and a job that stalls twice fails',
  async (t, fixture) => {
    await fixture.queue.add('slow', {});
    const job = await fixture.take({ lockDuration: hourMs });
    await t.throwsAsync(job.moveToCompleted(1, 'other'), { message: /Lock mismatch/ });
    await t.throwsAsync(job.remove(), { message: /locked/ });
    t.is(await job.extendLock('token', 1), 1);
    await until('the lock to expire', async () => (await job.extendLock('token', 1)) === 0);
    await t.throwsAsync(job.moveToCompleted(1, 'token'), { message: /Missing lock/ });

    const options = { lockDuration: 1, skipLockRenewal: true, stalledInterval: 20, concurrency: 2 };
    const stuck = fixture.work(() => new Promise(() => undefined), options);
    await once(stuck, 'active');
    await stuck.pause(true);
    fixture.work(async () => undefined, { stalledInterval: 20 });

    t.like(await fixture.untilState(job, 'failed'), {
      stalledCounter: 2,
      failedReason: 'job stalled more than allowable limit',
    });
  },
);

both(
  'a parent adds children while it runs, and receives their results after they are removed',
  async (t, fixture) => {
    const children = fixture.createQueue();
    fixture.work(async ({ data }) => data ** 2, { removeOnComplete: { count: 0 } }, children);
    fixture.work(async (job, token) => {
      if (job.data.step === 0) {
        const parent = { id: job.id as string, queue: job.queueQualifiedName };
        await children.addBulk([3, 4].map(data => ({ name: 'square', data, opts: { parent } })));
        await job.updateData({ step: 1 });
      }
      if (await job.moveToWaitingChildren(token as string)) throw new WaitingChildrenError();
      return await job.getChildrenValues();
    });

    const parent = await fixture.untilState(
      await fixture.queue.add('sum', { step: 0 }),
      'completed',
    );

    t.deepEqual(parent.returnvalue, {
      [`bull:${children.name}:1`]: 9,
      [`bull:${children.name}:2`]: 16,
    });
    t.is(await children.getCompletedCount(), 0);
  },
);

overHttp("a child's failure option decides what becomes of its parent", async (t, fixture) => {
  const queueName = fixture.queue.name;
  fixture.work(async job => {
    if (job.name === 'child') throw new UnrecoverableError('broken');
    return Object.values(await job.getIgnoredChildrenFailures());
  });
  const add = (opts: object) =>
    fixture
      .createFlows()
      .add({ name: 'parent', queueName, children: [{ name: 'child', queueName, opts }] });

  const [waits, fails, ignores, drops] = [
    await add({}),
    await add({ failParentOnFailure: true }),
    await add({ ignoreDependencyOnFailure: true }),
    await add({ removeDependencyOnFailure: true }),
  ];

  t.regex((await fixture.untilState(fails.job, 'failed')).failedReason, /^child bull:.* failed$/);
  t.deepEqual((await fixture.untilState(ignores.job, 'completed')).returnvalue, ['broken']);
  t.deepEqual((await fixture.untilState(drops.job, 'completed')).returnvalue, []);
  t.is(await waits.job.getState(), 'waiting-children');
  await waits.job.remove();
  t.is(await waits.children?.[0]?.job.getState(), 'unknown');
});

overHttp('deduplication drops, replaces or keeps the last duplicate', async (t, fixture) => {
  const { queue } = fixture;
  const add = (name: string, deduplication: { id: string } & Record<string, unknown>, delay = 0) =>
    queue.add(name, {}, { deduplication, delay });
  await add('first', { id: 'a', keepLastIfActive: true });
  t.is((await add('dropped', { id: 'a' })).id, '1');
  const running = await fixture.take();
  for (const name of ['overtaken', 'last']) await add(name, { id: 'a', keepLastIfActive: true });
  for (const name of ['old', 'new']) await add(name, { id: 'b', replace: true }, hourMs);

  await running.moveToCompleted(null, 'token', false);

  t.deepEqual(namesOf(await queue.getJobs(['waiting', 'delayed'])), ['last', 'new']);
});

overHttp('a replacement of a job that is not delayed emits no event', async (t, fixture) => {
  const events = await fixture.listen();
  const ids: string[] = [];
  events.on('deduplicated', ({ deduplicatedJobId }) => ids.push(deduplicatedJobId));

  for (const replace of [true, true, false])
    await fixture.queue.add('any', {}, { deduplication: { id: 'a', replace } });

  await until('an event', () => ids.length > 0);
  t.deepEqual(ids, ['3']);
});

overHttp(
  'a scheduler runs up to its limit, and redefining it leaves one job',
  async (t, fixture) => {
    const { queue } = fixture;
    await queue.upsertJobScheduler('yearly', { pattern: '0 0 1 1 *' });
    await queue.upsertJobScheduler(
      'yearly',
      { pattern: '0 0 1 6 *', tz: 'UTC' },
      { data: { n: 1 } },
    );
    const [next, ...others] = await queue.getDelayed();
    t.deepEqual([next?.data, others], [{ n: 1 }, []]);
    await t.throwsAsync(next?.remove() as Promise<void>, { message: /belongs to a job scheduler/ });
    t.true(await queue.removeJobScheduler('yearly'));
    const counts: unknown[] = [];
    fixture.work(async job =>
      counts.push((job.opts as { repeat?: { count: number } }).repeat?.count),
    );

    await queue.upsertJobScheduler('tick', { every: 20, limit: 3 });

    await until('three runs', async () => (await queue.getCompletedCount()) === 3);
    t.deepEqual([counts, await queue.count()], [[1, 2, 3], 0]);
  },
);

overHttp('a rate limit and the global concurrency hold jobs back', async (t, fixture) => {
  const { queue } = fixture;
  await queue.addBulk(['a', 'b', 'c'].map(name => ({ name, data: {} })));
  const limiter = { max: 1, duration: hourMs };
  const first = await fixture.take({ limiter });
  t.falsy(await fixture.take({ limiter }));
  t.true((await queue.getRateLimitTtl(1)) > 0);
  await queue.removeRateLimitKey();
  await queue.setGlobalConcurrency(1);
  t.falsy(await fixture.take({ limiter }));

  await first.moveToCompleted(null, 'token', false);

  t.is((await fixture.take({ limiter })).name, 'b');
});

overHttp('an idle worker retries a job as soon as its backoff ends', async (t, fixture) => {
  const fail = async (job: Job) => {
    if (job.attemptsMade < 2) throw new Error('not yet');
  };
  fixture.work(fail, { drainDelay: 3600 });

  const job = await fixture.queue.add('flaky', {}, { attempts: 3, backoff: 200 });

  t.like(await fixture.untilState(job, 'completed'), { attemptsMade: 3 });
});

overHttp('a handler delays its job without using an attempt', async (t, fixture) => {
  fixture.work(async (job, token) => {
    if (job.attemptsStarted > 2) return;
    await job.moveToDelayed(Date.now() + 5, token);
    throw new DelayedError();
  });

  const job = await fixture.untilState(await fixture.queue.add('patient', {}), 'completed');

  t.like(job, { attemptsMade: 1, attemptsStarted: 3 });
});

overHttp(
  'retention, clean, drain and obliterate remove the jobs they name, across pages',
  async (t, fixture) => {
    const { queue } = fixture;
    const worker = fixture.work(async () => undefined, { removeOnComplete: { count: 2 } });
    const done = await queue.addBulk(['a', 'b', 'c'].map(name => ({ name, data: {} })));
    await fixture.untilState(done[2] as Job, 'completed');
    await worker.close();
    t.deepEqual(namesOf(await queue.getCompleted()), ['c', 'b']);
    await queue.addBulk(Array.from({ length: 10_500 }, (_, data) => ({ name: 'many', data })));
    await queue.add('later', {}, { delay: hourMs });

    t.is((await queue.getRanges(['waiting'], 0, -1, true)).at(-1), '10503');
    t.is((await queue.getRanges(['waiting', 'delayed', 'completed'], 0, -1)).length, 10_503);
    t.is((await queue.clean(0, 1200, 'wait')).length, 1200);
    await queue.drain();
    t.like(await queue.getJobCounts(), { waiting: 0, delayed: 1, completed: 2 });
    await queue.obliterate();

    t.is((await queue.add('fresh', {})).id, '1');
    t.deepEqual([await queue.count(), await queue.isPaused()], [1, false]);
  },
);

both('a listing of several states has every job once while the jobs move', async (t, fixture) => {
  const { name: queueName } = fixture.queue;
  const children = Array.from({ length: 40 }, () => ({ name: 'child', queueName }));
  const { job: parent } = await fixture.createFlows().add({ name: 'parent', queueName, children });
  // Another factory, whose reads are not ordered with the worker's calls.
  const worker = new BullFixture(t, fixture.cluster).work(async () => 1, {}, fixture.queue);
  worker.concurrency = 2;
  const types = ['completed', 'active', 'waiting', 'waiting-children'] as const;

  while (!(await parent.isCompleted())) {
    const [ids, counts, { processed = {}, unprocessed = [] }] = await Promise.all([
      fixture.queue.getRanges([...types], 0, -1),
      parent.getDependenciesCount(),
      parent.getDependencies(),
    ]);
    t.is(ids.length, children.length + 1);
    t.is(Number(counts.processed) + Number(counts.unprocessed), children.length);
    t.is(Object.keys(processed).length + unprocessed.length, children.length);
  }
});

overHttp('a listener resumes after an event ID', async (t, fixture) => {
  const first = once(await fixture.listen(), 'added');
  await fixture.queue.addBulk(['a', 'b'].map(name => ({ name, data: {} })));
  const [, lastEventId] = await first;

  const events = await fixture.listen({ lastEventId, autorun: false });
  const next = once(events, 'added');
  void events.run();

  t.like((await next)[0], { jobId: '2', name: 'b' });
});

both('a call beyond a limit fails alone and names the field and the limit', async (t, fixture) => {
  const { queue } = fixture;
  const outcomes = await Promise.allSettled([
    queue.add('small', {}),
    queue.add('large', 'x'.repeat(1024 * 1024)),
    fixture.createQueue('a/b').add('slash', {}),
    queue.add('near the limit', 'x'.repeat(1_000_000)),
  ]);
  const messages = outcomes.map(outcome =>
    outcome.status === 'rejected' ? outcome.reason.message : '',
  );
  t.regex(messages[1], /data.*1048576 bytes/s);
  t.true(messages[1].length < 500);
  t.regex(messages[2], /slash/);
  fixture.work(async ({ data }) => [data, data]).on('error', () => undefined);

  const [small, large] = outcomes.flatMap(outcome =>
    outcome.status === 'fulfilled' ? outcome.value : [],
  );

  await fixture.untilState(small as Job, 'completed');
  t.regex(
    (await fixture.untilState(large as Job, 'failed')).failedReason,
    /return value.*1048576 bytes/s,
  );
  t.deepEqual(new Set(namesOf(await queue.getJobs())), new Set(['small', 'near the limit']));
});

overHttp('a worker is listed until it closes', async (t, fixture) => {
  const worker = fixture.work(async () => undefined, { name: 'resizer' });
  await worker.waitUntilReady();
  t.regex((await fixture.queue.getWorkers())[0]?.['rawname'] ?? '', /:w:resizer$/);

  await worker.close();

  t.is(await fixture.queue.getWorkersCount(), 0);
});
