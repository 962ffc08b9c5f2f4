import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { findMismatches } from './patterns.ts';
import {
  archiveName,
  backUp,
  pointsName,
  type RecordedPoint,
  readPatterns,
  runOnTarget,
} from './recorded-target.ts';
import { listRecordedReleases } from './release-files.ts';
import { releases } from './release-table.ts';
import { undoSkip } from './skipped-numbers.ts';

type Verification = { ranges: { first_index: number; last_index: number }[] };

async function start(cluster: TestCluster): Promise<void> {
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();
}

async function checkRestore(t: ExecutionContext, source: TestCluster, point: RecordedPoint) {
  const restored = await TestCluster.create(t, { count: 1 });
  const config = join(restored.folder, 'n0.json');
  await runOnTarget(source, ['restore', '--index', `${point.index}`, '--config', config]);
  await start(restored);
  const newest = await restored.get<{ entries: { seq: number }[] }>(
    '/v1/entries?order=descend&limit=1',
  );
  const lastKept = newest.body.entries[0]?.seq ?? 0;
  const actual = undoSkip(await readPatterns(restored), lastKept);
  t.deepEqual(findMismatches(point.exchanges, actual, `at ${point.index} `), []);
  await restored.kill('n0', 'client');
}

for (const release of listRecordedReleases()) {
  if (release.featureLevel < releases['0.7.0'].featureLevel) continue;
  test.serial(
    `a continuous backup of release ${release.version} restores whole, and can be continued`,
    async t => {
      const cluster = await TestCluster.create(t, { count: 1 });
      release.unpackDataDirectory(cluster.folder, archiveName);
      const points = release.readJsonLines<RecordedPoint>(pointsName);
      const verify = async () =>
        (await runOnTarget<Verification>(cluster, ['restore', '--dry-run'])).ranges.map(range => [
          range.first_index,
          range.last_index,
        ]);
      const [base, log, gap, tail] = points.map(({ index }) => index);
      t.deepEqual(await verify(), [
        [base, log],
        [gap, tail],
      ]);

      await start(cluster);
      const append = () => cluster.put([{ name: 'new' }], {}, '/put_all?stream=orders/1');
      await until('the upgrade', async () => (await append()).status === 200);
      const newest = { index: await backUp(cluster), exchanges: await readPatterns(cluster) };
      await cluster.kill('n0', 'client');
      t.is((await verify()).at(-1)?.[1], newest.index);
      const rangeEnds = points.filter(({ index }) => index === log || index === tail);
      for (const point of [...rangeEnds, newest]) await checkRestore(t, cluster, point);
    },
  );
}
