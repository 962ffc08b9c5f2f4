import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { type ClusterOptions, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const lost = ['n1', 'n2'];

async function startCluster(t: ExecutionContext, options: ClusterOptions = {}) {
  const cluster = await TestCluster.start(t, options);
  const cli = createCliRunner(() => cluster);
  const run = async (command: string, ...args: string[]): Promise<void> => {
    const { code, text } = await cli.run(command, ...args);
    t.is(code, 0, text);
  };
  const write = (balance: string) =>
    until(`the balance ${balance}`, async () => {
      const { status } = await cluster.send('PUT', '/v1/kv/balance', balance);
      return status === 200 || status === 201;
    });
  const expectStops = async (): Promise<void> => {
    for (const id of lost) t.is(await cluster.waitForExit(id), 1);
  };
  await write('100');
  await cluster.waitForHealth('GREEN');
  return { cluster, run, write, expectStops };
}

test.serial(
  'old servers stop before they lead after two recoveries, and stay stopped while the successor is down',
  async t => {
    const { cluster, run, write, expectStops } = await startCluster(t);
    await cluster.kill(...lost);
    for (const balance of ['70', '40']) {
      await cluster.kill('n0');
      await run('recover', cluster.directoryOf('n0'), '--yes');
      cluster.startServer('n0');
      await write(balance);
    }
    const readNewOutput = (() => {
      const lengths = lost.map(id => cluster.output(id).length);
      return () => lost.map((id, index) => cluster.output(id).slice(lengths[index]));
    })();
    for (const id of lost) cluster.startServer(id);
    await expectStops();
    for (const output of readNewOutput()) {
      t.regex(output, /the address of n0\. .* has been replaced .*gossip-raft export/);
      t.notRegex(output, /election won/);
    }
    t.is((await cluster.send('GET', '/v1/kv/balance')).body, '40');

    await cluster.kill('n0');
    for (const id of lost) cluster.startServer(id);
    await expectStops();
    await run('export', cluster.directoryOf('n1'), join(cluster.folder, 'n1.jsonl'));

    // The operator returns to the old data, from one directory.
    await run('recover', cluster.directoryOf('n1'), '--yes');
    rmSync(join(cluster.directoryOf('n2'), 'cluster-replaced'));
    cluster.startServer('n1');
    await until('the old balance', async () => {
      const { body } = await cluster.send('GET', '/v1/kv/balance');
      return body === '100';
    });
    cluster.startServer('n2');
    await until('n2 to meet n1', () => cluster.output('n2').includes('the address of n1. '));
  },
);

test.serial('running servers of a secured cluster stop when a restored one answers', async t => {
  const { cluster, run, write, expectStops } = await startCluster(t, { security: 'require' });
  const backup = join(cluster.folder, 'cluster.backup');
  await run('backup', backup, '--token-file', cluster.security.tokenFile);
  await cluster.kill('n0', ...lost);
  cluster.wipe('n0');
  await cluster.planMembers(['n0']);
  cluster.writeConfigFiles('n0');
  await run('restore', backup, '--config', join(cluster.folder, 'n0.json'));
  cluster.startServer('n0');
  await write('40');

  await cluster.kill('n0');
  for (const id of lost) cluster.startServer(id);
  const countLeaders = () =>
    lost
      .map(id => cluster.output(id))
      .join('')
      .split('election won').length;
  const leadersBefore = countLeaders();
  await until('the old cluster to elect a leader', () => countLeaders() > leadersBefore);
  cluster.startServer('n0');
  await expectStops();
  await write('30');
});

test.serial('old servers stop in mode accept, where peers connect without TLS', async t => {
  const { cluster, run, write, expectStops } = await startCluster(t, { security: 'accept' });
  await cluster.kill('n0', ...lost);
  await run('recover', cluster.directoryOf('n0'), '--yes');
  cluster.startServer('n0');
  await write('70');
  for (const id of lost) cluster.startServer(id);
  await expectStops();
  for (const id of lost) t.regex(cluster.output(id), /the address of n0\. .* has been replaced/);
});
