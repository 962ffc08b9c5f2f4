import { recordRun } from '../bench/record-run.ts';
import { forkCorruptionTrials } from './fork-trials.ts';
import { mutations } from './mutations.ts';
import type { Trial } from './trials.ts';

/*
 * `npm run damage` applies every corruption to every kind of file on one server of a running
 * three-server cluster. `npm run damage -- 20 17` runs 20 trials, chosen with seed 17.
 */

recordRun('damage');
const count = Number(process.argv[2] ?? mutations.length);
const seed = Number(process.argv[3] ?? 1);
const startedAt = performance.now();
const counts = new Map<string, number>();

const print = ({ what: label, outcome, tookMs, text }: Trial): void => {
  counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  process.stdout.write(`${outcome.padEnd(8)} ${tookMs.toFixed(0).padStart(6)} ms  ${label}`);
  process.stdout.write(text === '' ? '\n' : `  (${text})\n`);
};

const problems = await forkCorruptionTrials({ seed, count }, print);
const summary = [...counts].map(([outcome, total]) => `${total} ${outcome}`).join(', ');
const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
process.stdout.write(`${summary}, in ${seconds} s\n`);
for (const problem of problems) process.stdout.write(`${problem}\n`);
if (problems.length > 0) process.exitCode = 1;
