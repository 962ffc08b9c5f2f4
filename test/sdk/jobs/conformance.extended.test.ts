import { once } from 'node:events';
import test from 'ava';
import type { FlowJob, ProcessorContext } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { createGate, testBothBackends } from './queue-fixture.ts';

const testBackends = testBothBackends(test);
const hourMs = 3_600_000;
const getIds = (jobs: readonly { readonly id: string }[]): string[] => jobs.map(({ id }) => id);
const fail = (): never => {
  throw new Error('broken');
};

testBackends('list pages through the jobs that match, and counts agrees', async (t, { queue }) => {
  const added = await queue.addBulk(
    Array.from({ length: 1200 }, (_, data) => ({ type: data % 2 ? 'odd' : 'even', data })),
  );
  await queue.add('odd', 0, { delayMs: hourMs });
  const first = await queue.list({ state: 'ready', type: 'odd', limit: 2 });
  const second = await queue.list({ state: 'ready', type: 'odd', limit: 1, cursor: first.cursor });
  t.deepEqual(
    getIds([...first.jobs, ...second.jobs]),
    [1, 3, 5].map(index => added[index]?.id),
  );
  const all: string[] = [];
  for await (const { id } of queue.jobs({ state: 'ready' })) all.push(id);
  t.deepEqual(all, getIds(added));
  t.like(await queue.counts(), { ready: 1200, scheduled: 1, done: 0 });

  t.deepEqual(await queue.clean({ state: 'ready', olderThanMs: hourMs }), []);
  t.deepEqual(await queue.clean({ state: 'ready', limit: 2 }), all.slice(0, 2));
  t.deepEqual(await queue.clean({ state: 'ready' }), all.slice(2));
  t.like(await queue.counts(), { ready: 0, scheduled: 1 });
});

testBackends('remove spares running jobs, dependencies and other queues', async (t, fixture) => {
  const { queue } = fixture;
  const first = await queue.add('first', 1, { delayMs: hourMs });
  const second = await queue.add('second', 1, { after: [first.id] });
  await t.throwsAsync(queue.remove(first.id), { code: 'wrongState', message: /depend on it/ });
  t.deepEqual(await queue.clean({ state: 'scheduled' }), []);
  t.false(await fixture.createQueue().remove(second.id));
  t.true(await queue.remove(second.id));
  t.false(await queue.remove(second.id));

  const worker = fixture.work((_, { signal }) => once(signal, 'abort'));
  await Promise.all([once(worker, 'active'), queue.promote(first.id)]);
  await t.throwsAsync(queue.remove(first.id), { code: 'wrongState', message: /worker holds it/ });
  await queue.cancel(first.id);
  t.true(await queue.remove(first.id));
});

testBackends('retryAll and promoteAll change only the selected state', async (t, { queue }) => {
  const job = { type: 'a', data: 1, delayMs: hourMs };
  const [cancelled] = await queue.addBulk([job, job, job]);
  await queue.cancel(cancelled?.id ?? '');
  t.is(await queue.retryAll({ state: 'dead' }), 0);
  t.is(await queue.promoteAll({ state: 'scheduled' }), 2);
  t.is(await queue.retryAll({ state: 'cancelled' }), 1);
  t.like(await queue.counts(), { ready: 3 });
});

testBackends('a schedule adds jobs, and belongs to one queue', async (t, fixture) => {
  const queue = fixture.createQueue({ defaultJobOptions: { maxAttempts: 7 } });
  const id = `${queue.name}-tick`;
  await queue.schedule(id, { everyMs: 1000, type: 'tick', data: { n: 1 } });
  const [job] = await once(
    fixture.work(() => 1, {}, queue),
    'completed',
  );
  t.like(job, { type: 'tick', data: { n: 1 }, maxAttempts: 7 });

  const yearly = { cron: '0 8 1 1 *', timezone: 'Europe/Rome', type: 'tick', data: 2 };
  await queue.schedule(id, yearly);
  t.like(await queue.getSchedule(id), { cron: yearly.cron, payload: 2 });
  t.deepEqual(getIds(await queue.listSchedules()), [id]);
  await t.throwsAsync(queue.schedule(id, { ...yearly, cron: 'daily' }), { code: 'wrongShape' });

  const other = fixture.queue;
  await t.throwsAsync(other.schedule(id, yearly), { code: 'idConflict' });
  t.deepEqual([await other.listSchedules(), await other.removeSchedule(id)], [[], false]);
  t.deepEqual([await queue.removeSchedule(id), await queue.getSchedule(id)], [true, undefined]);
});

testBackends("a flow's handler gets its dependencies' results in order", async (t, fixture) => {
  const { queue } = fixture;
  const leaves = fixture.createQueue();
  fixture.work(({ data }) => (data === 0 ? fail() : data), { concurrency: 3 }, leaves);
  fixture.work(async (_, { dependencies }) =>
    (await dependencies()).map(({ state, result }) => result ?? state),
  );
  const leaf = (data: number): FlowJob => ({ queue: leaves.name, type: 'a', data, maxAttempts: 1 });
  const sum = { queue: queue.name, type: 'sum' };
  const { job, children = [] } = await fixture.createFlows().add({
    ...sum,
    children: [leaf(1), { ...sum, ifDead: 'run', children: [leaf(0), leaf(2)] }],
  });
  t.deepEqual((await queue.finished(job.id)).result, [1, ['dead', 2]]);
  t.deepEqual(
    getIds(await queue.dependencies(job.id)),
    children.map(child => child.job.id),
  );
});

testBackends('an invalid or circular flow adds no job', async (t, fixture) => {
  const flows = fixture.createFlows();
  const node = { queue: fixture.queue.name, type: 'a' };
  await t.throwsAsync(flows.add({ ...node, children: [node, { ...node, priority: -1 }] }), {
    code: 'wrongShape',
  });
  await t.throwsAsync(flows.add({ ...node, children: [{ type: 'a' } as FlowJob] }), {
    message: /flow\.children\.0\.queue/,
  });
  const children: FlowJob[] = [];
  children.push({ ...node, children });
  await t.throwsAsync(flows.addBulk(children), { message: /100 levels/ });
  t.deepEqual((await fixture.queue.list()).jobs, []);
});

testBackends('a deduplication ID is held until its job ends, per queue', async (t, fixture) => {
  const { queue } = fixture;
  const options = { deduplication: { id: 'x' } };
  const added = await Promise.all([1, 2, 3].map(() => queue.add('a', 1, options)));
  const { id = '' } = added[0] ?? {};
  t.deepEqual(getIds(added), [id, id, id]);
  t.is(added.filter(({ duplicate }) => duplicate).length, 2);
  t.deepEqual(await queue.add('b', 2, options), { id, state: 'ready', duplicate: true });
  t.not((await fixture.createQueue().add('a', 1, options)).id, id);
  await queue.cancel(id);
  t.not((await queue.add('a', 1, options)).id, id);
  await t.throwsAsync(queue.add('a', 1, { ...options, id: 'a' }), { code: 'wrongShape' });
});

testBackends('a throttle window outlives its job and then ends', async (t, { queue }) => {
  const options = { deduplication: { id: 'x', throttleMs: hourMs } };
  const { id } = await queue.add('a', 1, options);
  await queue.remove(id);
  t.deepEqual(await queue.add('a', 2, options), { id, state: 'removed', duplicate: true });
  t.true(await queue.removeDeduplicationKey('x'));
  t.false(await queue.removeDeduplicationKey('x'));
  const brief = { deduplication: { id: 'x', throttleMs: 50 } };
  t.falsy((await queue.add('a', 3, brief)).duplicate);
  await until('the window to end', async () => !(await queue.add('a', 4, brief)).duplicate);
});

testBackends('a debounced job runs once, with the last data and delay', async (t, fixture) => {
  const { queue } = fixture;
  const add = (data: number, debounceMs: number) =>
    queue.add('a', data, { deduplication: { id: 'x', debounceMs } });
  fixture.work(({ data }) => data);
  const { id } = await add(1, hourMs);
  t.like(await add(2, hourMs), { id, state: 'scheduled', duplicate: true });
  await add(3, 1);
  t.like(await queue.finished(id), { result: 3, attempt: 1 });
  t.not((await add(4, hourMs)).id, id);
});

testBackends('default job options apply unless the job sets its own', async (t, fixture) => {
  const defaultJobOptions = { maxAttempts: 9, priority: 7, delayMs: hourMs };
  const queue = fixture.createQueue({ defaultJobOptions });
  const { id } = await queue.add('a', 1, { priority: 8, maxAttempts: undefined });
  t.like(await queue.get(id), { max_attempts: 9, priority: 8, state: 'scheduled' });
  const [next] = await queue.addBulk([{ type: 'a', data: 1, after: [id] }]);
  t.like(await queue.get(next?.id ?? ''), { priority: 7, state: 'blocked' });
});

testBackends('a log is ordered, bounded and complete when its job ends', async (t, fixture) => {
  const { queue } = fixture;
  fixture.work(({ type, attempt }, { log }) => {
    const lines =
      type === 'many' ? Array.from({ length: 1005 }, (_, index) => `${index}`) : ['é'.repeat(3000)];
    for (const line of lines) log(line).catch(t.fail);
    if (type === 'long' && attempt === 1) fail();
  });
  const many = await queue.add('many', 1);
  const long = await queue.add('long', 1, { backoff: { ms: 0 } });
  await Promise.all([queue.finished(many.id), queue.finished(long.id)]);
  const { lines = [], dropped } = (await queue.logs(many.id)) ?? {};
  t.is(dropped, 5);
  t.deepEqual(
    lines.map(({ text }) => Number(text)),
    Array.from({ length: 1000 }, (_, index) => index + 5),
  );
  const text = `${'é'.repeat(2046)}…`;
  t.like(await queue.logs(long.id), {
    lines: [
      { attempt: 1, text },
      { attempt: 2, text },
    ],
  });
  await queue.remove(long.id);
  t.is(await queue.logs(long.id), undefined);
});

testBackends('an earlier attempt cannot write to the log', async (t, fixture) => {
  const attempts: ProcessorContext[] = [];
  const worker = fixture.work((_, context) => attempts.push(context) === 1 && fail());
  const { id } = await fixture.queue.add('a', 1, { backoff: { ms: 0 } });
  await fixture.queue.finished(id);
  const reported = once(worker, 'error');
  await t.throwsAsync(async () => await attempts[0]?.log('late'), { code: 'staleToken' });
  t.like(await reported, [{ code: 'staleToken' }]);
  t.is(await attempts[1]?.log('after the end'), 1);
});

testBackends('a paused worker finishes its job and starts no other', async (t, fixture) => {
  const { queue } = fixture;
  const gate = createGate();
  const worker = fixture.work(() => gate.opened, { concurrency: 2 });
  await Promise.all([once(worker, 'active'), queue.add('running', 1)]);
  const paused = worker.pause();
  // The worker's second slot is still waiting for a job, and may have to give this one back.
  const { id } = await queue.add('later', 1, { maxAttempts: 1 });
  gate.open();
  await paused;
  await until('the job to be ready', async () => (await queue.get(id))?.state === 'ready');
  t.like(await queue.counts(), { done: 1, ready: 1 });
  worker.resume();
  t.like(await queue.finished(id), { state: 'done', attempt: 1 });
});

testBackends('a new concurrency applies to a running worker', async (t, fixture) => {
  const { queue } = fixture;
  let gate = createGate();
  let [running, peak] = [0, 0];
  const worker = fixture.work(async () => {
    running += 1;
    peak = Math.max(peak, running);
    await gate.opened;
    running -= 1;
  });
  const addFour = () => queue.addBulk([1, 2, 3, 4].map(data => ({ type: 'a', data })));
  const finish = async (added: readonly { readonly id: string }[]): Promise<void> => {
    gate.open();
    await Promise.all(added.map(({ id }) => queue.finished(id)));
  };
  const first = await addFour();
  await until('one handler', () => running === 1);
  worker.concurrency = 3;
  await until('three handlers', () => running === 3);
  await finish(first);
  t.is(peak, 3);

  // A claim for three jobs is already waiting.
  [gate, peak] = [createGate(), 0];
  worker.concurrency = 1;
  const second = await addFour();
  await until('one claim', async () => running > 0 && (await queue.counts()).claimed === 1);
  await finish(second);
  t.is(peak, 1);
  t.throws(() => Object.assign(worker, { concurrency: 0 }), { message: /concurrency/ });
});

testBackends('events carry progress, errors and results, in order', async (t, fixture) => {
  const events = await fixture.listen();
  const seen: unknown[] = [];
  events.on('progress', ({ progress }) => seen.push(progress));
  events.on('failed', ({ error, end }) => seen.push([end, error]));
  events.on('done', ({ result }) => seen.push(result));
  events.on('dead', ({ end, failedReason }) => seen.push([end, failedReason]));
  fixture.work(async ({ type, attempt }, { progress, signal }) => {
    if (type === 'slow') return await once(signal, 'abort');
    await Promise.all([progress(attempt), progress({ step: 'é' })]);
    return attempt === 1 ? fail() : { ok: true };
  });
  await Promise.all([once(events, 'done'), fixture.queue.add('a', 1, { backoff: { ms: 1 } })]);
  await Promise.all([
    once(events, 'dead'),
    fixture.queue.add('slow', 1, { timeoutMs: 50, maxAttempts: 1 }),
  ]);
  const step = { step: 'é' };
  t.deepEqual(seen, [
    1,
    step,
    ['failed', 'broken'],
    2,
    step,
    { ok: true },
    ['timedOut', 'the attempt timed out'],
  ]);
});
