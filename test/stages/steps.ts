import { getScope, listSuites } from '../mutants/checkers.ts';
import type { Mutant } from '../mutants/mutant.ts';
import { mutants } from '../mutants/mutants.ts';
import { groupMutants } from '../mutants/select-mutants.ts';
import { groupFixedSeeds } from '../simulation/fixed-seeds.ts';
import { isRecording, readDurations } from './durations.ts';
import { hashText, SourceHasher } from './source-hash.ts';
import { findStage, isConcurrent, isExclusive, listTestFiles, type Stage } from './stages.ts';
import type { Step } from './step-runner.ts';

/* Turns stages and test files into the steps of the queue. */

export const ava = 'node_modules/ava/entrypoints/cli.js';
const mutantsFile = 'test/mutants/mutants.test.ts';
const seedsFile = 'test/simulation/seeds.extended.test.ts';
const freshSeedsPerStep = 50;
const durations = readDurations();
const hasher = new SourceHasher();

/** A record names the file, how it ran and the hash of its sources. It is the same on every machine. */
const toFile = (path: string, variant = '', hash = hasher.hash([path])) => ({
  path,
  record: `${hash} ${path} ${variant}`.trimEnd(),
});

const getSeconds = (file: string): number => durations.get(file)?.seconds ?? 0;

function createFileStep(file: string): Step {
  const [stage, files] = [findStage(file), [toFile(file)]];
  if (stage === 'mutants' || stage === 'simulation')
    return {
      name: file,
      mode: 'idle',
      command: [process.execPath, ava, '--timeout', '12h'],
      files,
    };
  // Clusters that start at the same time would use up each other's timeouts.
  const flags = isConcurrent(file) ? [] : ['--serial'];
  const mode = isExclusive(file) ? 'exclusive' : 'shared';
  return { name: file, mode, command: [process.execPath, ava, ...flags], files };
}

/** The longest files go first, so that neither core is idle for long at the end. */
export function listFileSteps(files: readonly string[]): Step[] {
  return files.toSorted((a, b) => getSeconds(b) - getSeconds(a)).flatMap(splitFile);
}

export function listStageSteps(stage: Stage): Step[] {
  const files = listTestFiles().filter(file => findStage(file) === stage);
  return stage === 'fast' && !isRecording ? listFolderSteps(files) : listFileSteps(files);
}

/** Returns the gate's share of the mutants. */
export const createGateMutantsStep = (): Step => ({
  ...createFileStep(mutantsFile),
  mode: 'exclusive',
  files: [toFile(mutantsFile, 'for the gate')],
  env: { MUTANTS: 'gate' },
});

/** Returns steps that skip the tests whose prerequisites are missing, and so never count for a stage. */
export const listLenientSteps = (files: readonly string[]): Step[] =>
  listFileSteps(files).map(step => ({
    ...step,
    files: step.files?.map(file => ({ ...file, record: `${file.record} where available` })),
    env: { SKIP_UNAVAILABLE: '1' },
  }));

/** Yields simulations of consecutive seeds, without end. */
export function* generateSeedSteps(firstSeed: number): Generator<Step, never> {
  for (let from = firstSeed; ; from += freshSeedsPerStep) {
    const args = ['simulate', '--from', `${from}`, '--seeds', `${freshSeedsPerStep}`];
    yield {
      name: args.join(' '),
      mode: 'idle',
      command: [process.execPath, 'dist/main.js', ...args],
    };
  }
}

/** Each test of the two longest files is a step, so that an interrupted run loses little. */
function splitFile(file: string): Step[] {
  const whole = createFileStep(file);
  const createPart = (index: number, mode: Step['mode'], hash?: string): Step => ({
    name: `${file} part ${index + 1}`,
    mode,
    command: [...whole.command, '--match', `part ${index + 1}:*`],
    files: [toFile(file, `part ${index + 1}`, hash)],
  });
  if (file === seedsFile) return groupFixedSeeds().map((_, index) => createPart(index, 'idle'));
  if (file !== mutantsFile) return [whole];
  return groupMutants(mutants).map((group, index) =>
    createPart(index, group.usesRealTime ? 'exclusive' : 'idle', hashMutants(group.mutants)),
  );
}

/** Covers only these mutants and their suites, so that a fix to another one does not repeat them. */
function hashMutants(group: readonly Mutant[]): string {
  const suiteFiles = group
    .flatMap(mutant => listSuites(...getScope(mutant)))
    .map(suite => suite.replaceAll(/[A-Z]/g, letter => `-${letter.toLowerCase()}`))
    .map(name => `test/mutants/checkers/${name}.ts`);
  const lists = ['test/mutants/mutants.ts', 'test/mutants/checkers.ts'];
  return hashText(hasher.hash([mutantsFile, ...suiteFiles], lists) + JSON.stringify(group));
}

/** One AVA process for a folder is faster than one for each file, but cannot record durations. */
export function listFolderSteps(files: readonly string[]): Step[] {
  const folders = new Set(files.map(file => file.replace(/^(test\/[^/]+\/).*/, '$1')));
  return [...folders].map(folder => ({
    name: folder,
    mode: 'shared',
    command: [process.execPath, ava],
    files: files.filter(file => file.startsWith(folder)).map(file => toFile(file)),
  }));
}
