import test from 'ava';
import { Coverage } from '../../src/simulation/core/coverage.ts';
import { readerKinds } from '../../src/simulation/restore/reader-kinds.ts';
import { runRestores } from '../../src/simulation/restore/run-restores.ts';

const requiredCoverage = [
  'reader of an unknown history',
  'reader past the shared history',
  'reader within the shared history',
  ...readerKinds
    .filter(({ name }) => name !== 'rebuild')
    .flatMap(({ name }) => [name, `${name}-with-history`])
    .flatMap(name => [`${name} told of a restore`, `${name} continued`]),
  'rebuild continued',
  'page served by a follower',
  'crashed between effects',
  'snapshotInstalled',
];

test('clients that outlive restores in any order are never misled, despite faults', async t => {
  const coverage = new Coverage();
  for (let seed = 1; seed <= 20; seed += 1)
    await t.notThrowsAsync(
      async () => coverage.add(await runRestores(seed)),
      `replay: runRestores(${seed})`,
    );
  t.deepEqual(
    requiredCoverage.filter(name => coverage.count(name) === 0),
    [],
  );
});
