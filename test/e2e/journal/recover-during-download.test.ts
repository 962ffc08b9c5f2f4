import test from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import { hasPartialDownload, listArchive } from '../../fixtures/archive-files.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { awaitGreen, takeSnapshots } from '../../fixtures/cluster-operations.ts';
import {
  appendLogs,
  appendOrders,
  createOrders,
  readOrders,
} from '../../fixtures/orders-and-logs.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

test('recover ends the archive at the state of a follower that stopped during a download', async t => {
  const cluster = await TestCluster.start(t, {
    hasProxies: true,
    linkBytesPerSecond: 5 * mebibyte,
  });
  const directory = cluster.directoryOf('n2');
  await awaitGreen(cluster);
  await appendOrders(cluster, 100);
  await cluster.entriesPerServer();
  await takeSnapshots(cluster);
  await cluster.kill('n2');
  await cluster.leader();
  // The download completes its first file after 16 MiB, and needs over a second for the rest.
  await appendLogs(cluster, 24);
  await takeSnapshots(cluster);
  cluster.startServer('n2');
  await until('the first downloaded file', () => listArchive(directory).length > 1, 60_000);
  await cluster.kill(...cluster.ids, 'client');
  t.true(hasPartialDownload(directory));
  const lastSeq = listArchive(directory).at(-1)?.lastSeq;

  await cluster.planMembers(['n2']);
  cluster.writeConfigFiles('n2', 'client');
  const args = ['recover', directory, '--config', 'n2.json', '--yes'];
  const { code, stdout, stderr } = await runCli(args, { cwd: cluster.folder });
  t.is(code, 0, stderr);
  cluster.startServer('n2');
  cluster.startGateway();
  await cluster.leader();
  await appendOrders(cluster, 50, 100);
  t.deepEqual(await readOrders(cluster), createOrders(150));
  await takeSnapshots(cluster);
  t.deepEqual(await readOrders(cluster), createOrders(150));
  t.is(listArchive(directory).at(-1)?.lastSeq, (await cluster.entries()).at(-1)?.seq);
  t.regex(stdout, new RegExp(`\\b101 to ${lastSeq}\\b`));
});
