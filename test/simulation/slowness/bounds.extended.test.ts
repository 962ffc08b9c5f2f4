import test from 'ava';
import { Random } from '../../../src/simulation/core/random.ts';
import { checkSteadySlowness, faults, placements, slownessBounds } from './steady-slowness.ts';

for (const [kind, boundMs] of Object.entries(slownessBounds)) {
  for (const placement of placements) {
    test.serial(
      `three servers keep committing with ${kind} of ${boundMs} on ${placement}`,
      async t => {
        const run = { voters: 3, seed: 1, slowness: { [kind]: boundMs }, placement };
        for (const fault of faults) await t.notThrowsAsync(checkSteadySlowness({ ...run, fault }));
      },
    );
  }
}

for (let seed = 1; seed <= 60; seed += 1) {
  test.serial(`a cluster keeps committing with the mixed slowness of seed ${seed}`, async t => {
    const random = new Random(seed);
    const slowness = Object.fromEntries(
      Object.entries(slownessBounds).map(([kind, ms]) => [
        kind,
        Math.round(ms * random.next() ** 3),
      ]),
    );
    const run = { seed, slowness, placement: random.pick(placements), fault: random.pick(faults) };
    await t.notThrowsAsync(checkSteadySlowness({ ...run, voters: random.pick([3, 5, 7]) }));
  });
}
