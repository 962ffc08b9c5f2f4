import { userInfo } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { connect } from '../../src/sdk/client.ts';
import { allowOnly, runCli } from '../fixtures/cli-runner.ts';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/** Runs a command in a process that can connect to the gateway only. */
const runOverHttp = ({ url }: TestCluster, ...args: readonly string[]) =>
  runCli([...args, '--url', url], { env: allowOnly(url) });

/** Returns the result over HTTP, after checking that gRPC gives the same. */
async function compare(t: ExecutionContext, cluster: TestCluster, ...args: readonly string[]) {
  const [actual, expected] = await Promise.all([
    runOverHttp(cluster, ...args),
    runCli([...args, '--config', join(cluster.folder, 'client.json')]),
  ]);
  t.deepEqual(actual, expected, args.join(' '));
  return actual;
}

/** Starts a server that is registered as a node, but has never reported any drivers. */
async function startWithoutServices(t: ExecutionContext): Promise<TestCluster> {
  const cluster = await TestCluster.start(t, { count: 1 });
  await cluster.send('PATCH', '/v1/placement', '{"graceMs":600000}');
  const client = connect({ config: join(cluster.folder, 'client.json') });
  const success = [{ op: 'services.begin', node: 'n0' }] as const;
  const options = { timeoutMs: 30_000 };
  await client
    .transact({ compare: [], success, failure: [] }, options)
    .finally(() => client.close());
  t.like((await cluster.get('/v1/nodes')).body, { nodes: [{ state: 'without services' }] });
  return cluster;
}

test.serial('node list shows that a server without services is cordoned', async t => {
  const cluster = await startWithoutServices(t);
  t.like(await runOverHttp(cluster, 'node', 'cordon', 'n0'), { code: 0 });
  t.regex((await compare(t, cluster, 'node', 'list')).stdout, /^n0\tcordoned\t/);
});

test.serial('service move, list, show and logs act over HTTP as over gRPC', async t => {
  const fleet = await ServiceCluster.start(t);
  const { cluster } = fleet;
  const program =
    "process.on('SIGTERM', () => {}); console.log('hi'); setTimeout(() => {}, 120000)";
  const createUnit = (name: string, stopGraceMs: number) => {
    const services = [{ name, command: [process.execPath, '-e', program], ports: [], stopGraceMs }];
    return createProcessUnit(name, { content: encodeUtf8(JSON.stringify({ services })) });
  };
  const web = createUnit('web', 100);
  await fleet.deploy('shop', web);
  const [{ id, node } = { id: '', node: '' }] = await fleet.waitForHealthy(1);
  const to = node === 'n0' ? 'n1' : 'n0';
  t.like(await runOverHttp(cluster, 'service', 'move', id, to), {
    code: 0,
    stdout: `moving ${id}\n`,
  });
  await until('the move to end', async () => (await fleet.instances()).every(i => i.id !== id));
  t.like(await fleet.waitForHealthy(1), [{ node: to }]);

  await fleet.deploy('shop', web, createUnit('slow', 100_000));
  await fleet.waitForHealthy(2);
  const readLogs = async () =>
    (await cluster.send('GET', '/v1/deployments/shop/logs?service=slow')).body;
  await until('the service to ignore SIGTERM', async () => (await readLogs()).endsWith('hi\n'));
  await fleet.deploy('shop', web);
  const waitForStates = (expected: string) =>
    until(
      `the states ${expected}`,
      async () =>
        (await fleet.instances())
          .map(({ state }) => state)
          .sort()
          .join() === expected,
    );
  await waitForStates('healthy,stopping');
  const stopping = /slow\t\S+\tn\d\tstopping/;
  const shown = (await compare(t, cluster, 'service', 'show', 'shop')).stdout;
  t.regex(shown, stopping);
  t.true(shown.includes(`moved by ${userInfo().username}`), shown);

  const [{ node: host } = { node: '' }] = (await fleet.instances()).filter(i => i.unit === 'slow');
  const idle = cluster.ids.find(name => name !== to && name !== host) ?? '';
  const pid = fleet.agentPid(idle);
  t.true(pid > 0);
  await cluster.kill(idle);
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The agent has already ended with its server.
  }
  await until('a leader', async () => (await cluster.get('/v1/instances')).status === 200);
  const reason = new RegExp(`^logs may be incomplete: no response from ${idle} \\(connect .+\\)\n`);
  t.regex((await compare(t, cluster, 'service', 'logs', 'shop')).stderr, reason);
  t.regex((await compare(t, cluster, 'service', 'logs', 'none')).stderr, reason);

  await cluster.send('PATCH', '/v1/deployments/shop', '{"services":{"web":{"replicas":0}}}');
  t.like((await cluster.get('/v1/deployments/shop')).body, { by: '127.0.0.1' });
  t.like(await runOverHttp(cluster, 'service', 'remove', 'shop'), { stdout: 'removing shop\n' });
  await waitForStates('stopping');
  t.regex((await compare(t, cluster, 'service', 'list')).stdout, stopping);
});
