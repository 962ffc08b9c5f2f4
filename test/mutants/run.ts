import { mutants } from './mutants.ts';
import { runMutants, verdictOf } from './run-mutants.ts';
import { keepWitness } from './witnesses.ts';

/*
 * `npm run mutants [-- TEXT]` tests the mutants whose name contains TEXT. It prints the check that
 * killed each one and saves it in witnesses.json.
 */

const planted = mutants.map(({ name }) => name);
const results = await runMutants(
  result => {
    const { name, found, tookMs } = result;
    const time = `${(tookMs / 1000).toFixed(1)} s`.padStart(7);
    process.stdout.write(`${time}  ${name}\n         ${verdictOf(result)}\n`);
    if (found !== undefined) keepWitness(name, found.seed ?? found.checker, planted);
  },
  mutants.filter(({ name }) => name.includes(process.argv[2] ?? '')),
);
const missed = results.filter(({ found }) => found === undefined);
process.stdout.write(`${results.length - missed.length} of ${results.length} mutants killed\n`);
if (missed.length > 0) process.exitCode = 1;
