import { execFileSync, spawnSync } from 'node:child_process';
import type { Mutant } from './mutant.ts';

/** The difference between the working tree and the base commit. */
export type Change = {
  /** The ID of HEAD. */
  readonly commit: string;
  readonly files: readonly string[];
  /** The diff of the mutant definitions, with enough context to include their names. */
  readonly mutantsDiff: string;
};

const shareCount = 10;

/** Selects the mutants that the change touches, and a tenth of the others, chosen by commit ID. */
export function selectForGate(mutants: readonly Mutant[], change: Change): readonly Mutant[] {
  const share = Number.parseInt(change.commit.slice(0, 8), 16) % shareCount;
  return mutants.filter(
    ({ name, edits }, index) =>
      index % shareCount === share ||
      change.mutantsDiff.includes(name) ||
      edits.some(({ file }) => change.files.includes(file)),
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
