import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Worker as Thread } from 'node:worker_threads';
import test, { type ExecutionContext } from 'ava';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { readLogs } from '../../../src/orchestrator/proxy/log-client.ts';
import { ClusterError, connect, type Handler, Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { withMockGateway } from './mock-gateway.ts';

const { getCluster, request } = sharedCluster(test);
const { start, run } = createCliRunner(getCluster);
const atMostOnce = { maxAttempts: 1 };
const hang = (): Promise<never> => new Promise(() => undefined);
const raise = (value?: unknown): never => {
  throw value;
};
let queueCount = 0;

/** Creates one new queue that uses gRPC and one that uses HTTP. */
function openBackends(t: ExecutionContext) {
  const client = connect({ config: join(getCluster().folder, 'client.json') });
  t.teardown(() => client.close());
  return [client, new URL(getCluster().url).host].map(cluster => {
    queueCount += 1;
    const queue = new Queue(cluster, `faults-${queueCount}`);
    const work = (handler: Handler<unknown, unknown>): Worker => {
      const worker = new Worker(cluster, queue.name, handler, { abortGraceMs: 50 });
      t.teardown(() => worker.close({ graceMs: 0 }));
      return worker;
    };
    return { cluster, queue, work };
  });
}
type Backend = ReturnType<typeof openBackends>[number];

function testBackends(
  title: string,
  check: (t: ExecutionContext, backend: Backend) => Promise<void>,
): void {
  test.serial(title, async t => {
    await Promise.all(openBackends(t).map(backend => check(t, backend)));
  });
}

testBackends(
  'a job with maxAttempts 1 fails permanently and is not run by another worker when Worker.close() interrupts its handler',
  async (t, { queue, work }) => {
    let runs = 0;
    const handler = () => (++runs === 1 ? hang() : 'again');
    const first = work(handler);
    const stuck = once(first, 'stuck');
    const { id } = await queue.add('charge', 1, atMostOnce);
    await until('the handler', () => runs === 1);
    work(handler);
    await t.throwsAsync(first.close(5 as never), { code: 'invalidArgument' });
    await first.close({ graceMs: 0 });
    t.like(await queue.finished(id), { state: 'dead', attempts: [{ end: 'failed' }] });
    t.like(await stuck, [{ id }, { reason: 'closed' }]);
    t.is(runs, 1);
  },
);

testBackends(
  'a worker records a job as completed or failed even when the handler returns or throws an odd value, such as a circular object',
  async (t, { queue, work }) => {
    const circular: { self?: unknown } = {};
    circular.self = circular;
    const revoked = Proxy.revocable({}, {});
    revoked.revoke();
    const failures: readonly (readonly [() => unknown, RegExp])[] = [
      [() => raise(Object.assign(new Error('x'), { message: { field: 'email' } })), /email/],
      [
        () => raise(Object.defineProperty(new Error('x'), 'message', { get: raise })),
        /cannot be read/,
      ],
      [() => raise(Object.create(null)), /null prototype/],
      [() => raise(revoked.proxy), /cannot be read/],
      [() => raise(undefined), /undefined/],
      [() => raise(Symbol('odd')), /odd/],
      [() => raise(circular), /Circular/],
      [() => raise({ message: 'refused', token: 'secret' }), /^refused$/],
      [() => raise(`\ud800${'€'.repeat(5000)}`), /^\ufffd€+$/],
      [() => 1n, /BigInt/],
      [() => circular, /circular/],
      [() => ({ toJSON: () => raise(null) }), /cannot be stored: null/],
      [
        () => ({ toJSON: () => raise(new ClusterError('noLeader', 'mine')) }),
        /cannot be stored: mine/,
      ],
      [() => Number.NaN, /cannot be stored: result is NaN/],
      [() => hang, /cannot be stored: result is a function/],
      [() => Symbol('odd'), /cannot be stored: result is Symbol/],
    ];
    const results = [undefined, null, '\ud800'];
    work(({ type, data }) =>
      type === 'bad' ? failures[Number(data)]?.[0]() : results[Number(data)],
    );
    for (const [index, [, message]] of failures.entries()) {
      const job = await queue.finished((await queue.add('bad', index, atMostOnce)).id);
      t.is(job.state, 'dead');
      t.regex(job.attempts[0]?.error ?? '', message);
    }
    for (const index of results.keys()) {
      t.like(await queue.finished((await queue.add('good', index)).id), { state: 'done' });
    }
  },
);

testBackends(
  'a worker emits "stuck" and moves on to the next job when a handler keeps running after its job timed out or was cancelled',
  async (t, { queue, work }) => {
    const worker = work(async ({ id, type }) => {
      if (type === 'cancelled') await queue.cancel(id);
      return type === 'quick' ? 1 : hang();
    });
    const events: string[] = [];
    worker.on('stuck', ({ type }) => events.push(`stuck ${type}`));
    worker.on('ended', ({ type }) => events.push(`ended ${type}`));
    await queue.add('late', 1, { timeoutMs: 200, ...atMostOnce });
    await queue.add('cancelled', 1);
    t.like(await queue.finished((await queue.add('quick', 1)).id), { state: 'done' });
    t.deepEqual(events, ['stuck late', 'ended late', 'stuck cancelled', 'ended cancelled']);
  },
);

test.serial(
  'when the thread that renews job leases dies, the worker starts a new one and the running job still completes',
  async t => {
    const threads: Thread[] = [];
    const record = (thread: Thread): number => threads.push(thread);
    process.on('worker', record);
    t.teardown(() => process.off('worker', record));
    let runningCount = 0;
    const checks = openBackends(t).map(async ({ queue, work }) => {
      const worker = work(() => {
        runningCount += 1;
        return wait(9000);
      });
      const errorEvent = once(worker, 'error');
      const { id } = await queue.add('long', 1, { leaseMs: 6000, ...atMostOnce });
      t.regex(String(await errorEvent), /lease renewal thread failed/);
      t.like(await queue.finished(id), { state: 'done' });
    });
    await until('both handlers', () => runningCount === 2);
    await Promise.all(threads.map(thread => thread.terminate()));
    await Promise.all(checks);
    t.is(threads.length, 2, 'both workers share the first thread and its replacement');
  },
);

test.serial(
  'Queue.finished(), Queue.get() and Worker.close() time out instead of hanging while the server process is paused with SIGSTOP',
  async t => {
    let runningCount = 0;
    const backends = await Promise.all(
      openBackends(t).map(async ({ cluster, queue, work }) => {
        const worker = work((_, { signal }) => {
          runningCount += 1;
          return once(signal, 'abort');
        }).on('error', () => undefined);
        return { cluster, worker, id: (await queue.add('long', 1)).id };
      }),
    );
    await until('both handlers', () => runningCount === 2);
    const [server = ''] = getCluster().ids;
    getCluster().signal(server, 'SIGSTOP');
    t.teardown(() => getCluster().signal(server, 'SIGCONT'));
    const failure = { instanceOf: ClusterError };
    const calls = backends.flatMap(({ cluster, worker, id }) => [
      t.throwsAsync(
        new Queue(cluster, 'q', { requestTimeoutMs: 1e9 }).finished(id, { waitMs: 1500 }),
        failure,
      ),
      t.throwsAsync(new Queue(cluster, 'q', { requestTimeoutMs: 200 }).get(id), failure),
      worker.close({ graceMs: 0 }),
    ]);
    // Without their own timeouts, these calls would wait for the default request timeout of 30 s.
    t.not(
      await Promise.race([Promise.all(calls), wait(25_000, 'pending', { ref: false })]),
      'pending',
    );
  },
);

test('the worker --exec command fails a job without rerunning it when its script prints too much, hangs or is interrupted by shutdown', async t => {
  const marker = join(getCluster().folder, 'charged');
  const script = `case $JOB_TYPE in
    huge) head -c 5000000 /dev/zero;;
    hung) trap '' TERM; sleep 100;;
    charge) touch '${marker}'; sleep 100;;
  esac`;
  const queue = new Queue(getCluster().url, 'exec');
  const hugeOutputJob = await queue.add('huge', 1);
  const hungJob = await queue.add('hung', 1, { timeoutMs: 300, ...atMostOnce });
  const chargeJob = await queue.add('charge', 1, atMostOnce);
  const worker = start('worker', '--queue', 'exec', '--exec', script, '--grace', '0');
  t.teardown(() => worker.child.kill());
  await until('the last command', () => existsSync(marker), 60_000);
  worker.child.kill();
  const { code, text } = await worker.ended();
  t.is(code, 0);
  t.regex(text, /stdout exceeds/);
  t.true(text.includes(`${hungJob.id}: `), text);
  for (const { id } of [hugeOutputJob, hungJob, chargeJob])
    t.like(await queue.get(id), { state: 'dead', attempt: 1 });
});

test('job routes and CLI commands reject a missing, empty or misspelled queue filter or job ID instead of acting on all jobs', async t => {
  const queue = new Queue(getCluster().url, 'kept');
  const { id } = await queue.add('a', 1);
  for (const selector of [{}, { queue: '' }, { queue: null }, { queue: 'kept', typ: 'b' }]) {
    const body = { action: 'cancel', state: 'ready', ...selector };
    t.is((await request('POST', '/v1/jobs/bulk', body)).status, 422);
  }
  for (const path of ['?queue=', '?queu=a', '/events?queue=', '/events?queu=a']) {
    t.is((await request('GET', `/v1/jobs${path}`)).status, 400, path);
  }
  t.true([404, 405].includes((await request('DELETE', '/v1/jobs/')).status));
  for (const [command = '', ...rest] of [
    ['job', 'cancel'],
    ['job', 'cancel', ''],
    ['job', 'list', 'other'],
    ['job', 'list', '--queue', ''],
    ['queue', 'pause', ''],
    ['worker', '--queue', 'kept', '--exec', ' '],
  ]) {
    const { code, text } = await run(command, ...rest);
    t.is(code, 1, text);
    t.notRegex(text, /\n\s+at /);
  }
  t.like(await queue.get(id), { state: 'ready', attempt: 0 });
});

test('the bench command exits with code 1 and reports "no response" when the gateway never responds', t =>
  withMockGateway(hang, async url => {
    const { code, text } = await run('bench', '--url', url);
    t.is(code, 1);
    t.regex(text, /no response/);
  }));

test('readLogs ends a service\'s log output with an "incomplete" notice when the node sending the logs stops responding', t =>
  withMockGateway(
    (_, response) => response.write('{"instance":"a","line":"first"}\n'),
    async url => {
      const nodes = [{ name: 'n', standing: { door: { address: new URL(url).host, token: 't' } } }];
      const client = { query: async () => ({ answer: { nodes } }) } as unknown as ClusterClient;
      const { text } = await readLogs(client, { deployment: 'd', tail: 1, follows: false });
      t.regex((await text.toArray()).join(''), /^first\n.*incomplete/);
    },
  ));
