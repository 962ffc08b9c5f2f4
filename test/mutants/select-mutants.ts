import { execFileSync, spawnSync } from 'node:child_process';
import { chunk } from '../fixtures/chunk.ts';
import { getScope, listSuites, realTimeSuites } from './checkers.ts';
import type { Mutant } from './mutant.ts';

/** The difference between the working tree and the base commit. */
export type Change = {
  /** The ID of HEAD. */
  readonly commit: string;
  readonly files: readonly string[];
  /** The diff of the mutant definitions, with enough context to include their names. */
  readonly mutantsDiff: string;
};

const shareCount = 50;

/** A change that touches many files must not make the gate slow. `full` runs the rest. */
export const gateMutantsMax = 35;

/**
 * Selects up to `gateMutantsMax` mutants: first changed ones, then those of changed files, then 2%
 * of the others. The commit ID chooses that share, and where a list that is too long starts.
 */
export function selectForGate(mutants: readonly Mutant[], change: Change): readonly Mutant[] {
  const seed = Number.parseInt(change.commit.slice(0, 8), 16);
  const start = seed % mutants.length;
  const rotated = [...mutants.slice(start), ...mutants.slice(0, start)];
  const selected = new Set([
    ...rotated.filter(({ name }) => change.mutantsDiff.includes(name)),
    ...rotated.filter(({ edits }) => edits.some(({ file }) => change.files.includes(file))),
    ...mutants.filter((_, index) => index % shareCount === seed % shareCount),
  ]);
  return [...selected].slice(0, gateMutantsMax);
}

export type MutantGroup = { readonly mutants: readonly Mutant[]; readonly usesRealTime: boolean };

const groupSize = 60;

/** Divides the mutants into the steps of a run, each of which takes a few minutes. */
export function groupMutants(mutants: readonly Mutant[]): readonly MutantGroup[] {
  const hasRealTimeSuite = (mutant: Mutant): boolean =>
    listSuites(...getScope(mutant)).some(suite => realTimeSuites.includes(suite));
  return [false, true].flatMap(usesRealTime =>
    chunk(
      mutants.filter(mutant => hasRealTimeSuite(mutant) === usesRealTime),
      groupSize,
    ).map(group => ({ mutants: group, usesRealTime })),
  );
}

/**
 * Compares with `CI_BASE`, or else with the commit where HEAD left `origin/main`, or else with the
 * parent of HEAD. Returns undefined if the history lacks that commit.
 */
export function readChange(): Change | undefined {
  const commit = git('rev-parse', 'HEAD');
  const forkPoint = spawnSync('git', ['merge-base', 'HEAD', 'origin/main'])
    .stdout.toString()
    .trim();
  const base = process.env['CI_BASE'] || ([commit, ''].includes(forkPoint) ? 'HEAD~' : forkPoint);
  if (spawnSync('git', ['cat-file', '-e', `${base}^{commit}`]).status !== 0) return undefined;
  return {
    commit,
    files: git('diff', '--name-only', base, '--').split('\n'),
    mutantsDiff: git('diff', '--unified=8', base, '--', 'test/mutants/*-mutants.ts'),
  };
}

const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim();
