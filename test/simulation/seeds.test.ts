import assert from 'node:assert/strict';
import test from 'ava';
import { servedLevelMin, supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import type { SimulationOptions } from '../../src/simulation/core/options.ts';
import { optionsForSeed } from '../../src/simulation/options-for-seed.ts';
import { runSeed } from '../../src/simulation/run-seed.ts';
import { seedRange } from '../../src/simulation/run-seeds.ts';

const mixedOptions = seedRange({ from: 1, count: 1500 }).map(optionsForSeed);
const generalOptions = mixedOptions.filter(({ storage }) => storage === undefined).slice(0, 1000);
const findSeed = (matches: (options: SimulationOptions) => boolean): number =>
  generalOptions.find(matches)?.seed ?? assert.fail('no seed has these options');

test('most seeds run the newest rules, and every feature is in the mix', t => {
  const count = (matches: (options: SimulationOptions) => unknown): number =>
    generalOptions.filter(matches).length;
  t.true(count(({ level }) => level === supportedFeatureLevel) > 600);
  t.true(count(({ level, upgradesAtMs }) => level === servedLevelMin && upgradesAtMs.length) > 80);
  t.false(mixedOptions.some(({ level }) => level < servedLevelMin));
  t.true(count(({ workload }) => workload.hasShippedClients) > 300);
  t.true(count(({ workload }) => workload.hasJobs) > 150);
  t.true(count(({ workload }) => workload.hasServices) > 40);
  t.true(count(({ faultKinds }) => faultKinds.includes('diverge')) > 40);
});

test("about one seed in five targets the journal's files", t => {
  const share = mixedOptions.filter(({ storage }) => storage).length / mixedOptions.length;
  t.true(share > 0.15 && share < 0.25, `share: ${share}`);
});

test.serial('the cluster simulation violates no invariant with random seeds 1 to 20', async t => {
  for (const seed of seedRange({ from: 1, count: 20 })) {
    t.is((await runSeed(seed)).type, 'passed', `replay: npm run simulate -- --seed ${seed}`);
  }
});

test.serial(
  'running the cluster simulation twice with the same seed produces the same event trace',
  async t => {
    const trace = async (seed: number): Promise<string[]> => {
      const lines: string[] = [];
      await runSeed(seed, undefined, line => lines.push(line));
      return lines;
    };
    const seeds = [
      findSeed(({ workload }) => workload.hasShippedClients),
      findSeed(({ workload }) => workload.hasShippedClients && workload.hasJobs),
      // This custom state machine is not deterministic.
      findSeed(({ hasLottery }) => hasLottery === true),
    ];
    const traces: string[][] = [];
    for (const seed of seeds) traces.push(await trace(seed));
    // The other order shows that no run depends on what an earlier one left in the process.
    for (const seed of seeds.toReversed()) {
      const once = traces.pop() ?? [];
      t.true(once.length > 20);
      t.deepEqual(await trace(seed), once);
    }
  },
);
