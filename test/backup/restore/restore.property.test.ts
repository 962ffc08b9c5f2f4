import test from 'ava';
import { runTrial } from './restore-trial.ts';

const firstSeed = Number(process.env['BACKUP_SEED'] ?? 1);
const seedCount = Number(process.env['BACKUP_SEEDS'] ?? 10);

test('under random faults, each restore gives the true state or fails with the reason', async t => {
  const outcomes = new Set<string>();
  const failures: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + seedCount; seed += 1) {
    // This restarts the timeout, so that any number of seeds can run.
    t.timeout(300_000);
    await runTrial(seed, outcomes).catch(error =>
      failures.push(`BACKUP_SEED=${seed} BACKUP_SEEDS=1: ${error.message}`),
    );
  }
  t.deepEqual(failures, []);
  if (seedCount >= 10)
    for (const outcome of [
      'pruned',
      'forgotten',
      'fork',
      'killed',
      'ambiguous',
      'damaged',
      'replaced',
    ])
      t.true(outcomes.has(outcome), outcome);
});
