import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import {
  type Cluster,
  connect,
  type JobEnded,
  type Processor,
  Queue,
  QueueEvents,
  RetryError,
  UnrecoverableError,
  Worker,
} from '../../../src/sdk/jobs/index.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';

/* The Queue and Worker classes, over gRPC and over HTTP. */

const { getCluster } = sharedCluster(test);

/** A queue with its workers and event listener, all closed at test teardown. */
class QueueFixture {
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

  work<Result>(handler: Processor<unknown, Result>): Worker<unknown, Result> {
    const worker = new Worker(this.cluster, this.queue.name, handler);
    this.#t.teardown(() => worker.close({ graceMs: 0 }));
    return worker;
  }
}

/**
 * Runs a test against both backends, each with its own queue. The title is part of the queue name,
 * so it must be at most 98 bytes long and contain no slash.
 */
function testBackends(
  title: string,
  run: (t: ExecutionContext, fixture: QueueFixture) => Promise<void>,
): void {
  test.serial(`${title}, over gRPC`, async t => {
    const client = connect({ config: join(getCluster().folder, 'client.json') });
    t.teardown(() => client.close());
    await run(t, new QueueFixture(t, client, `${title} 1`));
  });
  test.serial(`${title}, over HTTP`, async t =>
    run(t, new QueueFixture(t, getCluster().url, `${title} 2`)),
  );
}

testBackends(
  'Queue.finished() returns the job with the result and progress that its handler produced',
  async (t, fixture) => {
    const { queue } = fixture;
    fixture.work(async (job, { progress }) => {
      await progress({ half: job.attempt });
      return `sent to ${(job.data as { to: string }).to}`;
    });
    const { id } = await queue.add('welcome', { to: 'ada' });
    const done = await queue.finished(id);
    t.like(done, { state: 'done', result: 'sent to ada', progress: { half: 1 }, type: 'welcome' });
    t.like(await queue.describe(), { queue: queue.name, jobs: { done: 1 } });
  },
);

testBackends(
  'a job is retried if its handler throws RetryError, but not if it throws UnrecoverableError',
  async (t, fixture) => {
    const { queue } = fixture;
    fixture.work(job => {
      if (job.type === 'hopeless') throw new UnrecoverableError('never');
      if (job.attempt === 1) throw new RetryError('later', { delayMs: 10 });
      if (job.type === 'huge') return 'x'.repeat(1_100_000);
      return job.attempt;
    });
    const backoff = { ms: 600_000, maxMs: 600_000 };
    const types = ['hopeless', 'patient', 'huge'];
    const added = await queue.addBulk(types.map(type => ({ type, data: null, backoff })));
    const [unrecoverable, retried, huge] = await Promise.all(
      added.map(({ id }) => queue.finished(id)),
    );
    t.like(unrecoverable, { state: 'dead', attempt: 1, attempts: [{ error: 'never' }] });
    t.like(retried, { state: 'done', result: 2 });
    t.is(huge?.state, 'dead');
    t.regex(huge?.attempts[1]?.error ?? '', /result" has 1100002 bytes/);
  },
);

testBackends(
  'Queue.cancel() on a running job aborts the AbortSignal passed to the job handler',
  async (t, fixture) => {
    const { queue } = fixture;
    const worker = fixture.work(async (_, { signal }) => {
      await wait(60_000, undefined, { signal });
    });
    const { id } = await queue.add('long', 1);
    // Poll, because the event stream may have connected after the job was claimed.
    while ((await queue.get(id))?.state !== 'claimed') await wait(20);
    const cancelled = once(fixture.events, 'cancelled');
    const ended = once(worker, 'ended');
    await queue.cancel(id);
    const [, reason] = (await ended) as [unknown, JobEnded];
    t.is(reason.reason, 'cancelled');
    t.like(((await cancelled) as object[])[0], { id, type: 'long' });
  },
);

testBackends(
  'a worker keeps renewing the lease on a job while the job handler blocks the event loop',
  async (t, fixture) => {
    const { queue } = fixture;
    const worker = fixture.work(() => {
      for (const endsAt = Date.now() + 4500; Date.now() < endsAt;);
    });
    await worker.waitUntilReady();
    const blockedEvent = once(worker, 'blocked') as Promise<[number]>;
    const { id } = await queue.add('busy', 1, { leaseMs: 3000 });
    t.like(await queue.finished(id), { state: 'done', attempt: 1 });
    const [ms] = await blockedEvent;
    t.true(ms >= 1000, String(ms));
  },
);

testBackends(
  'Worker.close() returns a running job to the queue without counting the interrupted attempt',
  async (t, fixture) => {
    const { queue } = fixture;
    let onStart = (): void => undefined;
    const running = new Promise<void>(resolve => {
      onStart = resolve;
    });
    const first = fixture.work(async (_, { signal }) => {
      onStart();
      await once(signal, 'abort');
    });
    const { id } = await queue.add('long', 1, { maxAttempts: 2 });
    await running;
    await first.close({ graceMs: 10 });
    t.like(await queue.get(id), { state: 'ready', attempt: 0 });
    fixture.work(() => 'by another');
    t.like(await queue.finished(id), { state: 'done', result: 'by another', attempt: 1 });
  },
);

testBackends(
  'a job is retried when its handler throws RetryError with a fractional, negative or NaN delay',
  async (t, fixture) => {
    const delays = [Math.PI, -1, Number.NaN, 0];
    const seen: number[] = [];
    fixture.work(({ attempt }) => {
      seen.push(attempt);
      const delayMs = delays[attempt - 1];
      if (delayMs !== undefined) throw new RetryError('not yet', { delayMs });
      return 'at last';
    });
    const backoff = { kind: 'fixed', ms: 10 } as const;
    const { id } = await fixture.queue.add('work', 1, { maxAttempts: 9, backoff });
    t.like(await fixture.queue.finished(id), { state: 'done', result: 'at last' });
    t.deepEqual(seen, [1, 2, 3, 4, 5]);
  },
);

testBackends(
  'Queue.finished() resolves for each of 2000 jobs even if the queue deletes jobs on completion',
  async (t, fixture) => {
    await fixture.queue.configure({ keep: { done: 0 } });
    const jobs = await fixture.queue.addBulk(
      Array.from({ length: 2000 }, () => ({ type: 'work', data: 1 })),
    );
    const allFinished = Promise.all(jobs.map(({ id }) => fixture.queue.finished(id)));
    const worker = new Worker(fixture.cluster, fixture.queue.name, () => 'done', {
      concurrency: 100,
    });
    t.teardown(() => worker.close({ graceMs: 0 }));
    const states = new Set((await allFinished).map(({ state }) => state));
    t.deepEqual([...states], ['done']);
  },
);

testBackends(
  'a worker emits an error and keeps running when one of its event listeners throws',
  async (t, fixture) => {
    const worker = fixture.work(() => 1);
    const errorEvent = once(worker, 'error');
    worker.on('error', () => undefined);
    worker.on('completed', () => {
      throw new Error('mine');
    });
    // Exceed the limit of unsettled results, so that a leak would stall the worker.
    const jobs = Array.from({ length: 60 }, (_, data) => ({ type: 'work', data }));
    const { id = '' } = (await fixture.queue.addBulk(jobs)).at(-1) ?? {};
    t.like(await errorEvent, [{ message: 'mine' }]);
    t.like(await fixture.queue.finished(id), { state: 'done', attempt: 1 });
  },
);

test('the Worker constructor rejects an invalid option with an error that names it', t => {
  const createWorker = (queue: string | string[], options: object) => () =>
    new Worker('http://127.0.0.1:1', queue, () => 1, options);
  t.throws(createWorker('q', { concurrency: 1.5 }), {
    message: /"concurrency" of the worker is 1.5, expected/,
  });
  t.throws(createWorker('q', { concurrency: 0 }), { message: /"concurrency"/ });
  t.throws(createWorker('q', { name: '' }), { message: /"name" of the worker is empty/ });
  t.throws(createWorker('q', { leaseMs: 1000.5 }), { message: /"leaseMs"/ });
  t.throws(createWorker('a/b', {}), { message: /slash/ });
  t.throws(createWorker([], {}), { message: /name of a queue/ });
  t.throws(() => connect('http://127.0.0.1:1' as never), {
    message: /expected \{ config: FILE \}/,
  });
});
