import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { listArchive } from '../../fixtures/archive-files.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { awaitGreen, call, takeSnapshots } from '../../fixtures/cluster-operations.ts';
import {
  appendLogs,
  appendOrders,
  createOrders,
  readOrders,
} from '../../fixtures/orders-and-logs.ts';
import { missingNamespaces, testUnless } from '../../fixtures/prerequisites.ts';
import { mountSmallDisk } from '../../fixtures/small-disk.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

const test = testUnless(missingNamespaces());

/** Starts three servers, of which the follower n2 has a disk of 24 MiB. */
async function startCluster(t: ExecutionContext) {
  const disk = mountSmallDisk(t, 24);
  const cluster = await TestCluster.create(t);
  const directory = cluster.directoryOf('n2');
  mkdirSync(join(cluster.folder, 'data'));
  symlinkSync(disk, directory);
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  await awaitGreen(cluster);
  if ((await cluster.leader()) === 'n2')
    await call(cluster, 'POST', '/v1/leader/transfer', { to: 'n0' });
  return { cluster, disk, directory };
}

test('recover refuses a full follower that has deleted by a later trim, or declares those entries lost', async t => {
  const { cluster, disk, directory } = await startCluster(t);
  await call(cluster, 'POST', '/put_all?stream=account', Array(60).fill({ note: 'early' }));
  await call(cluster, 'POST', '/put_all?stream=account', Array(40).fill({ note: 'late' }));
  await appendOrders(cluster, 10);
  await cluster.entriesPerServer();
  await takeSnapshots(cluster);
  const [original] = listArchive(disk);
  await appendLogs(cluster, 30);
  await call(cluster, 'POST', '/v1/entries/trim', { stream: 'account', before: 61 });
  const isReplaced = (): boolean => listArchive(disk).every(({ path }) => path !== original?.path);
  await until('n2 to delete the trimmed entries', isReplaced, 60_000);
  await cluster.kill(...cluster.ids, 'client');

  rmSync(directory);
  cpSync(disk, directory, { recursive: true, filter: path => !path.includes('.gossip-raft-') });
  await cluster.planMembers(['n2']);
  cluster.writeConfigFiles('n2', 'client');
  const run = (...args: string[]) => runCli(args, { cwd: cluster.folder });
  const recover = ['recover', directory, '--config', 'n2.json', '--yes'];
  const refused = await run(...recover);
  t.is(refused.code, 1);
  t.regex(refused.stdout, /\b1 to 60\b/);
  t.regex(refused.stderr, /--declare-lost/);
  t.is((await run('export', directory, 'export.jsonl')).code, 1);

  const { code, stderr } = await run(...recover, '--declare-lost');
  t.is(code, 0, stderr);
  cluster.startServer('n2');
  cluster.startGateway();
  await cluster.leader();
  const load = (after: number) =>
    cluster.get<{ code?: string; entries?: unknown[] }>(
      `/v1/entries?stream=account&after=${after}`,
    );
  t.is((await load(0)).body.code, 'forgotten');
  t.is((await load(60)).body.entries?.length, 40);
  t.deepEqual(await readOrders(cluster), createOrders(10));
});

test('writes resume beside a full follower after the other one loses its log and the leader restarts', async t => {
  const { cluster } = await startCluster(t);
  await appendOrders(cluster, 10);
  await appendLogs(cluster, 30);
  await until('n2 to fill up', async () =>
    (await cluster.view()).reason.includes('n2 has no disk'),
  );
  const lossy = (await cluster.leader()) === 'n0' ? 'n1' : 'n0';
  await cluster.kill('n0', 'n1');
  const directory = cluster.directoryOf(lossy);
  for (const name of readdirSync(directory))
    if (name.endsWith('.wal')) rmSync(join(directory, name));
  for (const id of ['n0', 'n1']) cluster.startServer(id);
  const write = async () => (await cluster.send('PUT', '/v1/kv/key', '1')).status < 300;
  await until('a write to succeed', write, 60_000);
  t.regex(cluster.output(lossy), /log recovered/);
  t.deepEqual(await readOrders(cluster), createOrders(10));
});
