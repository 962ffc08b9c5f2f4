import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { findFilesWith } from '../fixtures/find-text.ts';
import { createNoise } from '../fixtures/log-lines.ts';
import { missingNamespaces, testUnless } from '../fixtures/prerequisites.ts';
import { mountSmallDisk } from '../fixtures/small-disk.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const hourMs = 3_600_000;
const secret = 'erase-me';
const testOnSmallDisk = testUnless(missingNamespaces());

/** Appends an entry with a timestamp `ageMs` in the past, and restarts with the right clock. */
async function startWithOldEntry(cluster: TestCluster, ageMs: number): Promise<void> {
  const preload = join(cluster.folder, 'earlier.mjs');
  writeFileSync(preload, `const now = Date.now; Date.now = () => now() - ${ageMs};`);
  cluster.startServer('n0', [`--import=${pathToFileURL(preload)}`]);
  cluster.startGateway();
  await cluster.leader();
  await cluster.put([{ text: secret }]);
  await cluster.kill('n0');
  cluster.startServer('n0');
}

const findSecret = (cluster: TestCluster) => findFilesWith(join(cluster.folder, 'data'), secret);
const readEntries = (cluster: TestCluster) =>
  until('a read', () => cluster.entries(undefined, 1, true).catch(() => undefined));

test('a server deletes an entry that expired while it was down, without any write', async t => {
  const cluster = await TestCluster.create(t, { count: 1, retention: { entriesMaxHours: 1 } });
  await startWithOldEntry(cluster, 3 * hourMs);
  await until('the entry to leave the disk', () => findSecret(cluster).length === 0);
  t.deepEqual(await readEntries(cluster), []);
  t.like((await cluster.put([{}])).body, { first: 2 });
});

test('an idle server deletes an entry when it expires', async t => {
  const cluster = await TestCluster.create(t, { count: 1, retention: { entriesMaxHours: 1 } });
  await startWithOldEntry(cluster, hourMs - 15_000);
  t.is((await readEntries(cluster)).length, 1);
  t.is(findSecret(cluster).length, 1);
  await until('the entry to leave the disk', () => findSecret(cluster).length === 0, 40_000);
  t.deepEqual(await readEntries(cluster), []);
});

for (const remedy of ['a size limit and a restart', 'a trim'] as const) {
  testOnSmallDisk(`${remedy} frees a disk that the journal has filled`, async t => {
    const root = join(mountSmallDisk(t, 48), 'data');
    const limits = { snapshotIntervalBytes: 4 * mebibyte };
    const cluster = await TestCluster.create(t, { count: 1, limits });
    mkdirSync(root);
    symlinkSync(root, join(cluster.folder, 'data'));
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.leader();
    await cluster.put([{ text: secret }]);
    const append = async () => (await cluster.put([{ text: createNoise(250_000) }])).status;
    await until('the disk to be full', async () => (await append()) === 507, 60_000);

    if (remedy === 'a trim') {
      t.is((await cluster.send('POST', '/v1/entries/trim', '{"olderThanMs":1}')).status, 200);
    } else {
      await cluster.kill('n0');
      const path = join(cluster.folder, 'n0.json');
      const retention = { entriesMaxBytes: 4 * mebibyte };
      const configuration = JSON.parse(await readFile(path, 'utf8'));
      await writeFile(path, JSON.stringify({ ...configuration, retention }));
      cluster.startServer('n0');
    }
    await until('writes to resume', async () => (await append()) === 200);
    await until('the entry to leave the disk', () => findFilesWith(root, secret).length === 0);
    t.is((await cluster.send('POST', '/v1/snapshots', '{"erase":true}')).status, 200);
  });
}
