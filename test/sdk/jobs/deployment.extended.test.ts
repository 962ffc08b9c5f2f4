import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { build } from 'esbuild';
import { createClient } from '../../../src/sdk/client.ts';
import { connect } from '../../../src/sdk/jobs/index.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { withMockGateway } from './mock-gateway.ts';
import { QueueFixture } from './queue-fixture.ts';

/* Workers in bundles, behind failing gateways, and during an upgrade. */

const { getCluster } = sharedCluster(test);

/** The job outlasts its lease. With a URL it blocks the event loop, so only a thread can renew it. */
const program = `
  import { connect, Queue, Worker } from 'gossip-raft/jobs';
  const [name, target] = process.argv.slice(2);
  const isUrl = target.startsWith('http');
  const cluster = isUrl ? target : connect({ config: target });
  const block = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 9000);
  const sleep = () => new Promise(resolve => setTimeout(resolve, 9000));
  const errors = [];
  new Worker(cluster, name, isUrl ? block : sleep).on('error', error => errors.push(error.message));
  const queue = new Queue(cluster, name);
  queue.add('a', 1, { leaseMs: 8000, maxAttempts: 1 })
    .then(({ id }) => queue.finished(id))
    .then(({ state }) => { console.log(JSON.stringify({ state, errors })); process.exit(); });`;

for (const [format, extension] of [
  ['cjs', 'cjs'],
  ['esm', 'mjs'],
] as const) {
  test(`a worker in a ${format} bundle renews leases: in a thread over HTTP, and on its event loop over gRPC`, async t => {
    const { folder, url } = getCluster();
    const outfile = join(folder, `worker.${extension}`);
    const stdin = { contents: program, resolveDir: process.cwd() };
    await build({ stdin, outfile, format, bundle: true, platform: 'node', logLevel: 'error' });
    const run = async (name: string, target: string) => {
      const args = [outfile, `${name}-${format}`, target];
      return JSON.parse(
        (await promisify(execFile)(process.execPath, args, { timeout: 120_000 })).stdout,
      );
    };
    const [http, grpc] = await Promise.all([
      run('http', url),
      run('grpc', join(folder, 'client.json')),
    ]);
    t.deepEqual([http.state, grpc.state], ['done', 'done']);
    t.notRegex(http.errors.join(), /thread/);
    t.regex(grpc.errors.join(), /lease renewal thread failed.*in a bundle/);
  });
}

test("Queue, Worker and QueueEvents fail over between a client's endpoints", t =>
  withMockGateway(
    (_, response) => response.destroy(),
    async brokenUrl => {
      const client = createClient({ endpoints: [brokenUrl, getCluster().url] });
      t.teardown(() => client.close());
      const fixture = new QueueFixture(t, client);
      const events = await fixture.listen();
      fixture.work(() => 'sent').on('error', () => undefined);
      const [[event], { id }] = await Promise.all([
        once(events, 'done'),
        fixture.queue.add('a', 1),
      ]);
      t.like(event, { id, result: 'sent' });
    },
  ));

testUnless(missingRelease('0.3.0'))(
  'with a 0.3.0 member, plain jobs and events work, and newer features name the server to upgrade',
  async t => {
    const { main } = buildRelease('0.3.0');
    const cluster = await TestCluster.create(t, { count: 2, timing: 'default' });
    for (const id of cluster.ids) cluster.startServer(id, [], main);
    cluster.startGateway(main);
    await cluster.waitForHealth('GREEN');
    const grpc = connect({ config: join(cluster.folder, 'client.json') });
    t.teardown(() => grpc.close());
    const fixtures = [grpc, cluster.url].map(target => new QueueFixture(t, target));
    for (const fixture of fixtures) {
      const seen: string[] = [];
      const events = await fixture.listen(error => seen.push(error.message));
      events.on('ready', ({ id }) => seen.push(id));
      await until('the fallback', () => seen.some(text => text.includes('older release')));
      await until(
        'an event',
        async () => (await fixture.queue.add('a', 1)) && seen.some(text => text.startsWith('j-')),
      );
    }

    await cluster.kill('n0');
    cluster.startServer('n0');
    await cluster.waitForHealth('GREEN');
    // The gateway's view may predate the kill, so n0 may still be starting.
    await until('n0 to lead', () =>
      grpc.transferLeadership('n0', 30_000).then(
        () => true,
        error => /already the leader/.test(error.message),
      ),
    );
    const { queue } = new QueueFixture(t, grpc);
    const expected = { code: 'level', message: /n1/ };
    await t.throwsAsync(queue.add('a', 1, { deduplication: { id: 'x' } }), expected);
    await t.throwsAsync(queue.clean({ state: 'ready' }), expected);
    t.like(await queue.add('a', 1), { state: 'ready' });
  },
);
