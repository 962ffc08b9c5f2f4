/*
 * Runs tests against the current build. `.ci/run` installs their prerequisites.
 *
 *   npm test                            the unit and integration tests, which need only Node.js
 *   npm test -- STAGE...                the named stages, from one queue
 *   npm test -- FILE...                 the named test files
 *   npm run test:extended               every stage but `fast`
 *   npm run test:extended -- gate       what the gate runs after `npm test`
 *
 * With PASSED_STEPS=FILE, a run skips the tests that an earlier one has recorded there as passed,
 * unless they have been edited since.
 */

import { spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { basename } from 'node:path';
import { readChange } from '../mutants/select-mutants.ts';
import { isRecording, recordDurations } from './durations.ts';
import { PassedSteps } from './passed-steps.ts';
import { runQueue } from './queue.ts';
import {
  findStage,
  isInGate,
  isQuick,
  listEditedTests,
  listTestFiles,
  type Stage,
  stages,
} from './stages.ts';
import { type Step, StepRunner } from './step-runner.ts';
import {
  ava,
  createGateMutantsStep,
  generateSeedSteps,
  listFileSteps,
  listFolderSteps,
  listLenientSteps,
  listStageSteps,
} from './steps.ts';

const unitConcurrency = 3;
const freshSeedStepsMin = 4;

const record = process.env['PASSED_STEPS'];
// A test that runs a stage itself must not share the record.
delete process.env['PASSED_STEPS'];
delete process.env['RECORD_DURATIONS'];
const runner = new StepRunner(
  'results/test-logs',
  text => process.stdout.write(text),
  new PassedSteps(record),
);
const run = (steps: readonly Step[], spare?: Iterable<Step>): Promise<void> =>
  runQueue(step => runner.run(step), steps, spare);

/** One AVA process is faster, but cannot tell the files' durations apart. */
async function runFiles(files: readonly string[], ...flags: string[]): Promise<void> {
  if (isRecording) return run(listFileSteps(files));
  const child = spawn(process.execPath, [ava, ...flags, ...files], { stdio: 'inherit' });
  const [status] = await once(child, 'exit');
  if (status !== 0) process.exitCode = 1;
}

/** Only the queue can resume. */
const runUnitFiles = (files: readonly string[]): Promise<void> =>
  record === undefined
    ? runFiles(files, '--concurrency', `${unitConcurrency}`)
    : run(listFolderSteps(files));

function runStages(selected: readonly Stage[]): Promise<void> {
  const steps = selected.flatMap(listStageSteps);
  if (!selected.includes('simulation')) return run(steps);
  // A run that continues a record must repeat the fresh seeds that failed.
  const digest = createHash('sha256')
    .update(basename(record ?? randomUUID()))
    .digest();
  const fresh = generateSeedSteps(10 ** 7 + (digest.readUInt32BE() % 10 ** 9));
  return run(
    [...steps, ...Array.from({ length: freshSeedStepsMin }, () => fresh.next().value)],
    fresh,
  );
}

async function runGate(): Promise<void> {
  const files = listTestFiles().filter(isInGate);
  // The steps hash their sources, which must happen before anyone can edit them.
  const slowSteps = [
    createGateMutantsStep(),
    ...listFileSteps(files.filter(file => findStage(file) !== 'fast')),
    // The gate does not install the prerequisites of these files.
    ...listLenientSteps(listEditedTests(readChange()?.files ?? [])),
  ];
  await runUnitFiles(files.filter(file => findStage(file) === 'fast'));
  await run(slowSteps);
}

function runCommand(args: readonly string[]): Promise<void> {
  const words = args.filter(arg => arg !== '--extended');
  const isStage = (word: string): word is Stage => stages.some(stage => stage === word);
  if (args.length === 0) return runUnitFiles(listTestFiles().filter(isQuick));
  if (words.length === 0) return runStages(stages.filter(stage => stage !== 'fast'));
  if (words.join() === 'gate') return runGate();
  return words.every(isStage) ? runStages(words) : runFiles(words);
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));
process.on('exit', () => {
  runner.stop();
  if (isRecording) recordDurations(runner.durations);
});
await runCommand(process.argv.slice(2));
for (const path of runner.failureLogs) {
  process.stdout.write(`A step failed. Its output is in ${path}\n`);
  process.exitCode = 1;
}
