import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { pastReleases, type Release, releases } from '../release-table.ts';

/** The first release that can be upgraded one server at a time. */
export const oldestRelease: Release = '0.3.0';

/** Only an upgrade from a lower feature level raises the level under load. */
export const previousLevelRelease = pastReleases.findLast(
  release => releases[release].featureLevel < supportedFeatureLevel,
) as Release;

/** The other releases after the oldest one. */
export const chainedReleases = pastReleases
  .slice(pastReleases.indexOf(oldestRelease) + 1)
  .filter(release => release !== previousLevelRelease);
