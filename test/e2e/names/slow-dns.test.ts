import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createClient } from '../../../src/sdk/client.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { checkIsolation, isIsolated, testIsolated } from '../../fixtures/namespaces.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { startNameServer } from './name-server.ts';

/** Longer than any test waits. */
const hungMs = 600_000;

/** Starts three servers whose hosts are their IDs, which need the search domain. */
async function startNamedCluster(t: ExecutionContext): Promise<TestCluster> {
  const cluster = await TestCluster.create(t, { timing: 'default' });
  for (const name of [...cluster.ids, 'client']) {
    const path = join(cluster.folder, `${name}.json`);
    const configuration = JSON.parse(readFileSync(path, 'utf8'));
    for (const id of cluster.ids) configuration.nodes[id].host = id;
    writeFileSync(path, JSON.stringify({ ...configuration, allowedHosts: ['n0', 'listed'] }));
  }
  for (const id of cluster.ids) {
    cluster.extraFlags.set(id, ['--bind', '127.0.0.1']);
    cluster.startServer(id);
  }
  cluster.startGateway();
  t.teardown(() => void (t.passed || t.log(cluster.output('n0'), cluster.output('client'))));
  await waitForWrite(cluster);
  return cluster;
}

const waitForWrite = (cluster: TestCluster) =>
  until(
    'a write',
    async () => (await cluster.put([{}]).catch(() => undefined))?.status === 200,
    90_000,
  );

if (isIsolated) {
  const files = {
    'resolv.conf': 'nameserver 127.0.0.1\nsearch test\noptions timeout:15 attempts:1\n',
    hosts: '127.0.0.1 localhost listed\n',
  };
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(`/run/${name}`, content);
    execFileSync('mount', ['--bind', `/run/${name}`, `/etc/${name}`]);
  }

  test.serial('a cluster forms although a lookup outlasts a connection attempt', async t => {
    await startNameServer(t, name => ({ isKnown: name.endsWith('.test'), delayMs: 5000 }));
    const cluster = await startNamedCluster(t);
    t.like(await cluster.waitForHealth('GREEN'), { survives: 1 });
  });

  test.serial('hung names delay no server or client, and the log and doctor name them', async t => {
    const liveNames = new Set(['n0.test', 'n1.test', 'n2.test']);
    await startNameServer(t, name => ({
      isKnown: true,
      delayMs: liveNames.has(name) ? 0 : hungMs,
    }));
    const cluster = await startNamedCluster(t);
    await cluster.waitForHealth('GREEN');
    liveNames.delete('n2.test');
    await cluster.kill('n1', 'n2');
    cluster.startServer('n1');
    await until('a warning', () => cluster.output('n1').includes('DNS lookup of n2'));
    await cluster.kill('n0');
    cluster.startServer('n0');
    await waitForWrite(cluster);

    const { run } = createCliRunner(() => cluster);
    t.regex((await run('doctor')).text, /DNS\s+lookup\s+of\s+n2/);
    t.like(await run('kv', 'SET', 'key', 'value'), { code: 0 });

    const read = (hosts: readonly string[], timeoutMs: number) => {
      const endpoints = hosts.map(host => `http://${host}:${cluster.gatewayPort}`);
      const client = createClient({ endpoints, timeoutMs });
      return client.kv.get('key').finally(() => client.close());
    };
    const message = /DNS lookup of hung/;
    await Promise.all([1, 2, 3].map(n => t.throwsAsync(read([`hung${n}`], 1000), { message })));
    for (const host of ['n0', 'listed']) t.truthy(await read(['hung1', host], 20_000), host);
  });
} else {
  testUnless(await checkIsolation(['getent']))('slow DNS, in private namespaces', async t => {
    t.regex(await testIsolated('test/e2e/names/slow-dns.test.ts'), /2 tests passed/);
  });
}
