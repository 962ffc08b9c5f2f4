import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingHistory } from '../../fixtures/release-build.ts';
import { pastReleases, type Release } from '../release-table.ts';
import {
  compileTests,
  internalModuleError,
  type SdkVersion,
  toOutputPath,
} from './compile-tests.ts';
import { endlessWait, excludedFiles, exclusions, type Reasons } from './exclusions.ts';
import { extractSources, ReleaseProject } from './release-project.ts';
import { addsCoverage, listPublicTests, readTestParts } from './test-selection.ts';

/** Each area has a test file, so that none takes long. */
const areas = ['client', 'endpoints', 'jobs', 'others'] as const;
type Area = (typeof areas)[number];
const findArea = (file: string): Area => areas.find(area => file.includes(`/${area}/`)) ?? 'others';

/** Tests load these files by path instead of importing them. */
const loadedPrograms = ['test/sdk/client/stock-machine.ts'];

type OwnTest = { readonly release: Release; readonly file: string };

/** Declares a test for each released test file with a part that no newer version of it has. */
export function testChangedTests(area: Area): void {
  const missing = missingHistory();
  const test = testUnless(missing);
  const selected = missing === undefined ? selectTests(area) : [];

  test('every exclusion names a test file that runs', t => {
    const unused = Object.entries(exclusions).flatMap(([release, files]) =>
      Object.keys(files)
        .filter(file => findArea(file) === area)
        .filter(file => !selected.some(other => other.release === release && other.file === file))
        .map(file => `${file} of ${release}`),
    );
    t.deepEqual(unused, []);
  });

  for (const { release, file } of selected) {
    test(`${file} of ${release} passes against the current build`, t =>
      runOwnTest(t, { release, file }, 'current', exclusions[release]?.[file]));
  }
}

function selectTests(area: Area): OwnTest[] {
  const coveredByFile = new Map<string, Set<string>>();
  return pastReleases.toReversed().flatMap(release => {
    const root = extractSources(release);
    return listPublicTests(root).flatMap(file => {
      if (findArea(file) !== area || excludedFiles[release]?.[file] !== undefined) return [];
      const covered = coveredByFile.get(file) ?? new Set(readTestParts('.', file));
      coveredByFile.set(file, covered);
      return addsCoverage(covered, readTestParts(root, file)) ? [{ release, file }] : [];
    });
  });
}

/** Runs a test file of a release. Exactly the excluded tests must fail, besides those of internals. */
export async function runOwnTest(
  t: ExecutionContext,
  { release, file }: OwnTest,
  sdk: SdkVersion,
  excluded: Reasons = {},
): Promise<void> {
  const project = await ReleaseProject.create(t, release);
  const programs = loadedPrograms.filter(path => existsSync(join(project.root, path)));
  await compileTests(project, [file, ...programs], sdk);
  const ava = ['node_modules/.bin/ava', '--tap', '--timeout=4m', toOutputPath(file)];
  // Each of these tests starts two processes. Together they would miss their timeout of 30 s.
  if (file.startsWith('test/gateway/')) ava.push('--serial');
  const mustFail: string[] = [];
  for (const [title, reason] of Object.entries(excluded)) {
    if (reason === endlessWait) ava.push(`--match=!${title}`);
    else mustFail.push(title);
  }
  const { stdout, stderr } = await project.runNode('.', ava);
  const { passCount, internalCount, failed } = parseTap(stdout);
  t.log(`${passCount} passed, ${mustFail.length} excluded, ${internalCount} of internals skipped`);
  t.deepEqual(
    {
      broken: failed.filter(title => !mustFail.includes(title)),
      staleExclusions: mustFail.filter(title => !failed.includes(title)),
      hasRun: passCount > 0 && /^# fail \d+$/m.test(stdout),
    },
    { broken: [], staleExclusions: [], hasRun: true },
    `${stdout}\n${stderr}`,
  );
}

/** A crash, a timeout and a failed hook are also reported as "not ok". */
function parseTap(tap: string) {
  const results = tap.split(/^(?=(?:not )?ok \d+ - )/m).slice(1);
  const unpassed = results.filter(text => !/^ok (?!.* # SKIP\n)/.test(text));
  const failed = unpassed.filter(text => !text.includes(internalModuleError));
  return {
    passCount: results.length - unpassed.length,
    internalCount: unpassed.length - failed.length,
    failed: failed.map(text => / - (.*)/.exec(text)?.[1] ?? text),
  };
}
