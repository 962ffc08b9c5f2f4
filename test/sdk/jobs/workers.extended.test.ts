import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import {
  type Cluster,
  connect,
  type Handler,
  type JobEnded,
  Queue,
  QueueEvents,
  RetryError,
  UnrecoverableError,
  Worker,
} from '../../../src/sdk/jobs/index.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';

/* The Queue and Worker classes, over gRPC and over HTTP. */

const { started } = sharedCluster(test);

/** A queue with its workers and event listener, all closed at test teardown. */
class Shop {
  readonly queue: Queue;
  readonly events: QueueEvents;
  readonly #t: ExecutionContext;
  readonly cluster: Cluster;

  constructor(t: ExecutionContext, cluster: Cluster, name: string) {
    this.queue = new Queue(cluster, name);
    this.events = new QueueEvents(cluster, name);
    this.#t = t;
    this.cluster = cluster;
    t.teardown(() => {
      this.queue.close();
      this.events.close();
    });
  }

  work<Result>(handler: Handler<unknown, Result>): Worker<unknown, Result> {
    const worker = new Worker(this.cluster, this.queue.name, handler);
    this.#t.teardown(() => worker.close({ graceMs: 0 }));
    return worker;
  }
}

/** Runs a test against both backends, each with its own queue. */
function overBoth(title: string, run: (t: ExecutionContext, shop: Shop) => Promise<void>): void {
  test.serial(`${title}, over gRPC`, async t => {
    const client = connect({ config: join(started().folder, 'client.json') });
    t.teardown(() => client.close());
    await run(t, new Shop(t, client, `${title} 1`));
  });
  test.serial(`${title}, over HTTP`, async t => run(t, new Shop(t, started().url, `${title} 2`)));
}

overBoth('the return value of a handler is the job result', async (t, shop) => {
  const { queue } = shop;
  shop.work(async (job, { progress }) => {
    await progress({ half: job.attempt });
    return `sent to ${(job.data as { to: string }).to}`;
  });
  const { id } = await queue.add('welcome', { to: 'ada' });
  const done = await queue.finished(id);
  t.like(done, { state: 'done', result: 'sent to ada', progress: { half: 1 }, type: 'welcome' });
  t.like(await queue.describe(), { queue: queue.name, jobs: { done: 1 } });
});

overBoth('the error that a handler throws controls the retry', async (t, shop) => {
  const { queue } = shop;
  shop.work(job => {
    if (job.type === 'hopeless') throw new UnrecoverableError('never');
    if (job.attempt === 1) throw new RetryError('later', { delayMs: 10 });
    if (job.type === 'huge') return 'x'.repeat(100_000);
    return job.attempt;
  });
  const backoff = { ms: 600_000, maxMs: 600_000 };
  const types = ['hopeless', 'patient', 'huge'];
  const added = await queue.addBulk(types.map(type => ({ type, data: null, backoff })));
  const [hopeless, patient, huge] = await Promise.all(added.map(({ id }) => queue.finished(id)));
  t.like(hopeless, { state: 'dead', attempt: 1, attempts: [{ error: 'never' }] });
  t.like(patient, { state: 'done', result: 2 });
  t.is(huge?.state, 'dead');
  t.regex(huge?.attempts[1]?.error ?? '', /result" has 100002 bytes/);
});

overBoth('cancelling a job aborts the signal of its handler', async (t, shop) => {
  const { queue } = shop;
  const worker = shop.work(async (_, { signal }) => {
    await wait(60_000, undefined, { signal });
  });
  const { id } = await queue.add('long', 1);
  // Poll, because the event stream may have connected after the job was claimed.
  while ((await queue.get(id))?.state !== 'claimed') await wait(20);
  const cancelled = once(shop.events, 'cancelled');
  const ended = once(worker, 'ended');
  await queue.cancel(id);
  const [, reason] = (await ended) as [unknown, JobEnded];
  t.is(reason.reason, 'cancelled');
  t.like(((await cancelled) as object[])[0], { id, type: 'long' });
});

overBoth('a handler that blocks the event loop keeps its job', async (t, shop) => {
  const { queue } = shop;
  const worker = shop.work(() => {
    for (const endsAt = Date.now() + 4500; Date.now() < endsAt; );
  });
  const blocked = once(worker, 'blocked') as Promise<[number]>;
  const { id } = await queue.add('busy', 1, { leaseMs: 3000 });
  t.like(await queue.finished(id), { state: 'done', attempt: 1 });
  const [ms] = await blocked;
  t.true(ms >= 1000, String(ms));
});

overBoth('closing a worker requeues its unfinished jobs', async (t, shop) => {
  const { queue } = shop;
  let begun = (): void => undefined;
  const running = new Promise<void>(resolve => {
    begun = resolve;
  });
  const first = shop.work(async (_, { signal }) => {
    begun();
    await once(signal, 'abort');
  });
  const { id } = await queue.add('long', 1, { maxAttempts: 2 });
  await running;
  await first.close({ graceMs: 10 });
  t.like(await queue.get(id), { state: 'ready', attempt: 0 });
  shop.work(() => 'by another');
  t.like(await queue.finished(id), { state: 'done', result: 'by another', attempt: 1 });
});

overBoth('RetryError accepts fractional, negative and NaN delays', async (t, shop) => {
  const delays = [Math.PI, -1, Number.NaN, 0];
  const seen: number[] = [];
  shop.work(({ attempt }) => {
    seen.push(attempt);
    const delayMs = delays[attempt - 1];
    if (delayMs !== undefined) throw new RetryError('not yet', { delayMs });
    return 'at last';
  });
  const backoff = { kind: 'fixed', ms: 10 } as const;
  const { id } = await shop.queue.add('work', 1, { maxAttempts: 9, backoff });
  t.like(await shop.queue.finished(id), { state: 'done', result: 'at last' });
  t.deepEqual(seen, [1, 2, 3, 4, 5]);
});

overBoth('finished resolves for 2000 jobs with zero retention', async (t, shop) => {
  await shop.queue.configure({ keep: { done: 0 } });
  const jobs = await shop.queue.addBulk(
    Array.from({ length: 2000 }, () => ({ type: 'work', data: 1 })),
  );
  const waiting = Promise.all(jobs.map(({ id }) => shop.queue.finished(id)));
  const worker = new Worker(shop.cluster, shop.queue.name, () => 'done', { concurrency: 100 });
  t.teardown(() => worker.close({ graceMs: 0 }));
  const states = new Set((await waiting).map(({ state }) => state));
  t.deepEqual([...states], ['done']);
});

overBoth('a throwing listener emits error and the worker continues', async (t, shop) => {
  const worker = shop.work(() => 1);
  const told = once(worker, 'error');
  worker.on('error', () => undefined);
  worker.on('completed', () => {
    throw new Error('mine');
  });
  // Exceed the limit of unsettled results, so that a leak would stall the worker.
  const jobs = Array.from({ length: 60 }, (_, data) => ({ type: 'work', data }));
  const { id = '' } = (await shop.queue.addBulk(jobs)).at(-1) ?? {};
  t.like(await told, [{ message: 'mine' }]);
  t.like(await shop.queue.finished(id), { state: 'done', attempt: 1 });
});

test('the Worker constructor rejects invalid options by name', t => {
  const begin = (queue: string | string[], options: object) => () =>
    new Worker('http://127.0.0.1:1', queue, () => 1, options);
  t.throws(begin('q', { concurrency: 1.5 }), {
    message: /"concurrency" of the worker is 1.5, expected/,
  });
  t.throws(begin('q', { concurrency: 0 }), { message: /"concurrency"/ });
  t.throws(begin('q', { name: '' }), { message: /"name" of the worker is empty/ });
  t.throws(begin('q', { leaseMs: 1000.5 }), { message: /"leaseMs"/ });
  t.throws(begin('a/b', {}), { message: /slash/ });
  t.throws(begin([], {}), { message: /name of a queue/ });
  t.throws(() => connect('http://127.0.0.1:1' as never), {
    message: /expected \{ config: FILE \}/,
  });
});
