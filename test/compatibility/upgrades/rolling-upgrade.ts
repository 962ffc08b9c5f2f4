import type { ExecutionContext } from 'ava';
import { featureLevels, supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingRelease } from '../../fixtures/release-build.ts';
import type { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { runCli } from '../../security/run-cli.ts';
import { type Release, releases } from '../release-table.ts';
import { FollowingBackup } from './following-backup.ts';
import { LoadedCluster } from './loaded-cluster.ts';

/** Declares the test that upgrades a cluster of a release to the current build. */
export function testRollingUpgrade(version: Release): void {
  testUnless(missingRelease(version))(
    `a rolling upgrade from ${version} under load stays available and loses no acknowledged write`,
    t => upgradeFrom(t, version),
  );
}

async function upgradeFrom(t: ExecutionContext, version: Release): Promise<void> {
  const loaded = await LoadedCluster.start(t, version);
  const { cluster, hasExtensions } = loaded;
  const hasBackup = releases[version].featureLevel >= featureLevels.journalStreams;
  const backup = hasBackup ? new FollowingBackup(t, cluster) : undefined;
  await backup?.restart(version);
  await loaded.restart('n0');
  await loaded.lead('n0');
  await loaded.writeAll('new-leader');
  if (!hasExtensions) await expectNoNonVoters(t, cluster, /upgrade n1, .*upgrade n2, /);
  // Until the last server is upgraded, a downgrade must work: the release can still read the data
  // that the new build wrote.
  await loaded.restart('n0', version);
  await loaded.restart('n0');
  await loaded.restart('n1');
  await loaded.lead('n2');
  await loaded.writeAll('old-leader');
  if (hasExtensions) await loaded.restart('n3');
  else await expectNoNonVoters(t, cluster, /upgrade n2/);
  t.true(await loaded.hasLevel(releases[version].featureLevel));
  await loaded.restart('n2');
  await until('the new feature level', () => loaded.hasLevel(supportedFeatureLevel));
  await loaded.writeAll('old-gateway');
  await loaded.restartGateway();
  await backup?.restart();
  await loaded.writeAll('after');
  await loaded.check();
  await backup?.checkRestore();
}

/** Checks that the cluster refuses to add a non-voter, with a message that matches `message`. */
async function expectNoNonVoters(t: ExecutionContext, cluster: TestCluster, message: RegExp) {
  const [port] = await freePorts(1);
  const line = `member add n3 localhost:${port} --non-voter --no-wait --config client.json`;
  await t.throwsAsync(runCli(cluster.folder, line), { message });
}
