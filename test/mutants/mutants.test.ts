import test from 'ava';
import { mutants } from './mutants.ts';
import { findBaselineFailures, formatVerdict, runMutants } from './run-mutants.ts';
import { readChange, selectForGate } from './select-mutants.ts';

const change = process.env['MUTANTS'] === 'gate' ? readChange() : undefined;
const selected = change === undefined ? mutants : selectForGate(mutants, change);

test(`${selected.length} of ${mutants.length} mutants are each killed by a check or a simulation seed that passes without it`, async t => {
  t.timeout(2 * 3_600_000);
  const results = await runMutants(result => {
    t.log(`${(result.tookMs / 1000).toFixed(1)} s  ${result.name}: ${formatVerdict(result)}`);
  }, selected);
  t.true(mutants.length >= 200);
  t.is(results.length, selected.length);
  t.deepEqual(
    results.filter(({ kill }) => kill === undefined).map(({ name }) => name),
    [],
  );
  t.deepEqual(await findBaselineFailures(results), []);
});
