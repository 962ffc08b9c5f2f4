import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/* The edits that a release makes to tracked files. Each can be repeated after a failure. */

/** A problem that the maintainer must fix. Its message says how. */
export class ReleaseError extends Error {}

export const tablePath = 'test/compatibility/release-table.ts';
export const removalsPath = 'test/compatibility/removed-names.ts';
const manifestPaths = ['package.json', 'package-lock.json'];
const changelogPath = 'CHANGELOG.md';
const unreleased = '\n## Unreleased\n';

const releasesPath = 'test/compatibility/releases';
/** The pins that only the latest release keeps. The other files describe stored data. */
export const namePins = ['surface.txt', 'types.jsonl', 'metrics.txt'];

export const toPinsPath = (version: string): string => `${releasesPath}/${version}`;

/** The files and directories that the two commits of a release change. */
export const listEditedPaths = (version: string): string[] => [
  ...sharedPaths,
  tablePath,
  removalsPath,
  toPinsPath(version),
  ...namePins.map(name => `${toPinsPath('*')}/${name}`),
];

/** The files in which a release changes only lines that match `editedLinePattern`. */
export const sharedPaths = [...manifestPaths, changelogPath];
export const editedLinePattern = /^(\s*"version": |## |Commit `|$)/;

export const readVersion = (root: string): string =>
  JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).version;

/** Returns the versions in the text of the release table. */
export const listTableVersions = (table: string): string[] =>
  [...table.matchAll(/^ {2}'([\d.]+)':/gm)].map(([, version = '']) => version);

/** Throws unless the changelog describes the release in one section. */
export function checkChangelog(root: string, version: string): void {
  const text = readFileSync(join(root, changelogPath), 'utf8');
  const heading = `\n## ${version}\n`;
  if (text.includes(heading) && text.includes(unreleased)) {
    throw new ReleaseError(
      `${changelogPath} has both "## Unreleased" and "## ${version}". Move the notes to "## ${version}", delete the other heading, and commit.`,
    );
  }
  if (text.includes(heading)) return;
  if (!/\n## Unreleased\n\s*(?!## )\S/.test(text)) {
    throw new ReleaseError(
      `${changelogPath} lists no changes under "## Unreleased". Describe the release there, and commit.`,
    );
  }
}

/** Names the changelog's top section after the release, and sets the package's version. */
export function nameRelease(root: string, version: string): void {
  edit(root, changelogPath, text => text.replace(unreleased, `\n## ${version}\n`));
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
  dropEarlierNames(root, version);
}

/** Deletes the earlier releases' pins of names, and empties the list of exceptions to them. */
function dropEarlierNames(root: string, version: string): void {
  for (const earlier of readdirSync(join(root, releasesPath)).filter(name => name !== version)) {
    for (const name of namePins) rmSync(join(root, toPinsPath(earlier), name), { force: true });
  }
  edit(root, removalsPath, text =>
    text.replace(/(?<=^export const removals\b[^=]*= ).*/ms, '[];\n'),
  );
}

function setVersion(root: string, version: string): void {
  for (const path of manifestPaths) edit(root, path, text => withVersion(text, version));
}

/** Replaces the package's own version in the text of a manifest. */
function withVersion(text: string, version: string): string {
  const manifest = { ...JSON.parse(text), version };
  if (manifest.packages !== undefined) manifest.packages[''].version = version;
  return `${JSON.stringify(manifest, undefined, 2)}\n`;
}

function edit(root: string, path: string, change: (text: string) => string): void {
  writeFileSync(join(root, path), change(readFileSync(join(root, path), 'utf8')));
}
