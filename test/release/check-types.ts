import { spawnSync } from 'node:child_process';
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs';

type Resolution = { readonly visibleProblems: readonly number[] };
type Analysis = {
  readonly types: unknown;
  readonly problems: readonly { readonly kind: string }[];
  readonly entrypoints: Record<string, { readonly resolutions: Record<string, Resolution> }>;
};

/** The resolutions that the profile `esm-only` ignores. The package has only ES module types. */
const ignoredResolutions = ['node10', 'node16-cjs'];

/**
 * Throws if `@arethetypeswrong/cli` finds a problem in the tarball's types. Its exit code does not
 * tell: it also counts `FalseESM` in a resolution that the profile ignores.
 */
export function checkTypes(tarball: string): void {
  const { types, problems, entrypoints } = analyze(tarball);
  if (!types) throw new Error(`${tarball} has no types`);
  const found = Object.entries(entrypoints).flatMap(([entryPoint, { resolutions }]) =>
    Object.entries(resolutions)
      .filter(([name]) => !ignoredResolutions.includes(name))
      .flatMap(([name, { visibleProblems }]) =>
        visibleProblems.map(index => `${entryPoint} (${name}): ${problems[index]?.kind}`),
      ),
  );
  if (found.length > 0) throw new Error(`the types are wrong in ${found.join(', ')}`);
}

function analyze(tarball: string): Analysis {
  // The report goes to a file, because a program that exits early can leave a pipe incomplete.
  const path = `${tarball}.types.json`;
  const report = openSync(path, 'w');
  try {
    const args = ['--yes', '@arethetypeswrong/cli', '--format', 'json', tarball];
    spawnSync('npx', args, { stdio: ['ignore', report, 'inherit'] });
    return JSON.parse(readFileSync(path, 'utf8')).analysis;
  } finally {
    closeSync(report);
    rmSync(path);
  }
}
