import test from 'ava';
import { seedRange } from '../../src/simulation/run-seeds.ts';
import { createTotals } from '../../src/simulation/totals.ts';
import { findFailures, listServiceSeeds, requiredCoverage } from './fixed-seeds.ts';

const seedCount = 2000;
const serviceSeedCount = 60;

test.serial('safety and liveness hold for 2,000 simulation seeds with injected faults', async t => {
  // The timeout is long because this test shares the CPU with the end-to-end tests.
  t.timeout(7_200_000);
  const totals = createTotals();
  const startedAt = performance.now();
  const seeds = [
    ...seedRange({ from: 1, count: seedCount }),
    ...listServiceSeeds(serviceSeedCount),
  ];
  t.deepEqual(await findFailures(seeds, report => totals.add(report)), []);
  t.is(totals.seeds, seedCount + serviceSeedCount);
  const seconds = (performance.now() - startedAt) / 1000;
  t.log(
    `${totals.seeds} seeds, ${totals.events} events (${Math.round(totals.events / seconds)}/s), ` +
      `${totals.committed} entries committed, ${totals.acked} batches acknowledged, ` +
      `${totals.keyOperations} key operations checked, ` +
      `${totals.sent} messages sent, ${totals.lost} lost`,
  );
  for (const [name, count] of totals.coverage.sorted()) t.log(`${count} ${name}`);
  t.true(totals.events >= 10_000_000, `${totals.events} events`);
  for (const name of requiredCoverage)
    t.true(totals.coverage.count(name) >= 10, `coverage counter "${name}" is below 10`);
});
