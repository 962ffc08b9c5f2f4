import { existsSync } from 'node:fs';
import test from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { machines } from '../../src/machines/runtime/registry.ts';
import { generateSamples } from './encodings.ts';
import { describeOperationRules } from './operation-rules.ts';
import { listRecordedReleases } from './release-files.ts';

/* These rules are replicated behaviour. Change one only from a new feature level on. */

const name = 'operation-rules.tsv';
const releases = listRecordedReleases().filter(release => existsSync(release.path(name)));

test('every release from 0.5.0 on pins the rules of its operations', t => {
  const unpinned = listRecordedReleases()
    .filter(release => !existsSync(release.path(name)))
    .map(({ version }) => version);
  t.deepEqual(unpinned, ['0.3.0', '0.4.0']);
});

test('the rules of every operation of this build can be pinned', t => {
  const samples = [...generateSamples()];
  const operationCount = samples.filter(([name]) => name?.startsWith('operation ')).length;
  t.is(describeOperationRules(samples, supportedFeatureLevel).length, 1 + operationCount);
});

for (const release of releases) {
  test(`every operation of release ${release.version} has the same rules at each of its feature levels`, t => {
    const lines = release.readLines(name);
    const [heading = [], ...samples] = lines.map(line => line.split('\t'));
    t.deepEqual(describeOperationRules(samples, Number(heading[1])), lines);
  });

  // A server of that release would stop at an entry that its own feature level allows.
  test(`an operation or condition that release ${release.version} lacks needs a higher feature level`, t => {
    const released = new Set(release.readLines('encodings.tsv').map(line => line.split('\t')[0]));
    const tooOld = machines.flatMap(({ name: machine, since, operations, conditions }) =>
      Object.entries({ operation: operations, condition: conditions }).flatMap(([kind, rules]) =>
        Object.entries<{ readonly since?: number }>(rules)
          .filter(([, rule]) => (rule.since ?? since) <= release.featureLevel)
          .map(([key]) => `${kind} ${machine}.${key} input`),
      ),
    );
    t.deepEqual(
      tooOld.filter(codec => !released.has(codec)),
      [],
    );
  });
}
