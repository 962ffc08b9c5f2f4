import { readFileSync } from 'node:fs';
import test from 'ava';
import { Coverage } from '../../src/simulation/core/coverage.ts';
import { findFailures, gateSeedsPath, requiredCoverage } from './fixed-seeds.ts';

test('the seeds of the gate violate no invariant, and reach every required counter', async t => {
  t.timeout(12 * 3_600_000);
  const seeds = readFileSync(gateSeedsPath, 'utf8').trim().split('\n').map(Number);
  const coverage = new Coverage();
  t.deepEqual(await findFailures(seeds, report => coverage.add(report.coverage)), []);
  t.deepEqual(
    requiredCoverage.filter(name => coverage.count(name) === 0),
    [],
    'choose the seeds again with "npm run seeds"',
  );
});
