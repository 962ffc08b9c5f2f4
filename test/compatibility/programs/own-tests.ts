import { join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingRelease, type Release } from '../../fixtures/release-build.ts';
import { type Exclusions, endlessWait, exclusions } from './exclusions.ts';
import { ReleaseProject } from './release-project.ts';

/** How a release's tests find the product. All paths are those of the release's commit. */
export type TestImports = {
  /** Modules that stand for a public entry point, which the current build provides. */
  readonly entryPoints: Readonly<Record<string, string>>;
  /** Internal modules that only set tests up, for example by issuing certificates. */
  readonly setupModules?: RegExp;
  /** Test files that import internal modules only to set tests up. */
  readonly setupImporters?: RegExp;
  /** Test files that tests load by path instead of importing them. */
  readonly programs?: readonly string[];
  /** Whether the tests of a file run one at a time, even if they are declared as concurrent. */
  readonly isSerial?: boolean;
};

/**
 * Declares one test for each test file of a release, which runs it against the current build.
 * `passCounts` says how many tests of each file must pass. Exactly the excluded tests must fail.
 */
export function testOwnTests(
  release: Release,
  imports: TestImports,
  passCounts: Readonly<Record<string, number>>,
): void {
  const test = testUnless(missingRelease(release));
  const excluded: Exclusions = exclusions[release] ?? {};

  test(`every exclusion of ${release} names a test file that runs`, t => {
    t.deepEqual(
      Object.keys(excluded).filter(file => !Object.hasOwn(passCounts, file)),
      [],
    );
  });

  for (const [file, passCount] of Object.entries(passCounts)) {
    test(`${file} of ${release} passes against the current build`, async t => {
      const project = await ReleaseProject.create(t, release);
      await compileTests(project, imports, [file, ...(imports.programs ?? [])]);
      const ava = ['node_modules/.bin/ava', '--tap', '--timeout=4m', toOutputPath(file)];
      if (imports.isSerial) ava.push('--serial');
      const reasons = Object.entries(excluded[file] ?? {});
      for (const [title, reason] of reasons)
        if (reason === endlessWait) ava.push(`--match=!${title}`);
      const { stdout, stderr } = await project.runNode('.', ava);
      const report = `${stdout}\n${stderr}`;
      // A crash, a timeout and a failed hook are also reported as "not ok".
      const failed = listTitles(stdout, /^not ok \d+ - (.*)$/gm);
      const passed = listTitles(stdout, /^ok \d+ - (?!.* # SKIP$)(.*)$/gm);
      const mustFail = reasons
        .filter(([, reason]) => reason !== endlessWait)
        .map(([title]) => title);
      const actual = {
        broken: failed.filter(title => !mustFail.includes(title)),
        staleExclusions: mustFail.filter(title => !failed.includes(title)),
        passCount: passed.length,
      };
      t.deepEqual(actual, { broken: [], staleExclusions: [], passCount }, report);
    });
  }
}

export const toOutputPath = (file: string): string => join('out', file.replace(/\.ts$/, '.js'));

/** Compiles test files of the release, each with the fixtures that it imports. */
export async function compileTests(
  project: ReleaseProject,
  imports: TestImports,
  files: readonly string[],
): Promise<void> {
  await build({
    absWorkingDir: project.root,
    entryPoints: [...files],
    outbase: '.',
    outdir: 'out',
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node20',
    logLevel: 'error',
    plugins: [redirectImports(project, imports)],
  });
}

/**
 * Sends public imports to the current build. Other modules of the product are left empty, so a test
 * of internals fails and needs an exclusion, instead of passing against the release's own code.
 */
const redirectImports = (project: ReleaseProject, imports: TestImports): Plugin => ({
  name: 'redirect-imports',
  setup(builder) {
    builder.onResolve({ filter: /\/src\// }, ({ path, resolveDir, importer }) => {
      const module = relative(project.root, resolve(resolveDir, path));
      const entryPoint = imports.entryPoints[module];
      if (entryPoint !== undefined) return { path: entryPoint, external: true };
      const isSetup =
        imports.setupModules?.test(module) ||
        imports.setupImporters?.test(relative(project.root, importer));
      return isSetup ? undefined : { path: module, namespace: 'internal' };
    });
    builder.onLoad({ filter: /./, namespace: 'internal' }, () => ({
      contents: 'module.exports = {};',
    }));
    builder.onLoad({ filter: /\.ts$/, namespace: 'file' }, ({ path }) => {
      // A fixture finds a program next to itself, not next to the test that it is bundled into.
      const url = pathToFileURL(join(project.root, toOutputPath(relative(project.root, path))));
      const source = project.read(path).replaceAll('import.meta.url', JSON.stringify(url));
      return { contents: project.redirect(source), loader: 'ts' };
    });
  },
});

const listTitles = (tap: string, pattern: RegExp): string[] =>
  [...tap.matchAll(pattern)].map(([, title = '']) => title);
