import { servedLevelMin, supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingRelease } from '../../fixtures/release-build.ts';
import { until } from '../../fixtures/until.ts';
import { isPastRelease, releases } from '../release-table.ts';
import { FollowingBackup } from './following-backup.ts';
import { LoadedCluster } from './loaded-cluster.ts';

const servedReleases = Object.keys(releases)
  .filter(isPastRelease)
  .filter(release => releases[release].featureLevel >= servedLevelMin);

for (const release of servedReleases)
  testUnless(missingRelease(release))(
    `a rolling upgrade from ${release} under load fails no call and loses no acknowledged write`,
    async t => {
      // On busy cores, one upgrade takes longer than AVA waits for a result by default.
      t.timeout(15 * 60_000);
      const loaded = await LoadedCluster.start(t, release);
      const backup = new FollowingBackup(t, loaded.cluster);
      await backup.restart(release);
      await loaded.restart('n0');
      await loaded.lead('n0');
      await loaded.writeAll('new-leader');
      // Until the last server is upgraded, a downgrade must work: the release can still read the data
      // that the new build wrote.
      await loaded.restart('n0', release);
      await loaded.restart('n0');
      await loaded.restart('n1');
      await loaded.lead('n2');
      await loaded.writeAll('old-leader');
      await loaded.restart('n3');
      t.true(await loaded.hasLevel(releases[release].featureLevel));
      await loaded.restart('n2');
      await until('the new feature level', () => loaded.hasLevel(supportedFeatureLevel));
      await loaded.writeAll('old-gateway');
      await loaded.upgradeGateway();
      await backup.restart();
      await loaded.writeAll('after');
      await loaded.check();
      await backup.checkRestore();
    },
  );
