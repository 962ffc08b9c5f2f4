import { once } from 'node:events';
import { setImmediate as nextIteration } from 'node:timers/promises';
import test from 'ava';
import type { Queue } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { createGate, type QueueFixture, testBothBackends } from './queue-fixture.ts';

const testBackends = testBothBackends(test);
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const addJobs = (queue: Queue, count: number) =>
  queue.addBulk(range(count).map(data => ({ type: 'work', data })));

/** Starts a worker whose only slot is busy until `open`, and waits until it has prefetched. */
async function startBusyWorker(fixture: QueueFixture) {
  const events = await fixture.listen();
  const claimed = new Set<string>();
  events.on('claimed', ({ id }) => claimed.add(id));
  await addJobs(fixture.queue, 6);
  const { opened, open } = createGate();
  const started: unknown[] = [];
  const worker = fixture.work(({ data }) => started.push(data) && opened, { prefetch: 3 });
  await until('the prefetch', () => claimed.size >= 4);
  return { worker, started, open };
}

testBackends(
  'the leader appends a claim after the results that it announces',
  async (t, fixture) => {
    const events = await fixture.listen();
    const states: string[] = [];
    for (const state of ['claimed', 'done'] as const) events.on(state, () => states.push(state));
    await addJobs(fixture.queue, 30);
    fixture.work(() => undefined);
    await until('all events', () => states.length === 60);
    let heldCount = 0;
    const heldCounts = states.map(state => {
      heldCount += state === 'claimed' ? 1 : -1;
      return heldCount;
    });
    // The worker sends each claim first. In that order, it would hold a job until the very end.
    t.true(heldCounts.slice(0, -1).includes(0), states.join());
  },
);

testBackends(
  'a prefetching worker runs each job once, within its concurrency, and then emits drained',
  async (t, fixture) => {
    await addJobs(fixture.queue, 600);
    const started: number[] = [];
    const running = { now: 0, max: 0 };
    const handler = async ({ data }: { data: unknown }) => {
      started.push(data as number);
      running.now += 1;
      running.max = Math.max(running.max, running.now);
      await nextIteration();
      running.now -= 1;
    };
    const worker = fixture.work(handler, { concurrency: 4, prefetch: 100 });
    await once(worker, 'drained');
    await until('all results', async () => (await fixture.queue.counts()).done === 600);
    t.deepEqual(
      started.toSorted((a, b) => a - b),
      range(600),
    );
    t.is(running.max, 4);
  },
);

testBackends(
  'a worker with one slot and prefetch claims and completes many jobs per entry',
  async (t, fixture) => {
    const events = await fixture.listen();
    const states: string[] = [];
    for (const state of ['claimed', 'done'] as const) events.on(state, () => states.push(state));
    await addJobs(fixture.queue, 500);
    fixture.work(() => undefined, { prefetch: 99 });
    await until('all results', async () => (await fixture.queue.counts()).done === 500);
    await until('all events', () => states.filter(state => state === 'done').length === 500);
    // The events of one entry are adjacent. Without prefetch, no run is longer than two.
    t.regex(states.join(), /(claimed,){50}.*(done,){50}/);
  },
);

for (const method of ['pause', 'close'] as const) {
  testBackends(`${method} returns prefetched jobs with all their attempts`, async (t, fixture) => {
    const { worker, started, open } = await startBusyWorker(fixture);
    const stopped = worker[method]();
    open();
    await stopped;
    const { jobs } = await fixture.queue.list({ state: 'ready' });
    t.deepEqual(
      jobs.map(({ attempt }) => attempt),
      [0, 0, 0, 0, 0],
    );
    t.deepEqual(started, [0]);
  });
}

testBackends('jobs that a busy worker has prefetched go to another worker', async (t, fixture) => {
  const { started, open } = await startBusyWorker(fixture);
  const attempts: number[] = [];
  fixture.work(({ attempt }) => attempts.push(attempt));
  await until('the other jobs', () => attempts.length === 5);
  t.deepEqual({ started, attempts }, { started: [0], attempts: [1, 1, 1, 1, 1] });
  open();
});

testBackends(
  'a prefetching worker does not hold back the capacity of a limited queue',
  async (t, fixture) => {
    const { queue } = fixture;
    await queue.configure({ rate: { count: 3, perMs: 3_600_000 } });
    await addJobs(queue, 6);
    const { opened, open } = createGate();
    const started: string[] = [];
    for (const name of ['a', 'b', 'c']) {
      const worker = fixture.work(() => started.push(name) && opened, { prefetch: 10 });
      await once(worker, 'active');
      await worker.waitUntilReady();
    }
    t.deepEqual(started, ['a', 'b', 'c']);
    open();
  },
);
