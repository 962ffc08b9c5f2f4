import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

const limits = { snapshotIntervalBytes: 20_000, tailMaxBytes: 5000 };

const waitForMoreAcks = (writers: Writers, count: number): Promise<unknown> => {
  const target = writers.ackedCount + count;
  return until(`${count} more acknowledged entries`, () => writers.ackedCount >= target);
};

/** Returns the first index of each of a server's log files. */
const logFiles = (cluster: TestCluster, id: string): number[] =>
  readdirSync(join(cluster.folder, 'data', id)).flatMap(name => {
    const digits = /^log-(\d+)\.wal$/.exec(name)?.[1];
    return digits === undefined ? [] : [Number(digits)];
  });

const isCompacted = (cluster: TestCluster, id: string): boolean =>
  Math.min(...logFiles(cluster, id)) > 1;

test.serial('a server that missed compacted entries catches up from a snapshot', async t => {
  const cluster = await TestCluster.start(t, { limits });
  const writers = new Writers(cluster);
  await cluster.send('PUT', '/v1/kv/early', 'kept');
  await waitForMoreAcks(writers, 40);
  const offline = cluster.ids.find(id => !cluster.output(id).includes('election won')) ?? '';
  await cluster.kill(offline);
  const online = cluster.ids.filter(id => id !== offline);
  await until('the other servers to compact their logs', () =>
    online.every(id => isCompacted(cluster, id)),
  );
  await waitForMoreAcks(writers, 40);
  cluster.startServer(offline);
  await until('the snapshot to be installed', () =>
    cluster.output(offline).includes('installed a snapshot at'),
  );
  await cluster.waitForHealth('GREEN');
  await waitForMoreAcks(writers, 40);
  // A restart must also work from the snapshot and archive received from a peer.
  await cluster.kill(...cluster.ids);
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.waitForHealth('GREEN');
  await waitForMoreAcks(writers, 40);
  await writers.stop();
  await writers.check(t);
  for (const id of cluster.ids) {
    const key = await cluster.send('GET', `/v1/kv/early?consistency=local&server=${id}`);
    t.is(key.body, 'kept', id);
  }
});

test.serial('entries appended after an installed snapshot survive a restart', async t => {
  const cluster = await TestCluster.start(t, { limits });
  const writers = new Writers(cluster);
  await waitForMoreAcks(writers, 40);
  const offline = cluster.ids.find(id => !cluster.output(id).includes('election won')) ?? '';
  await cluster.kill(offline);
  await until('the other servers to compact their logs', () =>
    cluster.ids.every(id => id === offline || isCompacted(cluster, id)),
  );
  await writers.stop();
  cluster.startServer(offline);
  await until('the snapshot to be installed', () =>
    cluster.output(offline).includes('installed a snapshot at'),
  );
  // Too few entries to trigger a local snapshot.
  for (let number = 0; number < 10; number += 1) await cluster.put([{ number }]);
  const entries = await cluster.entries();
  for (let iteration = 0; iteration < 2; iteration += 1) {
    const entriesPerServer = await cluster.entriesPerServer();
    for (const serverEntries of entriesPerServer) t.deepEqual(serverEntries, entries);
    await cluster.kill(offline);
    const { index } = (await cluster.put([{ time: iteration }])).body as { index: number };
    entries.push(...(await cluster.entries()).slice(entries.length));
    cluster.startServer(offline);
    const log = new RegExp(`up to entry ${index} of`);
    await until('the server to pull the new entry', () => log.test(cluster.output(offline)));
    t.is(
      cluster.output(offline).split('installed a snapshot at').length,
      2,
      'only one snapshot is installed',
    );
  }
});

test.serial('a new member installs a snapshot when the log is compacted', async t => {
  const cluster = await TestCluster.start(t, { limits });
  const writers = new Writers(cluster);
  await until('all logs to be compacted', () => cluster.ids.every(id => isCompacted(cluster, id)));
  // Restart, so that no server still has the compacted entries in memory.
  await cluster.kill(...cluster.ids);
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.waitForHealth('GREEN');
  await cluster.resize(['n0', 'n1', 'n2', 'n3']);
  t.true(cluster.output('n3').includes('installed a snapshot at'));
  await waitForMoreAcks(writers, 40);
  await writers.stop();
  await writers.check(t);
});

test.serial(
  'the oldest journal entries are deleted beyond the retention size limit, and GET /v1/entries reports the oldest one left',
  async t => {
    const cluster = await TestCluster.start(t, { limits, retention: { entriesMaxBytes: 30_000 } });
    const writers = new Writers(cluster);
    type Page = { entries: { seq: number }[]; first_kept: number; last: number };
    const page = await until('the first entries are dropped', async () => {
      const { body } = await cluster.get<Page>('/v1/entries?limit=10');
      return body.first_kept > 1 ? body : undefined;
    });
    await writers.stop();
    t.is(page.entries[0]?.seq, page.first_kept);
    t.true(page.last > page.first_kept);
  },
);
