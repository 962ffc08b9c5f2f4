import { join } from 'node:path';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { listArchive } from '../../fixtures/archive-files.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import {
  awaitGreen,
  beginReplacement,
  call,
  restoreInto,
  takeSnapshots,
} from '../../fixtures/cluster-operations.ts';
import { findFilesWith } from '../../fixtures/find-text.ts';
import { createAccessLog } from '../../fixtures/log-lines.ts';
import { readPrefix } from '../../fixtures/orders-and-logs.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

/** The last release that writes only plain files. */
const release = '0.10.0';

const readKept = async (cluster: TestCluster, server?: string): Promise<unknown[]> =>
  (await readPrefix(cluster, 'kept', server)).map(({ data }) => data);

testUnless(missingRelease(release))(
  `plain files of ${release} and compressed ones survive a download, a backup, a restore and an erasure together`,
  async t => {
    const { main } = buildRelease(release);
    const cluster = await TestCluster.start(t, {}, main);
    const expected: unknown[] = [];
    /** Fills more than a small file, which a rewrite of its neighbour would absorb. */
    const writeFile = async (streams: readonly string[]): Promise<void> => {
      for (let batch = 0; batch < 12; batch += 1) {
        for (const stream of streams) {
          const lines = createAccessLog(expected.length, 500).map(line => ({
            ...line,
            of: stream,
          }));
          await call(cluster, 'POST', `/put_all?stream=${stream}`, lines);
          if (stream === 'kept') expected.push(...lines);
        }
      }
      await takeSnapshots(cluster);
    };
    const listFormats = (id: string): string[] =>
      listArchive(cluster.directoryOf(id)).map(file =>
        file.sizeBytes < file.plainBytes ? 'compressed' : 'plain',
      );
    await writeFile(['kept']);
    await writeFile(['kept', 'secret-customer']);
    await cluster.kill(...cluster.ids, 'client');
    for (const id of cluster.ids) cluster.startServer(id);
    cluster.startGateway();
    await awaitGreen(cluster);
    await until('the new level', async () =>
      (await cluster.view()).members.every(
        member => member.command_level === supportedFeatureLevel,
      ),
    );
    await writeFile(['kept', 'secret-customer']);
    t.deepEqual(listFormats('n0'), ['plain', 'plain', 'compressed']);
    t.is(
      findFilesWith(cluster.directoryOf('n0'), '"of":"secret-customer"').filter(name =>
        name.endsWith('.jrn'),
      ).length,
      2,
    );

    await call(cluster, 'POST', '/v1/entries/trim', { stream: 'secret-customer' });
    await call(cluster, 'POST', '/v1/snapshots', { erase: true });
    t.deepEqual(findFilesWith(join(cluster.folder, 'data'), '"of":"secret-customer"'), []);
    t.deepEqual(listFormats('n0'), ['plain', 'compressed', 'compressed']);

    await cluster.kill('n2');
    cluster.wipe('n2');
    cluster.startServer('n2');
    await beginReplacement(cluster, 'n2');
    await until(
      'the download',
      async () => (await readKept(cluster, 'n2').catch(() => [])).length > 0,
      60_000,
    );
    await awaitGreen(cluster);
    for (const id of cluster.ids) t.deepEqual(await readKept(cluster, id), expected, id);

    const file = join(cluster.folder, 'mixed.backup');
    const backup = await runCli(['backup', file, '--config', join(cluster.folder, 'client.json')]);
    t.is(backup.code, 0, backup.stderr);
    const copy = await TestCluster.create(t, { count: 1 });
    await restoreInto(copy, file);
    t.deepEqual(await readKept(copy), expected);
    t.true(
      listArchive(copy.directoryOf('n0')).every(
        ({ sizeBytes, plainBytes }) => sizeBytes < plainBytes / 3,
      ),
    );
  },
);
