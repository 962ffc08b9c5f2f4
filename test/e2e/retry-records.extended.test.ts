import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { ServerConnection } from '../../src/client/connection/server-connection.ts';
import { formatCallKey, parseCallExpiry } from '../../src/common/call-key.ts';
import { stateLimits } from '../../src/machines/runtime/replicated-state.ts';
import { connect, createClient } from '../../src/sdk/client.ts';
import { incrementKey, txn } from '../fixtures/commands.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { identityWithoutId, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

type Request = { readonly path: string; readonly key: string; readonly body: string };

const forward = (cluster: TestCluster, { path, key, body }: Request) =>
  cluster.send('POST', path, body, { 'idempotency-key': key });

/** Starts a proxy that passes the first write on, runs `meanwhile`, and loses the response. */
async function startLossyProxy(
  t: ExecutionContext,
  cluster: TestCluster,
  meanwhile: () => Promise<unknown>,
) {
  const requests: Request[] = [];
  const server = createServer(async (message, response) => {
    const key = String(message.headers['idempotency-key']);
    const request = { path: message.url ?? '', key, body: await text(message) };
    const isFirst = requests.push(request) === 1;
    const { status, body } = await forward(cluster, request).catch(() => ({
      status: 502,
      body: '',
    }));
    if (isFirst) await meanwhile();
    response.writeHead(isFirst ? 502 : status).end(isFirst ? '' : body);
  }).listen(0, '127.0.0.1');
  t.teardown(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

for (const release of ['0.3.0', '0.4.0'] as const) {
  testUnless(missingRelease(release))(
    `the SDK writes once through a ${release} gateway, before, across and after an upgrade of the cluster`,
    async t => {
      const { main } = buildRelease(release);
      const cluster = await TestCluster.create(t, { count: 1 });
      cluster.startServer('n0', [], main);
      cluster.startGateway(main);
      await cluster.leader();
      const slot = '0'.repeat(36);
      const staleWrite = (sequence: number) => ({
        path: '/v1/kv/stale/incr',
        key: formatCallKey({ slot, sequence, stampMs: 0 }),
        body: '',
      });
      let probes = 0;
      const { url, requests } = await startLossyProxy(t, cluster, async () => {
        await cluster.kill('n0');
        cluster.startServer('n0');
        await until('the cluster to refuse a stale stamp through the old gateway', async () => {
          probes += 1;
          const { body } = await forward(cluster, staleWrite(probes));
          return parseCallExpiry(JSON.parse(body).detail ?? '');
        });
      });
      const client = createClient({ endpoints: [url], timeoutMs: 60_000 });
      t.teardown(() => client.close());
      for (const expected of [1, 2, 3]) t.is(await client.kv.increment('counter'), expected);
      for (const request of [...requests]) await forward(cluster, request);
      t.is((await cluster.send('GET', '/v1/kv/counter')).body, '3');
    },
  );
}

test('a flood of sessions is reported, and a client whose session it evicted still writes once', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const client = connect({ config: join(cluster.folder, 'client.json') });
  const connection = new ServerConnection(cluster.addressOf('n0'), () => identityWithoutId);
  t.teardown(() => client.close());
  t.teardown(() => connection.close());
  const increment = () => client.transact(txn(incrementKey('counter')), { timeoutMs: 30_000 });
  await increment();
  await cluster.waitForHealth('GREEN');
  for (let count = 0; count <= stateLimits.sessions.sessionsMax; count += 500)
    await Promise.all(Array.from({ length: 500 }, () => connection.openSession('flood', 30_000)));
  await until('the log to report it', () =>
    cluster.output('n0').includes('condition sessionsFull'),
  );
  await Promise.all(Array.from({ length: 50 }, increment));
  t.is((await cluster.send('POST', '/v1/kv/counter/incr')).status, 200);
  t.is((await cluster.send('GET', '/v1/kv/counter')).body, '52');
});
