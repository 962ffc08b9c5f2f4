import test from 'ava';
import { Coverage } from '../../src/simulation/core/coverage.ts';
import { optionsForSeed } from '../../src/simulation/options-for-seed.ts';
import { runSeed } from '../../src/simulation/run-seed.ts';
import { seedRange } from '../../src/simulation/run-seeds.ts';

const requiredCoverage = [
  'divergence planted on a leader',
  'divergence planted on a follower',
  'divergence planted on a non-voter',
  'divergence planted in a snapshot',
  'steppedDown: diverged',
  'repairFinished',
];

test('a leader, a follower and a non-voter with a planted divergence are repaired despite other faults', async t => {
  t.timeout(120_000);
  const coverage = new Coverage();
  const listMissing = (): string[] => requiredCoverage.filter(name => coverage.count(name) === 0);
  for (const seed of seedRange({ from: 1, count: 5000 })) {
    const { faultKinds, nonVoterCount = 0, serverCount } = optionsForSeed(seed);
    if (!faultKinds.includes('diverge') || nonVoterCount === 0 || serverCount - nonVoterCount < 3)
      continue;
    const outcome = await runSeed(seed);
    t.is(outcome.type, 'passed', `replay: npm run simulate -- --seed ${seed}`);
    if (outcome.type === 'passed') coverage.add(outcome.report.coverage);
    if (listMissing().length === 0) break;
  }
  t.deepEqual(listMissing(), []);
});
