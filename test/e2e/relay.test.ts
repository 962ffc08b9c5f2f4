import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Metadata } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import { ChannelPool } from '../../src/client/connection/channel-pool.ts';
import { PathSelector } from '../../src/client/connection/path-selector.ts';
import { connect, createClient } from '../../src/sdk/client.ts';
import { Worker } from '../../src/sdk/jobs/index.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { EtcdClient } from '../fixtures/etcd-client.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { type ClusterOptions, identityWithoutId, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { take } from '../sdk/client/streams.ts';

/** n0 leads. n1 has a gateway and an etcd port, and the gRPC client shares the links of n1. */
async function start(t: ExecutionContext, options: ClusterOptions) {
  const cluster = await TestCluster.create(t, { hasProxies: true, ...options });
  const [http, etcd] = await freePorts(2);
  cluster.extraFlags.set('n1', ['--http', `${http}`, '--etcd', `${etcd}`]);
  // The first call loads gRPC. That would later stall the proxies, which run in this process.
  connect({ config: join(cluster.folder, 'n1.json') }).close();
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  await cluster.leader();
  await until('n0 to lead', async () => {
    await cluster.send('POST', '/v1/leader/transfer', '{"to":"n0"}');
    return (await cluster.leader()) === 'n0';
  });
  const open = (token = options.security && cluster.security.adminToken) => {
    const access = token === undefined ? {} : { token, ca: cluster.security.ca };
    const clients = [
      createClient({
        endpoints: [cluster.url.replace(/\d+$/, `${http}`)],
        timeoutMs: 60_000,
        ...access,
      }),
      createClient({
        cluster: connect({ config: join(cluster.folder, 'n1.json'), ...access }),
        timeoutMs: 60_000,
      }),
    ] as const;
    for (const client of clients) t.teardown(() => client.close());
    return clients;
  };
  return { cluster, open, etcd: `127.0.0.1:${etcd}` };
}

for (const security of [undefined, 'require'] as const) {
  test.serial(
    `clients behind a cut link are served, and keep their locks (security ${security ?? 'off'})`,
    async t => {
      const { cluster, open, etcd } = await start(t, security ? { security } : {});
      const [http, grpc] = open();
      const readStatus = async () => JSON.stringify(await http.cluster.status());
      await http.lock('http', first =>
        grpc.lock('grpc', async second => {
          const tail = http.log.tail({ from: 1 });
          let [count, isRunning] = [0, true];
          const writers = Promise.all(
            [http, grpc].map(async client => {
              for (; isRunning; count += 1)
                await client
                  .transaction({ success: [{ op: 'increment', key: 'count' }] })
                  .then(() => sleep(50));
            }),
          );
          cluster.partition('n0', 'n1');
          const large = { text: 'x'.repeat(500_000) };
          for (const [client, fence] of [
            [http, first],
            [grpc, second],
          ] as const) {
            const { first: from } = await client.log.append(Array(8).fill(large), { fence });
            t.deepEqual(
              (await client.log.read({ from })).entries.map(({ data }) => data),
              Array(8).fill(large),
            );
          }
          t.is((await take(tail, 16)).length, 16);
          await until('the gateway to name its path', async () =>
            /n0 cannot be reached directly.*through n2/.test(await readStatus()),
          );
          await until('health to name the link', async () =>
            /n1 cannot reach the leader n0/.test((await cluster.view()).reason),
          );
          await (security
            ? checkPermissions(t, cluster, open)
            : checkEtcdAndJobs(t, cluster, etcd));

          cluster.heal('n0', 'n1');
          await until(
            'the direct path',
            async () => (await readStatus()).includes('GREEN'),
            60_000,
          );
          isRunning = false;
          await writers;
          for (const fence of [first, second]) await http.kv.put('held', 'yes', { fence });
          t.is(Number((await grpc.kv.get('count'))?.value), count);
        }),
      );
    },
  );
}

async function checkPermissions(
  t: ExecutionContext,
  cluster: TestCluster,
  open: Awaited<ReturnType<typeof start>>['open'],
) {
  await cluster.send('PUT', '/v1/auth/roles/app', '{"grants":["keys:write:app/"]}');
  await cluster.send('POST', '/v1/auth/users', '{"name":"app","roles":["app"]}');
  const { token } = JSON.parse(
    (await cluster.send('POST', '/v1/auth/tokens', '{"user":"app"}')).body,
  );
  t.is(typeof token, 'string');
  for (const { kv } of open(token)) {
    await kv.put('app/1', 'yes');
    await t.throwsAsync(kv.put('other', 'no'), { code: 'permissionDenied' });
  }
}

async function checkEtcdAndJobs(t: ExecutionContext, cluster: TestCluster, address: string) {
  const [etcd, key] = [new EtcdClient(address), Buffer.from('etcd')];
  t.teardown(() => etcd.close());
  await etcd.call('KV.Put', { key, value: key });
  t.is((await etcd.call('KV.Range', { key })).count, '1');
  for (const command of ['status', 'doctor'])
    await until(`${command} to reach the leader`, async () =>
      /requests go through n2/.test(
        (await runCli([command, '-c', join(cluster.folder, 'n1.json')])).stdout,
      ),
    );
  const connection = connect({ config: join(cluster.folder, 'n1.json') });
  await cluster.send('POST', '/v1/jobs', '{"queue":"mail","payload":{}}');
  let runCount = 0;
  const worker = new Worker(connection, 'mail', () => ++runCount);
  await until('a job to be claimed', () => runCount === 1);
  await worker.close();
  connection.close();
}

test.serial('requests pass two relays, and take another path when that one is cut too', async t => {
  const { cluster, open } = await start(t, { count: 4 });
  const write = (clients: ReturnType<typeof open>) =>
    Promise.all(clients.map(({ kv }) => kv.put('key', 'value')));
  const clients = open();
  await write(clients);
  for (const [first, second] of [
    ['n1', 'n0'],
    ['n1', 'n3'],
    ['n2', 'n0'],
  ] as const)
    cluster.partition(first, second);
  await write(clients);
  cluster.heal('n1', 'n3');
  cluster.partition('n1', 'n2');
  await t.notThrowsAsync(write(clients));
});

test.serial("a relay's refusal explains why a server cannot be reached", async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const access = {
    dial: undefined,
    getCluster: () => identityWithoutId,
    createMetadata: () => new Metadata(),
  };
  const relay = cluster.addressOf('n0');
  const pool = new ChannelPool({ ...relay, id: 'stranger' }, access);
  t.teardown(() => pool.close());
  await new PathSelector(pool, access).tryPath([relay]);
  t.regex(pool.connectFailure ?? '', /^n0 refused to relay to stranger: only another member/);
});
