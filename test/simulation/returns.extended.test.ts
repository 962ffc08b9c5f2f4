import test from 'ava';
import { Coverage } from '../../src/simulation/core/coverage.ts';
import { runReturns } from '../../src/simulation/restore/run-returns.ts';

const requiredCoverage = [
  'recovered again from the same server',
  'recovered again from another server',
  'first successor kept running',
  'successor first',
  'old servers first',
  'old leader avoided',
  'old leader stopped',
  'old server stopped',
];

test('old servers that return after a recovery acknowledge no write once the successor is reachable', async t => {
  const coverage = new Coverage();
  for (let seed = 1; seed <= 20; seed += 1)
    await t.notThrowsAsync(
      async () => coverage.add(await runReturns(seed)),
      `replay: runReturns(${seed})`,
    );
  t.deepEqual(
    requiredCoverage.filter(name => coverage.count(name) === 0),
    [],
  );
});
