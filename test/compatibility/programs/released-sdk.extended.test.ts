import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingRelease } from '../../fixtures/release-build.ts';
import { pastReleases, type Release } from '../release-table.ts';
import { runOwnTest } from './own-tests.ts';

const release = pastReleases.at(-1) as Release;

for (const entryPoint of ['client', 'jobs', 'bullmq']) {
  const file = `test/sdk/${entryPoint}/conformance.extended.test.ts`;
  testUnless(missingRelease(release))(
    `gossip-raft/${entryPoint} of ${release} passes its conformance tests against current servers`,
    t => runOwnTest(t, { release, file }, 'released'),
  );
}
