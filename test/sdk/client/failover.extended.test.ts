import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { loadConfiguration } from '../../../src/config/load-configuration.ts';
import { runGateway } from '../../../src/gateway/run-gateway.ts';
import { type Client, ClusterClient, connect, createClient } from '../../../src/sdk/client.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { TcpProxy } from '../../fixtures/tcp-proxy.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, type TransportName, transports } from './conformance.ts';
import { startOrderedAppends } from './ordered-appends.ts';
import { range, take } from './streams.ts';

const scope = new TeardownScope();
let cluster: TestCluster;
/** A second gateway, which the tests never stop. */
let sparePort: number;
const config = (): string => join(cluster.folder, 'client.json');
const toUrl = (port: number): string => `http://127.0.0.1:${port}`;

test.before(async () => {
  cluster = await TestCluster.start(scope, { timing: 'default' });
  [sparePort = 0] = await freePorts(1);
  const configuration = loadConfiguration(config());
  const gateway = await runGateway({ configuration, host: '127.0.0.1', port: sparePort });
  scope.teardown(() => gateway.stop());
});
test.after.always(() => scope.end());

function open(t: ExecutionContext, transport: TransportName): Client {
  const endpoints = [cluster.url, toUrl(sparePort)];
  const client =
    transport === 'http'
      ? createClient({ endpoints, timeoutMs: 60_000 })
      : openClient(cluster, transport);
  t.teardown(() => client.close());
  return client;
}

/** Runs writers, a watch, a tail, a lock and a waiter on both transports while `fault` strikes. */
async function survive(t: ExecutionContext, name: string, fault: () => Promise<unknown>) {
  let isDone = false;
  const start = async (transport: TransportName) => {
    const client = open(t, transport);
    const key = `${name}/${transport}`;
    const [watch, tail] = [client.kv.watch({ key }), client.log.tail()];
    await Promise.all([watch.ready, tail.ready]);
    const lock = await client.locks.acquire(key, { ttlMs: 30_000 });
    const successor = client.election(key).campaign('next', { ttlMs: 30_000 });
    let count = 0;
    const write = async (): Promise<void> => {
      while (!isDone) {
        const success = [
          { op: 'increment', key },
          { op: 'append', entries: [{ key }] },
        ] as const;
        await client.transaction({ success }, { fence: lock });
        count += 1;
      }
    };
    const writers = Promise.all(range(4).map(write));
    const appends = startOrderedAppends(client, key);
    const values: unknown[] = [];
    const seqs: number[] = [];
    let ownEntries = 0;
    const readers = Promise.all([
      (async () => {
        for await (const { value } of watch) values.push(Number(value));
      })(),
      (async () => {
        for await (const { seq, data } of tail) {
          seqs.push(seq);
          if (data['key'] === key) ownEntries += 1;
        }
      })(),
    ]);
    const progress = async (): Promise<void> => {
      const goal = count + 20;
      await until('progress', () => Math.min(values.length, ownEntries) >= goal, 60_000);
    };
    const finish = async (): Promise<void> => {
      await writers;
      await appends.stop();
      await until('the streams', () => Math.min(values.length, ownEntries) >= count, 60_000);
      t.false(lock.signal.aborted);
      await lock.release();
      t.true((await successor).token > lock.token);
      t.is(Number((await client.kv.get(key))?.value), count, `${transport}: each write once`);
      await client.close();
      await readers;
      t.deepEqual(values, range(count, 1));
      t.deepEqual(seqs, range(seqs.length, seqs[0]));
      t.is(ownEntries, count);
    };
    return { progress, finish };
  };
  const runs = await Promise.all(transports.map(start));
  try {
    await Promise.all(runs.map(({ progress }) => progress()));
    await fault();
    await Promise.all(runs.map(({ progress }) => progress()));
  } finally {
    isDone = true;
  }
  await Promise.all(runs.map(({ finish }) => finish()));
}

test.serial('writes, streams and locks survive a killed leader and gateway', async t => {
  const leader = await cluster.leader();
  await survive(t, 'kill', () => cluster.kill(leader, 'client'));
  cluster.startServer(leader);
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
});

test.serial('writes, streams and locks survive a hung gateway', async t => {
  t.teardown(() => cluster.signal('client', 'SIGCONT'));
  await survive(t, 'hang', async () => cluster.signal('client', 'SIGSTOP'));
});

/** Opens a client whose connections can all be cut. */
async function openBehindProxies(t: ExecutionContext, transport: TransportName) {
  const ports =
    transport === 'http' ? [sparePort] : cluster.ids.map(id => cluster.addressOf(id).port);
  const proxies = await Promise.all(ports.map(port => TcpProxy.start(port)));
  const viaGrpc = (): ClusterClient => {
    const direct = connect({ config: config() });
    direct.close();
    const servers = direct.servers.map((server, index) => ({
      ...server,
      port: proxies[index]?.port ?? 0,
    }));
    return new ClusterClient({ ...direct.options, servers });
  };
  const endpoints = proxies.map(({ port }) => toUrl(port));
  const client = createClient(transport === 'http' ? { endpoints } : { cluster: viaGrpc() });
  t.teardown(() => Promise.all([client, ...proxies].map(each => each.close())).then(() => {}));
  return { client, proxies };
}

test.serial('a holder that is cut off loses its lock before the next holder gets it', async t => {
  const run = async (transport: TransportName): Promise<void> => {
    const { client, proxies } = await openBehindProxies(t, transport);
    const name = `partition/${transport}`;
    const lock = await client.locks.acquire(name, { ttlMs: 2000 });
    for (const proxy of proxies) proxy.partition();
    const wasAborted = await open(t, transport).lock(name, () => lock.signal.aborted);
    t.true(wasAborted, transport);
    t.like(lock.signal.reason, { code: 'leaseLost' });
    for (const proxy of proxies) proxy.heal();
    await t.throwsAsync(client.kv.put(name, '', { fence: lock }), { code: 'staleToken' });
  };
  await Promise.all(transports.map(run));
});

test.serial('a consumer that falls far behind still gets every entry once', async t => {
  const writer = open(t, 'grpc');
  const tails = transports.map(transport => open(t, transport).log.tail());
  await Promise.all(tails.map(({ ready }) => ready));
  const { last } = await writer.log.append([{}]);
  for (const tail of tails) await take(tail, 1);
  // More than the buffers of the client, the sockets and the gateway hold.
  const count = 24;
  for (const _ of range(count)) await writer.log.append([{ padding: 'x'.repeat(2 ** 20) }]);
  for (const tail of tails) {
    t.deepEqual(
      (await take(tail, count)).map(({ seq }) => seq),
      range(count, last + 1),
    );
  }
});

test.serial('a watch from a compacted revision throws "forgotten"', async t => {
  const { kv } = open(t, 'http');
  await kv.put('old', 1);
  const { revision } = await kv.put('old', 2);
  await cluster.send('POST', '/v1/kv/compact', JSON.stringify({ revision }));
  await cluster.entriesPerServer();
  for (const transport of transports) {
    const error = await t.throwsAsync(open(t, transport).kv.watch({ key: 'old', after: 0 }).next());
    t.like(error, { code: 'forgotten', oldest: revision });
  }
});

test.serial('the process exits after close(), with streams, locks and waiters open', async t => {
  const hung = await TcpProxy.start(sparePort);
  hung.partition();
  t.teardown(() => hung.close());
  const program = `
    import { connect, createClient } from '${pathToFileURL('dist/src/sdk/client.js')}';
    const options = [{ endpoints: ['${cluster.url}'] }, { cluster: connect({ config: ${JSON.stringify(config())} }) }];
    await Promise.all(options.map(async (option, index) => {
      const client = createClient(option);
      const name = 'exit/' + index;
      const streams = [client.kv.watch({ key: name }), client.log.tail(), client.election(name).observe()];
      const loops = streams.map(async stream => { for await (const _ of stream); });
      await client.leases.grant();
      await client.locks.acquire(name, { ttlMs: 600000 });
      const waiter = client.locks.acquire(name, { ttlMs: 600000 }).catch(error => error.code);
      await client.kv.put(name, '');
      await client.close();
      await Promise.all(loops);
      console.log(await waiter);
    }));
    const stuck = createClient({ endpoints: ['https://127.0.0.1:${hung.port}'], timeoutMs: 600000 });
    const read = stuck.kv.get('a').catch(error => error.code);
    setTimeout(() => stuck.close(), 50);
    console.log(await read);`;
  const args = ['--input-type=module', '--eval', program];
  const output = await promisify(execFile)(process.execPath, args, { timeout: 60_000 });
  t.deepEqual({ ...output }, { stdout: 'clientClosed\n'.repeat(3), stderr: '' });
  const { locks } = open(t, 'http');
  await until(
    'the locks to be free',
    async () => !((await locks.get('exit/0')) ?? (await locks.get('exit/1'))),
  );
});
