import { readFileSync } from 'node:fs';
import test from 'ava';
import { version } from '../../src/common/platform/package.ts';
import { listRecordedReleases } from './release-files.ts';
import { isPastRelease, releases } from './release-table.ts';

const changelog = readFileSync('CHANGELOG.md', 'utf8');
const recorded = listRecordedReleases().map(release => release.version);

test('the version is a recorded release without unreleased changes, or the next one with "-dev"', t => {
  const hasUnreleasedChanges = changelog.includes('\n## Unreleased\n');
  t.is(recorded.includes(version), !hasUnreleasedChanges, 'see "Releasing" in CONTRIBUTING.md');
  t.is(version.endsWith('-dev'), hasUnreleasedChanges);
  t.false(recorded.some(release => version === `${release}-dev`));
});

test('the changelog has a section for each recorded release', t => {
  for (const release of recorded) t.true(changelog.includes(`\n## ${release}\n`), release);
});

test('the release table has every recorded release before this version, and the changelog names the same commits', t => {
  t.deepEqual(
    recorded.filter(release => release !== version && !isPastRelease(release)),
    [],
  );
  for (const [release, { commit }] of Object.entries(releases)) {
    t.true(changelog.includes(`\n## ${release}\n\nCommit \`${commit.slice(0, 7)}`), release);
  }
});
