/*
 * All tests, or those that are named. End-to-end tests ask the machine to be in time, so they run
 * one file after the other. They mostly wait, and the simulator, which knows no real time, takes
 * what they leave of the cores. Then come the planted bugs, and all others, two files at once.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants, setPriority } from 'node:os';
import { text } from 'node:stream/consumers';

const endToEnd = 'test/e2e/**';
const seeds = 'test/simulation/seeds.test.ts';
const mutants = 'test/mutants/**';
const others = ['**', ...[endToEnd, seeds, mutants].map(pattern => `!${pattern}`)];

/** A failure stops nothing: what comes after it is worth knowing of, too. */
async function awaitEnd(child) {
  const [code] = await once(child, 'close');
  if (code !== 0) process.exitCode = 1;
}

const run = (...words) => awaitEnd(spawn('ava', words, { stdio: 'inherit' }));

/** At the lowest priority. Resolves with its output, which would be mixed with the others'. */
async function runInBackground(pattern) {
  const child = spawn('ava', [pattern], { stdio: ['ignore', 'pipe', 'inherit'] });
  setPriority(child.pid, constants.priority.PRIORITY_LOW);
  const [output] = await Promise.all([text(child.stdout), awaitEnd(child)]);
  return output;
}

const named = process.argv.slice(2);
if (named.length > 0) await run(...named);
else {
  const [simulated] = await Promise.all([runInBackground(seeds), run(endToEnd)]);
  await new Promise(resolve => process.stdout.write(simulated, resolve));
  await run(mutants);
  await run('--concurrency', '2', ...others);
}
