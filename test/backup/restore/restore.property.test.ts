import test, { type ExecutionContext } from 'ava';
import { type Focus, runTrial } from './restore-trial.ts';

const firstSeed = Number(process.env['BACKUP_SEED'] ?? 1);
const seedCount = Number(process.env['BACKUP_SEEDS'] ?? 10);

async function runSeeds(t: ExecutionContext, focus: Focus, expected: string): Promise<void> {
  const outcomes = new Set<string>();
  const failures: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + seedCount; seed += 1) {
    // This restarts the timeout, so that any number of seeds can run.
    t.timeout(300_000);
    await runTrial(seed, focus, outcomes).catch(error =>
      failures.push(`BACKUP_SEED=${seed} BACKUP_SEEDS=1: ${error.message}`),
    );
  }
  t.deepEqual(failures, []);
  if (seedCount >= 10)
    for (const outcome of expected.split(' ')) t.true(outcomes.has(outcome), outcome);
}

test.serial('under random faults, each restore gives the true state or fails with the reason', t =>
  runSeeds(t, 'faults', 'pruned forgotten fork killed ambiguous damaged replaced'),
);

test.serial('after rollbacks that trims and gaps conceal, each restore is exact or refused', t =>
  runSeeds(t, 'rollbacks', 'pruned fork killed unproven'),
);

test.serial(
  'beside declared losses, each restore is exact, and hidden entries leave the target',
  t => runSeeds(t, 'losses', 'pruned forgotten killed damaged'),
);
