import test from 'ava';
import { createTotals } from '../../src/simulation/totals.ts';
import { findFailures, groupFixedSeeds } from './fixed-seeds.ts';

for (const [index, seeds] of groupFixedSeeds().entries())
  test.serial(`part ${index + 1}: safety and liveness hold with injected faults`, async t => {
    const totals = createTotals();
    t.deepEqual(await findFailures(seeds, report => totals.add(report)), []);
    t.is(totals.seeds, seeds.length);
    t.true(totals.events >= 5000 * seeds.length, `${totals.events} events`);
  });
