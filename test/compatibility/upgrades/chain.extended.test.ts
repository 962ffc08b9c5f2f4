import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingHistory } from '../../fixtures/release-build.ts';
import { until } from '../../fixtures/until.ts';
import type { Release } from '../release-table.ts';
import { LoadedCluster } from './loaded-cluster.ts';
import { chainedReleases } from './upgraded-releases.ts';

testUnless(missingHistory())(
  `a current server follows, leads and is rolled back while its cluster is upgraded through ${chainedReleases.join(', ')}`,
  async t => {
    t.timeout(chainedReleases.length * 240_000);
    // A build blocks the event loop, so none may happen while the clients run.
    for (const release of chainedReleases) buildRelease(release);
    const loaded = await LoadedCluster.start(t, chainedReleases[0] as Release);
    for (const id of ['n3', 'n0']) await loaded.restart(id);
    for (const [index, release] of chainedReleases.entries()) {
      await loaded.lead('n1');
      if (index === 0) await loaded.writeAll('old-leader');
      else await loaded.useRelease(release);
      await loaded.lead('n0');
      await loaded.writeAll(`new-leader-${index}`);
      await loaded.restart('n0', release);
      await loaded.restart('n0');

      // After the last release, `next` is undefined and selects the current build.
      const next = chainedReleases[index + 1];
      for (const id of ['n1', 'n2']) await loaded.restart(id, next);
      await loaded.restartGateway(next);
    }
    await until('the new feature level', () => loaded.hasLevel(supportedFeatureLevel));
    await loaded.writeAll('after');
    await loaded.check();
  },
);
