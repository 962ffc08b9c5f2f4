import { execFile, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { stopChild } from '../../src/launcher/stop-child.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const run = promisify(execFile);

async function countVoters(cluster: TestCluster): Promise<number> {
  return (await cluster.view()).members.filter(({ voter }) => voter).length;
}

test.serial(
  'run.sh adds or removes servers and keeps the data when a stopped cluster is restarted with a different server count',
  async t => {
    const cluster = await TestCluster.create(t, { count: 0 });
    const env = {
      ...process.env,
      RAFT_RUN_DIR: cluster.folder,
      RAFT_HTTP_PORT: String(cluster.gatewayPort),
      RAFT_PORT: String((await freePorts(1))[0]),
      RAFT_WITHOUT_CONTAINERS: '1',
    };
    const stop = async () => {
      await run('sh', ['scripts/stop.sh'], { env });
    };
    t.teardown(stop);
    const steps = [[3], [5, '5'], [1, '1'], [1]] as const;
    for (const [index, [size, ...args]] of steps.entries()) {
      const { stdout } = await run('sh', ['scripts/run.sh', ...args], { env });
      t.regex(stdout, new RegExp(`^${size} servers run`));
      t.is(await countVoters(cluster), size);
      if (index === 0) await cluster.send('PUT', '/v1/kv/a', 'kept');
      t.is((await cluster.send('GET', '/v1/kv/a')).body, 'kept');
      await stop();
    }
  },
);

test.serial(
  'the dev command applies configuration edits made while it was stopped, re-adds a removed server and demotes one',
  async t => {
    const cluster = await TestCluster.create(t, { count: 0 });
    const config = join(cluster.folder, 'dev.json');
    const ports = await freePorts(2);
    for (const [size, voterCount] of [
      [2, 2],
      [1, 1],
      [2, 2],
      [2, 1],
    ] as const) {
      const servers = ports.map((port, index) => [
        `n${index}`,
        { host: 'localhost', port, voter: index < voterCount },
      ]);
      writeFileSync(config, JSON.stringify({ nodes: Object.fromEntries(servers.slice(0, size)) }));
      const args = ['dist/main.js', 'dev', '-c', config, '--port', String(cluster.gatewayPort)];
      const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
      t.teardown(() => stopChild(child));
      let output = '';
      child.stdout.on('data', chunk => {
        output += chunk;
      });
      const reported = await until(
        'the banner',
        () => /(\d+) servers?, leader/.exec(output)?.[1],
        90_000,
      );
      t.is(Number(reported), size, output);
      t.is(await countVoters(cluster), voterCount, output);
      await stopChild(child);
    }
  },
);

test.serial(
  'resizing a local cluster does not change another cluster that uses the same ports',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const config = join(cluster.folder, 'other.json');
    const nodes = { n0: `:${cluster.addressOf('n0').port}`, n1: `:${(await freePorts(1))[0]}` };
    writeFileSync(config, JSON.stringify({ nodes, dataDirectory: 'other' }));
    await t.throwsAsync(run(process.execPath, ['dist/main.js', 'reconcile-local', '-c', config]), {
      message: /another data directory/,
    });
    t.is((await cluster.view()).members.length, 1);
  },
);
