import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/* The edits that a release makes to tracked files. Each can be repeated after a failure. */

/** A problem that the maintainer must fix. Its message says how. */
export class ReleaseError extends Error {}

export const tablePath = 'test/compatibility/release-table.ts';
const changelogPath = 'CHANGELOG.md';
const unreleased = '\n## Unreleased\n';

export const toPinsPath = (version: string): string => `test/compatibility/releases/${version}`;
const toUpgradeTestPath = (version: string): string =>
  `test/compatibility/rolling-upgrade.${version}.extended.test.ts`;

/** The files and directories that the two commits of a release change. */
export const listEditedPaths = (version: string): string[] => [
  ...sharedPaths,
  ...[tablePath, toPinsPath(version), toUpgradeTestPath(version)],
];

/** The files in which a release changes only lines that match `editedLinePattern`. */
export const sharedPaths = ['package.json', 'package-lock.json', changelogPath];
export const editedLinePattern = /^(\s*"version": |## |Commit `|$)/;

export const readVersion = (root: string): string =>
  JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).version;

/** Returns the versions in the text of the release table. */
export const listTableVersions = (table: string): string[] =>
  [...table.matchAll(/^ {2}'([\d.]+)':/gm)].map(([, version = '']) => version);

/** Names the changelog's top section after the release, and sets the package's version. */
export function nameRelease(root: string, version: string): void {
  edit(root, changelogPath, text => {
    const heading = `\n## ${version}\n`;
    if (text.includes(heading) && text.includes(unreleased)) {
      throw new ReleaseError(
        `${changelogPath} has both "## Unreleased" and "## ${version}". Move the notes to "## ${version}", delete the other heading, and commit.`,
      );
    }
    if (text.includes(heading)) return text;
    if (!/\n## Unreleased\n\s*(?!## )\S/.test(text)) {
      throw new ReleaseError(
        `${changelogPath} lists no changes under "## Unreleased". Describe the release there, and commit.`,
      );
    }
    return text.replace(unreleased, heading);
  });
  setVersion(root, version);
}

export type PastRelease = {
  readonly version: string;
  readonly commit: string;
  readonly featureLevel: number;
};

/** Starts the version `next`, and adds the release to the changelog and the compatibility tests. */
export function startNextVersion(root: string, release: PastRelease, next: string): void {
  const { version, commit, featureLevel } = release;
  setVersion(root, next);
  edit(root, changelogPath, text => {
    if (text.includes(unreleased)) return text;
    const heading = `\n## ${version}\n`;
    return text.replace(heading, `${unreleased}${heading}\nCommit \`${commit.slice(0, 7)}\`.\n`);
  });
  edit(root, tablePath, text => {
    if (listTableVersions(text).includes(version)) return text;
    const row = `  '${version}': { commit: '${commit}', featureLevel: ${featureLevel} },\n`;
    return text.replace('} as const;', `${row}$&`);
  });
  writeFileSync(
    join(root, toUpgradeTestPath(version)),
    `import { testRollingUpgrade } from './rolling-upgrade.ts';\n\ntestRollingUpgrade('${version}');\n`,
  );
}

function setVersion(root: string, version: string): void {
  for (const path of ['package.json', 'package-lock.json']) {
    edit(root, path, text => {
      const manifest = { ...JSON.parse(text), version };
      if (manifest.packages !== undefined) manifest.packages[''].version = version;
      return `${JSON.stringify(manifest, undefined, 2)}\n`;
    });
  }
}

function edit(root: string, path: string, change: (text: string) => string): void {
  writeFileSync(join(root, path), change(readFileSync(join(root, path), 'utf8')));
}
