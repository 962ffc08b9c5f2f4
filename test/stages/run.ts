/*
 * Runs tests against the current build. `.ci/run` installs their prerequisites.
 *
 *   npm test                            the quick files of the fast stage, which need only Node.js
 *   npm test -- fast                    the whole fast stage
 *   npm test -- FILE...                 the named test files
 *   npm run test:extended               every other stage
 *   npm run test:extended -- STAGE...   the named stages; `gate` is the gate's share of them
 *
 * With PASSED_STEPS=FILE, a run skips the stages and steps that an earlier one has recorded there.
 */

import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { readChange } from '../mutants/select-mutants.ts';
import { readDurations, recordDurations } from './durations.ts';
import { PassedSteps } from './passed-steps.ts';
import {
  findStage,
  isExclusive,
  isInGate,
  isQuick,
  listEditedTests,
  listTestFiles,
  type Stage,
  stages,
} from './stages.ts';
import { type Step, StepRunner } from './step-runner.ts';

const ava = 'node_modules/.bin/ava';
/** The simulator and the mutants need far less CPU time on the newest Node.js than on version 20. */
const newestNode = process.env['NEWEST_NODE'] ?? process.execPath;
const isRecording = process.env['RECORD_DURATIONS'] === '1';
const unitConcurrency = 3;
const freshSeedCount = 200;

const passed = new PassedSteps(process.env['PASSED_STEPS']);
// A test that runs a stage itself must not share the record.
delete process.env['PASSED_STEPS'];
const runner = new StepRunner('results/test-logs', text => process.stdout.write(text), passed);
const listFiles = (stage: Stage): string[] =>
  listTestFiles().filter(file => findStage(file) === stage);

const testFile = (file: string, node = process.execPath, ...flags: string[]): Step => ({
  name: file,
  command: [node, ava, ...flags, file],
});

const simulate = (from: number, count: number): Step => ({
  name: `simulate --from ${from} --seeds ${count}`,
  command: [newestNode, 'dist/main.js', 'simulate', '--from', `${from}`, '--seeds', `${count}`],
});

function runAva(args: readonly string[]): void {
  const { status } = spawnSync(process.execPath, [ava, ...args], { stdio: 'inherit' });
  if (status !== 0) process.exitCode = 1;
}

/** One AVA process is faster, but cannot tell the files' durations apart. */
async function runUnitFiles(files: readonly string[]): Promise<void> {
  if (files.length === 0) return;
  if (isRecording)
    await runner.run(
      files.map(file => testFile(file)),
      2,
    );
  else runAva(['--concurrency', `${unitConcurrency}`, ...files]);
}

/** Each folder is a step, so that a run that continues after a failure repeats only that folder. */
function runFastStage(): Promise<void> {
  const files = listFiles('fast');
  if (isRecording) return runUnitFiles(files);
  const folders = new Set(files.map(file => file.replace(/^(test\/[^/]+\/).*/, '$1')));
  const testFolder = (folder: string): Step => ({
    name: `fast ${folder}`,
    command: [process.execPath, ava, ...files.filter(file => file.startsWith(folder))],
  });
  return runner.run([...folders].map(testFolder), unitConcurrency);
}

async function runClusterFiles(files: readonly string[], env: Step['env'] = {}): Promise<void> {
  const durations = readDurations();
  const getSeconds = (file: string): number => durations.get(file)?.seconds ?? 0;
  const toStep = (file: string): Step => ({ ...testFile(file), env });
  // The longest files go first, so that neither core is idle for long at the end.
  await runner.run(
    files
      .filter(file => !isExclusive(file))
      .sort((a, b) => getSeconds(b) - getSeconds(a))
      .map(toStep),
    2,
  );
  await runner.run(files.filter(isExclusive).map(toStep));
}

const runMutants = (selection: 'all' | 'gate'): Promise<void> =>
  runner.run(
    listFiles('mutants').map(file => ({
      ...testFile(file, newestNode),
      env: { MUTANTS: selection },
    })),
  );

const runSimulationFiles = (files: readonly string[]): Promise<void> =>
  runner.run(
    files.map(file => testFile(file, newestNode, '--timeout', '2h')),
    2,
  );

async function runSimulation(): Promise<void> {
  await runSimulationFiles(listFiles('simulation'));
  await runner.run([simulate(randomInt(10 ** 7, 10 ** 9), freshSeedCount)]);
}

async function runGate(): Promise<void> {
  const files = listTestFiles().filter(isInGate);
  const edited = listEditedTests(readChange()?.files ?? []);
  await runSimulationFiles([...files, ...edited].filter(file => findStage(file) === 'simulation'));
  await runMutants('gate');
  await runUnitFiles(files.filter(file => findStage(file) === 'fast'));
  await runClusterFiles(files.filter(file => findStage(file) === 'cluster'));
  // The gate does not install the prerequisites of these files.
  await runClusterFiles(
    edited.filter(file => findStage(file) !== 'simulation'),
    { SKIP_UNAVAILABLE: '1' },
  );
}

const runs: Readonly<Record<Stage | 'quick' | 'gate', () => Promise<void> | void>> = {
  quick: () => runUnitFiles(listTestFiles().filter(isQuick)),
  fast: runFastStage,
  mutants: () => runMutants('all'),
  simulation: runSimulation,
  cluster: () => runClusterFiles(listFiles('cluster')),
  containers: () => runClusterFiles(listFiles('containers')),
  package: () => runClusterFiles(listFiles('package')),
  gate: runGate,
};
const isRunName = (word: string): word is keyof typeof runs => Object.hasOwn(runs, word);

async function runStage(name: keyof typeof runs): Promise<void> {
  if (passed.has(name)) {
    process.stdout.write(`passed   before  ${name}\n`);
    return;
  }
  await runs[name]();
  if (!process.exitCode && runner.failureLogs.length === 0) passed.add(name);
}

const args = process.argv.slice(2);
const words = args.filter(arg => arg !== '--extended');
const defaults = args.includes('--extended')
  ? stages.filter(stage => stage !== 'fast')
  : (['quick'] as const);
if (words.every(isRunName)) {
  for (const name of words.length > 0 ? words : defaults) await runStage(name);
} else {
  runAva(words);
}
if (isRecording) recordDurations(runner.durations);
for (const path of runner.failureLogs) {
  process.stdout.write(`A step failed. Its output is in ${path}\n`);
  process.exitCode = 1;
}
