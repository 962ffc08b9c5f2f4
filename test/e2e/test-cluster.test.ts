import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import test from 'ava';
import { connect, TextKeys } from '../../src/sdk/client.ts';
import { startCluster } from '../../src/testing/index.ts';
import { until } from '../fixtures/until.ts';

type Addresses = { readonly directory: string; readonly endpoints: readonly string[] };

const responds = (endpoint: string): Promise<boolean> =>
  fetch(`${endpoint}/v1/cluster`).then(
    response => response.text().then(() => true),
    () => false,
  );

const isRemoved = async ({ directory, endpoints }: Addresses): Promise<boolean> =>
  !existsSync(directory) && !(await Promise.all(endpoints.map(responds))).includes(true);

test.serial(
  'a test cluster keeps its data across kills and restarts, and stop removes it',
  async t => {
    // Settings of the test's own environment must not reach the servers.
    process.env['RPC_PORT'] = 'for another program';
    const cluster = await startCluster();
    t.teardown(() => cluster.stop());
    const client = connect({ config: cluster.config });
    t.teardown(() => client.close());
    const keys = new TextKeys(client, { timeoutMs: 30_000 });
    await keys.set('city', 'Rome');

    const killed = await cluster.killLeader();
    const endpoint = cluster.endpoints[cluster.servers.indexOf(killed)] ?? '';
    t.false(await responds(endpoint));
    t.not(await cluster.leader(), killed);
    await Promise.all(cluster.servers.map(server => cluster.restart(server)));
    t.true(await responds(endpoint));
    t.is(await keys.get('city'), 'Rome');
    t.regex(cluster.logs(killed), /election won/);
    await t.throwsAsync(cluster.kill('leader'), {
      message: /"leader", expected one of n0, n1, n2/,
    });

    await Promise.all([cluster.stop(), cluster.stop()]);
    t.true(await isRemoved(cluster));
    await t.throwsAsync(cluster.restart(killed), { message: /has been stopped/ });
  },
);

for (const [ending, code] of [
  ['ends without stopping it', ''],
  ['is killed with SIGKILL', "process.kill(process.pid, 'SIGKILL');"],
] as const) {
  test.serial(`a test cluster is removed when the test process ${ending}`, async t => {
    const program = `
      import { startCluster } from 'gossip-raft/testing';
      const { directory, endpoints } = await startCluster({ servers: 1 });
      console.log(JSON.stringify({ directory, endpoints }));
      ${code}`;
    const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    t.teardown(() => child.kill());
    const [[line]] = await Promise.all([
      once(createInterface({ input: child.stdout }), 'line'),
      once(child, 'exit'),
    ]);
    t.true(await until('the cluster to be removed', () => isRemoved(JSON.parse(line))));
  });
}

test.serial('startCluster quotes the log of a server that cannot start', async t => {
  const execArgv = ['--import', 'data:text/javascript,throw new Error("broken loader")'];
  await t.throwsAsync(startCluster({ servers: 2, execArgv }), {
    name: 'StartupError',
    message: /the server n\d exited \(status 1\) while starting.*broken loader/s,
  });
});

test.serial('startCluster rejects invalid options and names the correction', async t => {
  for (const [options, message] of [
    [{ server: 3 }, /did you mean "servers"/],
    [{ servers: 0 }, /options\.servers/],
    [{ machines: [{ name: 'counter' }] }, /expected the path or file: URL of a module/],
    [{ machines: ['missing.mjs'] }, /missing\.mjs does not exist/],
    [{ configuration: { nodes: {} } }, /use the option "servers"/],
    [{ configuration: { timing: 'quick' } }, /options\.configuration\.timing/],
  ] as const) {
    await t.throwsAsync(startCluster(options as never), { code: 'invalidArgument', message });
  }
});
