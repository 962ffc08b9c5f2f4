import { delimiter, dirname } from 'node:path';
import { mutants } from '../mutants/mutants.ts';
import { groupMutants } from '../mutants/select-mutants.ts';
import { groupFixedSeeds } from '../simulation/fixed-seeds.ts';
import { isRecording, readDurations } from './durations.ts';
import { findStage, isConcurrent, isExclusive, listTestFiles, type Stage } from './stages.ts';
import type { Step } from './step-runner.ts';

/* Turns stages and test files into the steps of the queue. */

export const ava = 'node_modules/.bin/ava';
export const mutantsFile = 'test/mutants/mutants.test.ts';
const seedsFile = 'test/simulation/seeds.extended.test.ts';
const oldestNode = process.env['OLDEST_NODE'] ?? process.execPath;
/** The simulator and the mutants need far less CPU time on the newest Node.js than on version 20. */
const newestNode = process.env['NEWEST_NODE'] ?? process.execPath;
const freshSeedsPerStep = 50;
const durations = readDurations();

export function createFileStep(file: string): Step {
  const stage = findStage(file);
  if (stage === 'mutants' || stage === 'simulation')
    return { name: file, mode: 'idle', command: [newestNode, ava, '--timeout', '12h', file] };
  // Clusters that start at the same time would use up each other's timeouts.
  const flags = isConcurrent(file) ? [] : ['--serial'];
  const mode = isExclusive(file) ? 'exclusive' : 'shared';
  return { name: file, mode, command: [process.execPath, ava, ...flags, file] };
}

/** The longest files go first, so that neither core is idle for long at the end. */
export function listFileSteps(files: readonly string[]): Step[] {
  const getSeconds = (file: string): number => durations.get(file)?.seconds ?? 0;
  return files.toSorted((a, b) => getSeconds(b) - getSeconds(a)).flatMap(splitFile);
}

export function listStageSteps(stage: Stage): Step[] {
  const files = listTestFiles().filter(file => findStage(file) === stage);
  if (stage !== 'fast' || isRecording) return listFileSteps(files);
  // What a property test finds does not depend on the version of Node.js.
  const repeated = files.filter(file => !file.endsWith('.property.test.ts'));
  return [
    ...listFolderSteps(files, 'newest', newestNode),
    ...(oldestNode === newestNode ? [] : listFolderSteps(repeated, 'oldest', oldestNode)),
  ];
}

/** Yields simulations of consecutive seeds, without end. */
export function* generateSeedSteps(firstSeed: number): Generator<Step, never> {
  for (let from = firstSeed; ; from += freshSeedsPerStep) {
    const args = ['simulate', '--from', `${from}`, '--seeds', `${freshSeedsPerStep}`];
    yield { name: args.join(' '), mode: 'idle', command: [newestNode, 'dist/main.js', ...args] };
  }
}

/** Each test of the two longest files is a step, so that an interrupted run loses little. */
function splitFile(file: string): Step[] {
  const whole = createFileStep(file);
  const createPart = (index: number, mode: Step['mode']): Step => ({
    name: `${file} part ${index + 1}`,
    mode,
    command: [...whole.command, '--match', `part ${index + 1}:*`],
  });
  if (file === seedsFile) return groupFixedSeeds().map((_, index) => createPart(index, 'idle'));
  if (file !== mutantsFile) return [whole];
  return groupMutants(mutants).map(({ usesRealTime }, index) =>
    createPart(index, usesRealTime ? 'exclusive' : 'idle'),
  );
}

/** One AVA process for a folder is faster than one for each file, but cannot record durations. */
function listFolderSteps(files: readonly string[], version: string, node: string): Step[] {
  const folders = new Set(files.map(file => file.replace(/^(test\/[^/]+\/).*/, '$1')));
  return [...folders].map(folder => ({
    name: `${folder} on the ${version} Node.js`,
    mode: 'shared',
    command: [node, ava, ...files.filter(file => file.startsWith(folder))],
    env: { PATH: `${dirname(node)}${delimiter}${process.env['PATH']}` },
  }));
}
