import { spawnSync } from 'node:child_process';
import { connect } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const timeoutMs = 120_000;
const deadline = { 'x-deadline-ms': '60000' };
const openFilesMax = Number(spawnSync('sh', ['-c', 'ulimit -n'], { encoding: 'utf8' }).stdout);
const testWithManyFiles = testUnless(openFilesMax < 11_000 ? 'needs 11,000 open files' : undefined);

const sequence = <T>(length: number, create: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => create(index));

/** Opens one connection per path, and resolves when all have a response. */
async function openStreams(t: ExecutionContext, cluster: TestCluster, paths: readonly string[]) {
  const streams = paths.map(path => {
    const stream = { text: '', socket: connect(cluster.gatewayPort, '127.0.0.1') };
    stream.socket.write(`GET ${path} HTTP/1.0\r\nX-Deadline-Ms: 60000\r\n\r\n`);
    for (const event of ['data', 'error']) {
      stream.socket.on(event, chunk => {
        stream.text += chunk;
      });
    }
    return stream;
  });
  t.teardown(() => {
    for (const { socket } of streams) socket.destroy();
  });
  await waitForAll(streams, '}');
  return streams;
}

const waitForAll = (streams: readonly { text: string }[], part: string) =>
  until(
    `${part} in all streams`,
    () => streams.every(({ text }) => text.includes(part)),
    timeoutMs,
  );

testWithManyFiles(
  'one server delivers changes to 10,000 watches on different keys, both before and after it restarts',
  async t => {
    const cluster = await TestCluster.start(t, {
      count: 1,
      timing: 'default',
      limits: { httpStreamsMax: 10_000 },
    });
    const watches: Awaited<ReturnType<typeof openStreams>> = [];
    while (watches.length < 10_000) {
      const paths = sequence(1000, index => `/v1/watch?key=w${watches.length + index}`);
      watches.push(...(await openStreams(t, cluster, paths)));
    }
    const [rejected] = await openStreams(t, cluster, ['/v1/watch?key=extra']);
    t.regex(rejected?.text ?? '', /503.*10000 open streams/s);

    for (let first = 0; first < watches.length; first += 100) {
      const puts = sequence(100, index => ({ op: 'put', key: `w${first + index}`, value: '1' }));
      const body = `{"then":${JSON.stringify(puts)}}`;
      t.is((await cluster.send('POST', '/v1/txn', body, deadline)).status, 200);
    }
    await waitForAll(watches, 'event:put');
    await cluster.kill('n0');
    cluster.startServer('n0');
    t.is((await cluster.send('DELETE', '/v1/kv?prefix=w', undefined, deadline)).status, 200);
    await waitForAll(watches, 'event:delete');
    const mismatchedWatch = watches.find(
      ({ text }, index) => text.match(/(?<="key":")\w+/g)?.join() !== `w${index},w${index}`,
    );
    t.is(mismatchedWatch?.text, undefined);
  },
);

test.serial(
  'lock watches, job event streams and key watches from a past revision receive their events with over 1,000 streams open',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
    await cluster.send('PUT', '/v1/kv/old', '1');
    const paths = sequence(1100, index => `/v1/watch?start=old&end=old${index}&from=1`);
    await waitForAll(await openStreams(t, cluster, paths), 'event:put');
    const jobPaths = ['', '?queue=mail', '?id=mine', '?queue=mail&id=mine'];
    const jobs = await openStreams(
      t,
      cluster,
      jobPaths.map(query => `/v1/jobs/events${query}`),
    );
    const locks = await openStreams(t, cluster, ['/v1/locks/l/watch']);
    await cluster.send('POST', '/v1/jobs', '{"queue":"mail2","id":"mine2","payload":1}');
    await cluster.send('POST', '/v1/jobs', '{"queue":"mail","id":"mine","payload":1}');
    await cluster.send('POST', '/v1/locks/l/acquire', '{"holder":"me","ttl":60}');
    await waitForAll(jobs, '"id":"mine"');
    await waitForAll(locks, 'event:held');
    t.deepEqual(
      jobs.map(({ text }) => text.match(/"id":/g)?.length),
      [2, 1, 1, 1],
    );
  },
);

test.serial(
  'every streaming HTTP route returns 503 while httpStreamsMax streams are open, and closing a stream frees a slot',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1, limits: { httpStreamsMax: 1 } });
    const [first] = await openStreams(t, cluster, ['/v1/watch']);
    for (const path of [
      'watch',
      'entries/tail',
      'jobs/events',
      'locks/l/watch',
      'deployments/d/logs?follow=1',
    ]) {
      const { body, headers } = await cluster.get<{ hint: string }>(`/v1/${path}`);
      t.like(body, { status: 503, code: 'tooManyConnections', outcome: 'rejected' }, path);
      t.regex(body.hint, /httpStreamsMax/);
      t.is(headers.get('retry-after'), '1');
    }
    first?.socket.destroy();
    await until(
      'a free slot',
      async () => (await cluster.send('HEAD', '/v1/watch')).status === 200,
    );
  },
);

test.serial(
  'a range delete whose watch events exceed the message size limit closes only the watches on the deleted keys',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
    for (let index = 0; index < 35; index += 1) {
      await cluster.send('PUT', `/v1/kv/large${index}`, 'x'.repeat(1_000_000), deadline);
    }
    const paths = sequence(100, index => `/v1/watch?start=s&end=s${index}&prev=1`);
    const others = await openStreams(t, cluster, paths);
    const affectedStreams = await openStreams(t, cluster, ['/v1/watch?prefix=large&prev=1']);
    t.is((await cluster.send('DELETE', '/v1/kv?prefix=large')).status, 200);
    await waitForAll(affectedStreams, '"code":"tooMuch"');
    await cluster.send('PUT', '/v1/kv/s', '1');
    await waitForAll(others, 'event:put');
  },
);
