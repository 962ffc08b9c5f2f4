import test from 'ava';
import { runAccounts } from './accounts-scenario.ts';

const seedCount = 40;

test('every load from a snapshot and every rebuild gives the state of the model, or reports a loss', async t => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= seedCount; seed += 1) {
    const run = async (): Promise<void> => {
      for (const outcome of await runAccounts(seed)) outcomes.add(outcome);
    };
    await t.notThrowsAsync(run, `replay with runAccounts(${seed})`);
  }
  t.deepEqual(
    [...outcomes].sort((a, b) => a.localeCompare(b)),
    [
      'catch up: exact',
      'catch up: forgotten',
      'catch up: restored',
      'load: exact',
      'load: exact after a trim',
      'load: forgotten',
      'load: restored',
      'rebuild: exact',
      'rebuild: forgotten',
    ],
  );
});

test('loads and rebuilds are exact or report a loss when ranges are declared lost', async t => {
  for (let seed = 1; seed <= seedCount; seed += 1)
    await t.notThrowsAsync(runAccounts(seed, true), `replay with runAccounts(${seed}, true)`);
});
