import test from 'ava';
import { replayCases } from './replay-cases.ts';
import { checkReplay } from './replay-check.ts';

const { STEPS_SEED: firstSeed, STEPS_SEEDS: seedCount = firstSeed ? 1 : 4 } = process.env;

for (const { title, run } of replayCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));

for (let index = 0; index < Number(seedCount); index += 1) {
  const seed = Number(firstSeed ?? 1) + index;
  test.serial(`generated handler ${seed} keeps its path, wherever it is interrupted`, t =>
    t.notThrowsAsync(checkReplay(seed)),
  );
}
