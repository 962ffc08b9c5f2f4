import { connect, createServer, type Socket } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { type Client, createClient } from '../../../src/sdk/client.ts';
import { Worker } from '../../../src/sdk/jobs/index.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { range } from '../../sdk/client/streams.ts';

const onError = () => undefined;

function open(t: ExecutionContext, endpoints: string[], create = createClient): Client {
  const client = create({ endpoints });
  t.teardown(() => client.close());
  return client;
}

/** Counts the entries of the stream `name` in the key `name`. */
const count = ({ log }: Client, name: string, ttlMs?: number) =>
  void log.consume(
    name,
    ({ length: by }, { commit }) => commit({ success: [{ op: 'increment', key: name, by }] }),
    { stream: name, ttlMs, onError },
  );

async function appendAndAwait({ log, kv }: Client, stream: string, total: number) {
  await log.append([{}], { stream });
  await until(`${total} entries`, async () => Number((await kv.get(stream))?.value) === total);
}

/** A TCP proxy to the gateway that records the paths of requests, and can stop responding. */
async function startProxy(t: ExecutionContext, { gatewayPort }: TestCluster) {
  const proxy = { url: '', paths: [] as string[], isFrozen: false };
  const sockets: Socket[] = [];
  const server = createServer(socket => {
    const gateway = connect(gatewayPort, '127.0.0.1');
    sockets.push(socket.on('error', onError), gateway.on('error', onError));
    socket.on('data', data => proxy.paths.push(...(String(data).match(/\/v1\/[\w/]+/g) ?? [])));
    // A WebSocket would hide the paths of its calls.
    socket.on('data', data => data.includes('POST /v1/calls') && socket.destroy());
    socket.pipe(gateway).on('data', data => proxy.isFrozen || socket.write(data));
    gateway.on('end', () => proxy.isFrozen || socket.end());
  });
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  proxy.url = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
  return proxy;
}

test.serial('idle consumers share their requests, and neither read nor commit', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const { url, paths } = await startProxy(t, cluster);
  const [client, direct] = [open(t, [url]), open(t, [cluster.url])];
  for (const index of range(40)) count(client, `c${index}`);
  await until(
    'a round of 40 consumers with only shared requests',
    async () => {
      await direct.log.append([{}], { stream: 'logs' });
      const recent = paths.slice(-6);
      const countOf = (path: string) => recent.filter(other => other === path).length;
      return countOf('/v1/consumers/wait') === 2 && countOf('/v1/leases/keepalive') === 4;
    },
    60_000,
  );
  t.is((await direct.log.consumers()).filter(({ lag, holder }) => holder && lag === 0).length, 40);
  await appendAndAwait(direct, 'c7', 1);
});

test.serial('a consumer that is behind reads ahead, and still obeys trims and moves', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const { url, paths } = await startProxy(t, cluster);
  const admin = open(t, [cluster.url]);
  const { log } = admin;
  for (const stream of ['a', 'b', 'c', 'd', 'e'])
    await log.append(
      range(1000).map(() => ({})),
      { stream },
    );
  const starts: number[] = [];
  const consumed = open(t, [url]).log.consume(
    'behind',
    async ([first], { commit }) => {
      const seq = first?.seq ?? 0;
      starts.push(seq);
      if (seq === 961) await log.trim({ stream: 'b', before: 1501, force: true });
      if (seq === 2501)
        await admin.transaction({ success: [{ op: 'moveConsumer', name: 'behind', next: 2801 }] });
      await commit();
      if (seq === 2981) await log.trim({ stream: 'd', force: true });
      if (seq === 4501) await log.trim({ before: 4601, force: true });
    },
    { limit: 20, allowTruncated: true, untilCaughtUp: true, onError },
  );
  await consumed;
  const listStarts = (first: number, last: number): number[] =>
    range((last - first) / 20 + 1).map(index => first + 20 * index);
  const expected = [
    [1, 981],
    [1501, 2501],
    [2801, 2981],
    [4001, 4501],
    [4601, 4981],
  ] as const;
  t.deepEqual(
    starts,
    expected.flatMap(([first, last]) => listStarts(first, last)),
  );
  const readCount = paths.filter(path => path === '/v1/entries').length;
  t.true(readCount < starts.length / 2, `${readCount} reads for ${starts.length} batches`);
});

test.serial('an idle consumer resumes when its endpoint or the leader freezes', async t => {
  const cluster = await TestCluster.start(t);
  const proxy = await startProxy(t, cluster);
  const direct = open(t, [cluster.url]);
  // With this TTL, no renewal finds the fault first.
  count(open(t, [proxy.url, cluster.url]), 'c', 3_600_000);
  await until('the wait', () => proxy.paths.includes('/v1/consumers/wait'));
  proxy.isFrozen = true;
  await appendAndAwait(direct, 'c', 1);
  const leader = await cluster.leader();
  cluster.signal(leader, 'SIGSTOP');
  await t.notThrowsAsync(appendAndAwait(direct, 'c', 2));
  await cluster.kill(leader);
});

test.serial(
  'a handler that blocks the event loop gets through its backlog, up to a bad entry',
  async t => {
    const { url } = await TestCluster.start(t, { count: 1 });
    const { log } = open(t, [url]);
    for (const _ of range(20)) await log.append([{}]);
    void log.consume(
      'slow',
      entries => {
        if (entries.some(({ seq }) => seq === 20)) throw new Error('no\ncurrency');
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100 * entries.length);
      },
      { limit: 16, ttlMs: 1000, onError },
    );
    await until('entry 20', async () =>
      (await log.consumers()).some(({ next, error }) => next === 20 && error),
    );
    const { stdout } = await runCli(['consumer', 'list', '--url', url]);
    t.regex(stdout, /^slow .* 20 +1 .* [\d.]+ s +Error: no.+currency$/m);
    await log.append(range(200).map(() => ({})));
    t.regex((await runCli(['consumer', 'list', '--url', url])).stdout, /^slow .* 20 +up to 201 /m);
    t.regex(
      await (await fetch(`${url}/metrics`)).text(),
      /consumer_lag_seconds{consumer="slow"} [1-9]/,
    );
  },
);

test.serial(
  'any stream name is a group, whose jobs run in order beside the other groups',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const { log } = open(t, [cluster.url]);
    const streams = ['orders/1', '__proto__', '..', `${'€'.repeat(85)}a`, `${'€'.repeat(85)}b`];
    await cluster.send('PATCH', '/v1/queues/q', '{"groupOrdered":true}');
    for (const stream of streams) await log.append([{}, {}], { stream });
    void log.consume('dispatch', (entries, { commit }) => {
      const jobs = entries.map(({ stream: group = '', seq }) => ({
        queue: 'q',
        group,
        payload: seq,
      }));
      return commit({ success: [{ op: 'addJobs', jobs }] });
    });
    const started: unknown[] = [];
    const worker = new Worker(
      cluster.url,
      'q',
      async ({ data }) => {
        started.push(data);
        await until('a job of each stream', () => started.length >= streams.length);
      },
      { concurrency: 10 },
    );
    t.teardown(() => worker.close());
    await until('all jobs', () => started.length === 10);
    t.deepEqual(new Set(started.slice(0, 5)), new Set([1, 3, 5, 7, 9]));
  },
);
