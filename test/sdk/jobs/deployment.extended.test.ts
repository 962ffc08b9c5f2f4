import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { build } from 'esbuild';
import { createClient } from '../../../src/sdk/client.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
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
