import { EventEmitter, once } from 'node:events';
import test, { type ExecutionContext } from 'ava';
import { createClient } from '../../src/sdk/client.ts';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { sharedCluster } from '../fixtures/shared-cluster.ts';

/* Programs written for a release, which differ from today's only in ways that types do not show. */

const { getCluster } = sharedCluster(test);
let queueCount = 0;

/** A handler as JavaScript allows it, with any parameters. */
type AnyHandler = (...args: never[]) => unknown;
type Fields = Record<string, unknown>;

function startWorker(t: ExecutionContext, handler: AnyHandler) {
  queueCount += 1;
  const queue = new Queue(getCluster().url, `released-${queueCount}`);
  const worker = new Worker(getCluster().url, queue.name, handler as () => unknown);
  t.teardown(() => worker.close({ graceMs: 0 }));
  return { queue, worker };
}

async function runJob(t: ExecutionContext, handler: AnyHandler) {
  const { queue } = startWorker(t, handler);
  const { id } = await queue.add('kind', 1, { maxAttempts: 1 });
  const job = await queue.finished(id);
  t.is(job.state, 'done', JSON.stringify(job.attempts));
  return job;
}

const two = 2;
const methods = {
  async scale(_job: unknown, _context: unknown, factor: unknown = 2) {
    return factor;
  },
};

const handlersWithDefault: Readonly<Record<string, AnyHandler>> = {
  'an arrow function': (_job, _context, factor = 2 as never) => factor,
  'a method': methods.scale,
  'a bound method': methods.scale.bind(methods),
  'a handler that destructures': (
    { id: _id, data: _data }: Fields,
    { signal: _signal, label: _label = ',)' }: Fields = {},
    /* not the signal, */ factor: unknown = two,
  ) => factor,
  'a handler with options': (_job, _context, { factor = 0 } = { factor: 2 } as never) => factor,
};
for (const [kind, handler] of Object.entries(handlersWithDefault)) {
  test(`0.3.0: the third parameter of ${kind} keeps its default value`, async t => {
    t.is((await runJob(t, handler)).result, 2);
  });
}

const computedFields = [
  'name',
  'timestamp',
  'queueName',
  'opts',
  'attemptsStarted',
  'attemptsMade',
  'returnvalue',
  'failedReason',
];

test('0.3.0: a handler assigns, spreads and serializes fields of any name', async t => {
  const assigned = Object.fromEntries([...computedFields, 'log', 'retry'].map(key => [key, key]));
  const { result } = await runJob(t, (job: Fields) => {
    for (const [name, value] of Object.entries(assigned)) job[name] = value;
    return { serialized: job, spread: { ...job } };
  });
  t.like(result, { serialized: { ...assigned, type: 'kind' }, spread: assigned });
});

test('0.3.0: a handler that overwrites the ID and token still reports progress', async t => {
  const { result } = await runJob(
    t,
    async (job: Fields, { progress }: { progress: (value: unknown) => Promise<void> }) => {
      Object.assign(job, { id: 7, token: 'secret' });
      await progress(50);
      return 'reported';
    },
  );
  t.is(result, 'reported');
});

test('0.3.0: fields assigned to an added job are serialized', async t => {
  const added = await new Queue(getCluster().url, 'annotated').add('kind', 1);
  const fields = { ...added };
  Object.assign(added, { name: 'mine', data: 2 });
  t.deepEqual(JSON.parse(JSON.stringify(added)), { ...fields, name: 'mine', data: 2 });
});

const listenerArguments: Readonly<Record<string, readonly unknown[]>> = {
  'a signal': ['SIGTERM', 15],
  'a signal from process.emit': ['SIGINT'],
  "a child's exit": [0, null],
  'an abort event': [new Event('abort')],
  'an error': [new Error('failed')],
};
for (const [kind, args] of Object.entries(listenerArguments)) {
  test(`0.3.0: Worker.close as the listener of ${kind} lets the running job finish`, async t => {
    const gate = new EventEmitter();
    const { queue, worker } = startWorker(t, () => once(gate, 'open'));
    const [{ id }] = await Promise.all([queue.add('kind', 1), once(worker, 'active')]);
    const closing = Reflect.apply(worker.close, worker, args);
    gate.emit('open');
    await closing;
    t.is((await queue.get(id))?.state, 'done');
  });

  test(`Worker.pause works as the listener of ${kind}`, async t => {
    const { worker } = startWorker(t, () => undefined);
    await Reflect.apply(worker.pause, worker, args);
    t.true(worker.isPaused());
  });

  test(`release, resign and revoke work as the listeners of ${kind}`, async t => {
    const client = createClient({ endpoints: [getCluster().url] });
    t.teardown(() => client.close());
    const name = kind.replaceAll(/\W/g, '-');
    const lock = await client.locks.acquire(name);
    await Reflect.apply(lock.release, lock, args);
    t.is(await client.locks.get(name), undefined);
    const leadership = await client.election(name).campaign('me');
    await Reflect.apply(leadership.resign, leadership, args);
    t.is(await client.election(name).leader(), undefined);
    const lease = await client.leases.grant({ ttlMs: 60_000 });
    await Reflect.apply(lease.revoke, lease, args);
    t.false(await client.leases.revoke(lease.id));
  });
}

for (const args of [[{ graceMs: 0 }], [{ graceMs: 0 }, 'SIGTERM', 15]]) {
  test(`0.4.0: Worker.close(${JSON.stringify(args)}) aborts the running job`, async t => {
    const { queue, worker } = startWorker(t, (_job, { signal }) => once(signal, 'abort'));
    const [{ id }] = await Promise.all([queue.add('kind', 1), once(worker, 'active')]);
    t.timeout(20_000, 'the default grace period of 30 s must not apply');
    await Reflect.apply(worker.close, worker, args);
    t.is((await queue.get(id))?.state, 'ready');
  });
}

test('0.4.0: Worker.close and pause reject mistaken options', async t => {
  const { worker } = startWorker(t, () => undefined);
  for (const options of [5000, '5s', null, [], { force: true }, { graceMs: -1, wait: 1 }]) {
    await t.throwsAsync(worker.close(options as never), { code: 'invalidArgument' });
    await t.throwsAsync(worker.pause(options as never), { code: 'invalidArgument' });
  }
  t.true(worker.isRunning());
});
