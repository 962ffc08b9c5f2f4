/* Implements `npm run release -- VERSION`. See "Releasing" in CONTRIBUTING.md. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { findStage, hasPrefix, listTestFiles } from '../stages/stages.ts';
import { checkTypes } from './check-types.ts';
import { makeRelease, type ReleaseSteps, testCandidate } from './make-release.ts';
import { ReleaseError } from './release-edits.ts';

function run(program: string, ...args: readonly string[]): void {
  const line = [program, ...args].join(' ');
  console.log(`\n$ ${line}`);
  const { status, signal, error } = spawnSync(program, args, { stdio: 'inherit' });
  if (status === 0) return;
  throw new Error(`"${line}" ended with ${error?.message ?? signal ?? `code ${status}`}`);
}

const steps: ReleaseSteps = {
  test(codeId) {
    const name = `passed-${codeId}.txt`;
    const [record, committed] = [resolve('results', name), resolve('test/release', name)];
    if (existsSync(committed)) cpSync(committed, record, { force: false });
    run('env', `PASSED_STEPS=${record}`, '.ci/run', 'full');
  },
  record() {
    run(process.execPath, 'dist/test/compatibility/record-release.js');
    // The tests passed on the same code, but without these pins and perhaps with other documents.
    const files = listTestFiles().filter(
      file => findStage(file) === 'fast' && hasPrefix(file, ['compatibility/', 'docs/']),
    );
    run('npm', 'test', '--', ...files);
  },
  pack(tarball) {
    mkdirSync(dirname(tarball), { recursive: true });
    run('npm', 'pack', '--pack-destination', dirname(tarball));
    run('npx', '--yes', 'publint', tarball);
    checkTypes(tarball);
  },
};

function release(version: string): void {
  const tarball = makeRelease({ root: '.', version, featureLevel: supportedFeatureLevel, steps });
  // Without "./", npm would take the path for a GitHub repository.
  console.log(`
Release ${version} is tagged. Nothing was published or pushed. To do so, run:

  npm publish ./${tarball}
  git push --follow-tags`);
}

const [version, ...others] = process.argv.slice(2);
if (version === undefined || others.length > 0) {
  console.error('usage: npm run release -- VERSION | --test');
  process.exit(2);
}

try {
  if (version === '--test') testCandidate('.', steps);
  else release(version);
} catch (error) {
  if (!(error instanceof ReleaseError)) throw error;
  console.error(`cannot release: ${error.message}`);
  process.exitCode = 1;
}
