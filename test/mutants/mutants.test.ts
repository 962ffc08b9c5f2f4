import test, { type ExecutionContext } from 'ava';
import type { Mutant } from './mutant.ts';
import { mutants } from './mutants.ts';
import { findBaselineFailures, formatVerdict, runMutants } from './run-mutants.ts';
import { groupMutants, readChange, selectForGate } from './select-mutants.ts';

const change = process.env['MUTANTS'] === 'gate' ? readChange() : undefined;
const groups =
  change === undefined ? groupMutants(mutants) : [{ mutants: selectForGate(mutants, change) }];

for (const [index, group] of groups.entries())
  test.serial(
    `part ${index + 1}: each mutant is killed by a check or a simulation seed that passes without it`,
    t => expectKills(t, group.mutants),
  );

async function expectKills(t: ExecutionContext, selected: readonly Mutant[]): Promise<void> {
  t.timeout(12 * 3_600_000);
  const results = await runMutants(result => {
    t.log(`${(result.tookMs / 1000).toFixed(1)} s  ${result.name}: ${formatVerdict(result)}`);
  }, selected);
  t.true(mutants.length >= 200);
  t.is(results.length, selected.length);
  t.deepEqual(
    results.filter(({ kill }) => kill === undefined).map(({ name }) => name),
    [],
  );
  t.deepEqual(await findBaselineFailures(selected, results), []);
}
