import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { stopChild } from '../../../src/launcher/stop-child.ts';
import { listArchive, misplaceBlock } from '../../fixtures/archive-files.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { awaitCondition, awaitGreen, takeSnapshots } from '../../fixtures/cluster-operations.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { appendOrders, awaitOrders, createOrders } from '../../fixtures/orders-and-logs.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { expectedRounds, runRounds } from './watch-rounds.ts';

/* In watch mode, Node.js posts messages of its own on the channels of threads and child processes. */

const program = fileURLToPath(new URL('./watched-program.js', import.meta.url));

for (const flags of [['--watch'], ['--test', '--watch']]) {
  test.serial(
    `an embedded server and a test cluster lose nothing under node ${flags.join(' ')}`,
    async t => {
      const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
      const resultFile = join(cwd, 'result.json');
      const [port] = await freePorts(1);
      const env = { ...process.env, RESULT_FILE: resultFile, SERVER_PORT: `${port}` };
      const watcher = spawn(process.execPath, [...flags, program], { cwd, env });
      t.teardown(() => stopChild(watcher).then(() => rmSync(cwd, { recursive: true })));
      let output = '';
      for (const stream of [watcher.stdout, watcher.stderr])
        stream.on('data', text => (output += text));
      await until('the result', () => existsSync(resultFile), 120_000).catch(() => t.fail(output));
      const expected = { ...expectedRounds, result: 'done', errors: [] };
      t.deepEqual(JSON.parse(readFileSync(resultFile, 'utf8')), {
        embedded: expected,
        child: expected,
      });
    },
  );
}

test.serial('a server of the CLI compresses its archive under node --watch', async t => {
  const cluster = await TestCluster.create(t, { count: 1, hasDatabase: true });
  cluster.startServer('n0', ['--watch']);
  cluster.startGateway();
  await cluster.leader();
  t.deepEqual(await runRounds(cluster.url), expectedRounds);
  const files = listArchive(cluster.directoryOf('n0'));
  t.deepEqual(
    files.map(({ sizeBytes, plainBytes }) => sizeBytes < plainBytes),
    expectedRounds.snapshots.map(() => true),
  );
});

test.serial('a server whose thread exits archives plain frames, and says so', async t => {
  const cluster = await TestCluster.create(t, { count: 1 });
  const preload = join(cluster.folder, 'preload.cjs');
  writeFileSync(preload, "if (!require('node:worker_threads').isMainThread) process.exit(1);");
  cluster.startServer('n0', ['--require', preload]);
  cluster.startGateway();
  await cluster.leader();
  t.deepEqual(await runRounds(cluster.url), expectedRounds);
  await until('the warning', () => /without compression.*code 1/.test(cluster.output('n0')));
});

test.serial(
  'blocks that 0.11.0 misplaced count as damage, and heal from a peer or a backup',
  async t => {
    const cluster = await TestCluster.start(t);
    await awaitGreen(cluster);
    for (let batch = 0; batch < 4; batch += 1) await appendOrders(cluster, 1000, 1000 * batch);
    await takeSnapshots(cluster);
    const run = async (...args: string[]) => {
      const { code, stderr } = await runCli([...args, '--config', 'client.json'], {
        cwd: cluster.folder,
      });
      t.is(code, 0, stderr);
    };
    await run('backup', 'all.backup');
    await cluster.kill(...cluster.ids);
    // All servers lack the third batch, and one also the fourth.
    for (const id of cluster.ids) {
      const [{ path = '' } = {}] = listArchive(cluster.directoryOf(id));
      for (const position of id === 'n0' ? [2, 3] : [2])
        writeFileSync(path, await misplaceBlock(readFileSync(path), position));
      cluster.startServer(id);
    }
    for (const id of cluster.ids) await awaitCondition(cluster, 'corruptFiles', id);
    await until('the repair from a peer', () =>
      /restored journal entries 3001 to 4000/.test(cluster.output('n0')),
    );
    await cluster.leader();
    t.like((await cluster.get('/v1/entries?from=2001')).body, { code: 'unreadable' });
    await run('journal', 'repair', '--from', 'all.backup');
    for (const id of cluster.ids)
      t.deepEqual(await awaitOrders(cluster, id, 4000), createOrders(4000));
    await awaitGreen(cluster);
  },
);
