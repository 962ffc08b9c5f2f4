/* Implements `npm run release -- VERSION STAGE=HASH...`. See "Releasing" in CONTRIBUTING.md. */
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { checkTypes } from './check-types.ts';
import { makeRelease, type ReleaseSteps } from './make-release.ts';
import { ReleaseError } from './release-edits.ts';

function run(program: string, ...args: readonly string[]): void {
  const line = [program, ...args].join(' ');
  console.log(`\n$ ${line}`);
  const { status, signal, error } = spawnSync(program, args, { stdio: 'inherit' });
  if (status === 0) return;
  throw new Error(`"${line}" ended with ${error?.message ?? signal ?? `code ${status}`}`);
}

const steps: ReleaseSteps = {
  record: () => run(process.execPath, 'dist/test/compatibility/record-release.js'),
  runGate: () => run('env', '-u', 'PASSED_STEPS', '.ci/run'),
  pack(tarball) {
    mkdirSync(dirname(tarball), { recursive: true });
    run('npm', 'pack', '--pack-destination', dirname(tarball));
    run('npx', '--yes', 'publint', tarball);
    checkTypes(tarball);
  },
};

function release(version: string, passes: readonly string[]): void {
  const featureLevel = supportedFeatureLevel;
  const tarball = makeRelease({ root: '.', version, featureLevel, passes, steps });
  // Without "./", npm would take the path for a GitHub repository.
  console.log(`
Release ${version} is tagged. Nothing was published or pushed. To do so, run:

  npm publish ./${tarball}
  git push --follow-tags`);
}

const [version, ...passes] = process.argv.slice(2);
if (version === undefined || version.startsWith('-')) {
  console.error('usage: npm run release -- VERSION STAGE=HASH...');
  process.exit(2);
}

try {
  release(version, passes);
} catch (error) {
  if (!(error instanceof ReleaseError)) throw error;
  console.error(`cannot release: ${error.message}`);
  process.exitCode = 1;
}
