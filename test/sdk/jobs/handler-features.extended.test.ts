import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { type Client, createClient } from '../../../src/sdk/client.ts';
import { PostponeError, type Processor, type Worker } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { createGate, type QueueFixture, testBothBackends } from './queue-fixture.ts';

const testBackends = testBothBackends(test);

const getClient = ({ cluster }: QueueFixture): Client =>
  typeof cluster === 'string' ? createClient({ endpoints: [cluster] }) : (cluster as Client);

/** Records how the worker's attempts end, and its errors. */
function recordEvents(worker: Worker): string[] {
  const events: string[] = [];
  worker.on('completed', (_, result) => events.push(`completed ${result}`));
  worker.on('failed', (_, { message }) => events.push(`failed ${message}`));
  worker.on('postponed', (_, delayMs) => events.push(`postponed ${delayMs}`));
  worker.on('ended', (_, { reason }) => events.push(`ended ${reason}`));
  worker.on('error', ({ message }) => events.push(`error ${message}`));
  return events;
}

testBackends('a failed attempt keeps its stack and causes', async (t, fixture) => {
  const { queue } = fixture;
  fixture.work(function chargeCard() {
    const cause = new AggregateError([new Error('connect ECONNREFUSED')], 'no address');
    throw new TypeError(`fetch failed ${'é'.repeat(20_000)}`, { cause });
  });
  const { attempts } = await queue.finished((await queue.add('a', 1, { maxAttempts: 1 })).id);
  const { stack = '', causes = [] } = attempts[0] ?? {};
  t.regex(stack, /^TypeError: fetch failed.*….*chargeCard/s);
  t.regex(causes.join(), /^AggregateError: no address.*,Error: connect ECONNREFUSED/s);
  const [dead] = (await queue.list({ state: 'dead' })).jobs;
  t.deepEqual(dead?.last_failure, { end: 'failed', error: `fetch failed ${'é'.repeat(121)}…` });
});

testBackends('complete commits the result with keys and next jobs', async (t, fixture) => {
  const { queue } = fixture;
  const [key, next] = [queue.name, fixture.createQueue()];
  const worker = fixture.work(async (_, { complete }) => {
    const success = [
      { op: 'increment', key },
      { op: 'addJobs', jobs: [{ queue: next.name, payload: 2 }] },
    ] as const;
    await t.throwsAsync(complete({ success }), { message: /looks like a transaction/ });
    t.false((await complete('early', { compare: [{ key, exists: true }], success })).succeeded);
    t.like(await complete('shipped', { success }), { results: [1, [{ state: 'ready' }]] });
    await complete('again', { success });
  });
  const events = recordEvents(worker);
  const { id } = await queue.add('a', 1);
  await until('the event', () => events.includes('completed shipped'));
  t.regex(events.join('\n'), /^error .*\nerror .*\ncompleted shipped$/);
  t.like(await queue.get(id), { state: 'done', result: 'shipped' });
  t.is((await getClient(fixture).kv.get(key))?.value, '1');
  t.like(await next.counts(), { ready: 1 });
});

testBackends(
  "the handler's fence stops its writes once the job is cancelled",
  async (t, fixture) => {
    const { queue } = fixture;
    const [client, key] = [getClient(fixture), queue.name];
    const started = Promise.withResolvers<Parameters<Processor<unknown, unknown>>>();
    const finished = createGate();
    t.teardown(finished.open);
    fixture.work((...args) => {
      started.resolve(args);
      return finished.opened;
    });
    await queue.add('a', 1);
    const [job, { fence }] = await started.promise;
    const success = [{ op: 'append', stream: key, entries: [{}] }] as const;
    const writes = [
      () => client.log.append([{}], { stream: key, fence }),
      () => client.kv.increment(key, 1, { fence }),
      () => client.transaction({ success }, { fence }),
      () => client.transaction({ compare: [{ key, exists: false }], failure: success }, { fence }),
    ];
    const compare = async () => (await client.transaction({ compare: [fence], success })).succeeded;
    for (const write of writes) await write();
    t.true(await compare());
    await t.throwsAsync(client.log.append([{}], { fence: job as never }), { message: /is a job/ });
    await queue.cancel(job.id);
    for (const write of writes) await t.throwsAsync(write(), { code: 'staleToken' });
    t.false(await compare());
    t.is((await client.log.read({ stream: key })).entries.length, 4);
    t.is((await client.kv.get(key))?.value, '1');
  },
);

testBackends('a transaction that ends a job can have its fence', async (t, fixture) => {
  const { queue } = fixture;
  const increment = { op: 'increment', key: queue.name } as const;
  const results: unknown[] = [];
  fixture.work(async ({ id, type }, { fence, complete }) => {
    const response = await (type === 'complete'
      ? complete('own', { success: [increment] }, { fence })
      : getClient(fixture).transaction(
          { success: [{ op: 'cancelJob', id }, increment] },
          { fence },
        ));
    results.push(response.results.at(-1));
  });
  const run = async (type: string) => queue.finished((await queue.add(type, 1)).id);
  t.like(await run('complete'), { state: 'done', result: 'own' });
  t.like(await run('cancel'), { state: 'cancelled' });
  await until('both responses', () => results.length === 2);
  t.deepEqual(results, [1, 2]);
});

testBackends('the worker waits for an unawaited complete, which decides', async (t, fixture) => {
  const { queue } = fixture;
  await getClient(fixture).kv.put(queue.name, 'not a number');
  const worker = fixture.work(({ data }, { complete }) => {
    complete('stored', { success: [{ op: 'increment', key: `${queue.name}${data}` }] }).catch(
      () => undefined,
    );
    return 'returned';
  });
  worker.on('error', () => undefined);
  const run = async (data: string) =>
    queue.finished((await queue.add('a', data, { maxAttempts: 1 })).id);
  t.like(await run('/counter'), { state: 'done', result: 'stored' });
  t.like(await run(''), { state: 'dead' });
});

testBackends(
  'a job that its handler completes through a client is not lost',
  async (t, fixture) => {
    const client = getClient(fixture);
    const worker = fixture.work(async ({ id, token, data }, { signal }) => {
      await client.transaction({ success: [{ op: 'completeJob', id, token, result: data }] });
      // Long enough for the worker to check its claim.
      await wait(Number(data));
      t.false(signal.aborted);
    });
    const events = recordEvents(worker);
    await fixture.queue.addBulk([0, 1500].map(data => ({ type: 'a', data })));
    await until('both events', () => events.length === 2);
    t.deepEqual(events, ['completed 0', 'completed 1500']);
  },
);

testBackends('an unawaited progress that fails is an error event', async (t, fixture) => {
  const worker = fixture.work(({ data }, { progress }) => {
    void progress(data === 'large' ? 'x'.repeat(1_100_000) : new Set());
  });
  for (const [data, message] of [
    ['large', /limit is 1048576/],
    ['set', /Set/],
  ] as const) {
    const failure = new Promise<Error>(resolve => worker.once('error', resolve));
    t.like(await fixture.queue.finished((await fixture.queue.add('a', data)).id), {
      state: 'done',
    });
    t.regex((await failure).message, message);
  }
});

testBackends('values that JSON would lose are refused', async (t, fixture) => {
  const { queue } = fixture;
  for (const lost of [new Set([1]), new Map(), Number.NaN, () => 1, [undefined], new Date('')]) {
    const job = { type: 'a', data: { to: lost } };
    const expected = { code: 'wrongShape', message: /value\.to/ };
    await t.throwsAsync(queue.add('a', job.data), expected);
    await t.throwsAsync(queue.addBulk([job]), expected);
    await t.throwsAsync(queue.schedule('s', { ...job, everyMs: 1000 }), expected);
    await t.throwsAsync(fixture.createFlows().add({ ...job, queue: queue.name }), expected);
  }
  fixture.work(() => ({ to: new Set() }));
  const { id } = await queue.add('a', {
    url: new URL('http://a/'),
    at: new Date(0),
    no: undefined,
  });
  const { state, payload, attempts } = await queue.finished(id);
  t.deepEqual([state, payload], ['dead', { url: 'http://a/', at: '1970-01-01T00:00:00.000Z' }]);
  t.regex(attempts[0]?.error ?? '', /result\.to has the type Set/);
});

testBackends('a queue cannot cancel, retry or promote the job of another', async (t, fixture) => {
  const { queue } = fixture;
  const other = fixture.createQueue();
  const { id } = await queue.add('a', 1, { delayMs: 3_600_000 });
  const expected = {
    code: 'jobNotFound',
    message: new RegExp(`belongs to the queue "${queue.name}"`),
  };
  await t.throwsAsync(other.cancel(id), expected);
  await t.throwsAsync(other.promote(id), expected);
  t.like(await queue.get(id), { state: 'scheduled' });
  await queue.cancel(id);
  await t.throwsAsync(other.retry(id), expected);
  t.like(await queue.get(id), { state: 'cancelled' });
});

testBackends('a postponed job uses no attempt', async (t, fixture) => {
  let refusals = 3;
  const worker = fixture.work(({ attempt }) => {
    refusals -= 1;
    if (refusals >= 0) throw new PostponeError({ delayMs: 9.6 });
    return attempt;
  });
  const events = recordEvents(worker);
  await fixture.queue.add('a', 1, { maxAttempts: 1 });
  await until('the result', () => events.length === 4);
  t.deepEqual(events, ['postponed 10', 'postponed 10', 'postponed 10', 'completed 1']);
  t.throws(() => new PostponeError({ delayMs: Number.NaN }), { message: /finite number/ });
});

testBackends('an ordered group waits for a retry, and other groups do not', async (t, fixture) => {
  const { queue } = fixture;
  await queue.configure({ groupOrdered: true });
  const jobs = ['open', 'close'].map(type => ({ type, data: null, group: 'first' }));
  const backoff = { kind: 'fixed', ms: 3_600_000 } as const;
  const [opening] = await queue.addBulk(jobs.map(job => ({ ...job, backoff })));
  const order: string[] = [];
  const worker = fixture.work(
    ({ type, attempt }) => {
      if (type === 'open' && attempt === 1) throw new Error('timeout');
      order.push(type);
    },
    { concurrency: 3 },
  );
  await once(worker, 'failed');
  await queue.finished((await queue.add('other', null, { group: 'second' })).id);
  await queue.promote(opening?.id ?? '');
  await until('all jobs', () => order.length === 3);
  t.deepEqual(order, ['other', 'open', 'close']);
});

testBackends('groupRate limits each group, and null removes it', async (t, fixture) => {
  const { queue } = fixture;
  await queue.configure({ groupRate: { count: 1, perMs: 3_600_000 }, concurrency: 5 });
  const rules = { group_ordered: false, group_rate: { count: 1, per_ms: 3_600_000 } };
  t.like(await queue.describe(), { ...rules, concurrency: 5 });
  const added = await queue.addBulk(['a', 'a', 'b'].map(group => ({ type: 'a', data: 1, group })));
  fixture.work(() => undefined);
  const [first = '', second = '', third = ''] = added.map(({ id }) => id);
  await Promise.all([queue.finished(first), queue.finished(third)]);
  t.like(await queue.get(second), { state: 'ready' });
  await queue.configure({ groupRate: null });
  t.like(await queue.finished(second), { state: 'done' });
  t.like(await queue.describe(), { group_rate: null, concurrency: 5 });
});
