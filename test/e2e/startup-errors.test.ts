import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

type ExitResult = { readonly code: number; readonly stderr: string };

const run = (...flags: readonly string[]): Promise<ExitResult> =>
  new Promise(resolve => {
    execFile(process.execPath, ['dist/main.js', ...flags], (error, _, stderr) =>
      resolve({ code: Number(error?.code ?? 0), stderr }),
    );
  });

const singleLine = /^[^\n]+\n$/;

test.serial(
  'a server refuses a data directory that is in use, from another cluster or corrupt',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    await cluster.put([{ a: 1 }, { b: 2 }]);
    const config = join(cluster.folder, 'n0.json');
    const otherConfigPath = join(cluster.folder, 'other.json');
    const document = JSON.parse(readFileSync(config, 'utf8'));
    writeFileSync(otherConfigPath, JSON.stringify({ ...document, clusterName: 'another' }));
    t.regex((await run('server', 'n0', '--config', config)).stderr, /in use/);
    await cluster.kill('n0');
    t.regex(
      (await run('server', 'n0', '--config', otherConfigPath)).stderr,
      /belongs to the cluster "gossip-raft"/,
    );

    const folder = join(cluster.folder, 'data', 'n0');
    const log = join(folder, readdirSync(folder).find(name => name.endsWith('.wal')) ?? '');
    const intact = readFileSync(log);
    const broken = Buffer.from(intact);
    broken.write('damage', 200);
    writeFileSync(log, broken);
    const corrupt = await run('server', 'n0', '--config', config);
    t.is(corrupt.code, 1);
    t.regex(
      corrupt.stderr,
      /\.wal is corrupt: invalid record at byte \d+.*restore the original file.*recover/,
    );
    t.regex(corrupt.stderr, singleLine);

    writeFileSync(log, intact);
    writeFileSync(join(folder, 'metadata.json'), '{"formatVersion": 1');
    t.regex((await run('server', 'n0', '--config', config)).stderr, /metadata\.json is corrupt/);
  },
);

test.serial('a server rejects and logs messages from another cluster', async t => {
  const cluster = await TestCluster.start(t, { count: 2 });
  const folder = join(cluster.folder, 'strange');
  mkdirSync(folder);
  const document = JSON.parse(readFileSync(join(cluster.folder, 'n0.json'), 'utf8'));
  const foreignConfig = join(folder, 'c.json');
  // Start a server that is also named n1 but has another cluster name and port.
  const [port = 0] = await freePorts(1);
  const nodes = { ...document.nodes, n1: { host: 'localhost', port } };
  writeFileSync(foreignConfig, JSON.stringify({ ...document, nodes, clusterName: 'strange' }));
  const child = execFile(process.execPath, [
    'dist/main.js',
    'server',
    'n1',
    '--config',
    foreignConfig,
  ]);
  t.teardown(() => child.kill('SIGKILL'));
  await until('n0 to reject the message', () =>
    /rejected a message from .*"n1" belongs to the cluster "strange"/.test(cluster.output('n0')),
  );
  const leader = await cluster.leader();
  t.is((await cluster.put([{ still: 'here' }])).status, 200);
  t.is(await cluster.leader(), leader);
});
