import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  checkChangelog,
  editedLinePattern,
  listEditedPaths,
  listTableVersions,
  manifestPaths,
  nameRelease,
  ReleaseError,
  readVersion,
  sharedPaths,
  startNextVersion,
  tablePath,
  toPinsPath,
  withVersion,
} from './release-edits.ts';

/** The slow steps of a release. Each throws if it fails. */
export type ReleaseSteps = {
  /** Runs the tests that have not yet passed on the code with this ID. */
  test(codeId: string): void;
  /** Writes the pins of the version in `package.json`, and checks them. */
  record(): void;
  /** Writes the tarball to this path, relative to the root, and checks it. */
  pack(tarball: string): void;
};

export type ReleaseOptions = {
  /** The root of the repository. */
  readonly root: string;
  readonly version: string;
  readonly featureLevel: number;
  readonly steps: ReleaseSteps;
};

/**
 * Tests, commits, packs and tags a release, and then commits the start of the next version. Returns
 * the tarball's path. Publishes and pushes nothing. After a failure, a second call continues with the
 * step that failed.
 */
export function makeRelease(options: ReleaseOptions): string {
  const { root, version, steps } = options;
  checkVersion(root, version);
  checkWorkingTree(root, version);
  const tarball = `results/gossip-raft-${version}.tgz`;
  if (git(root, 'tag', '--list', `v${version}`) === '') {
    checkChangelog(root, version);
    runStep(options, 'the test run', () => steps.test(identifyCode(root)));
    commitRelease(options);
    runStep(options, 'packing or checking the tarball', () => steps.pack(tarball));
    requireCleanTree(root);
    git(root, 'tag', '--annotate', '--message', `Release ${version}`, `v${version}`);
  }
  commitNextVersion(options);
  return tarball;
}

/** Runs only the tests of a release. A later release of the same code does not repeat them. */
export function testCandidate(root: string, steps: Pick<ReleaseSteps, 'test'>): void {
  requireCleanTree(root);
  runStep({ root, version: readVersion(root) }, 'the test run', () =>
    steps.test(identifyCode(root)),
  );
}

function checkVersion(root: string, version: string): void {
  if (!/^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$/.test(version)) {
    throw new ReleaseError(`the version is "${version}"; pass three numbers, such as 1.2.0.`);
  }
  const latest = listTableVersions(git(root, 'show', `HEAD:${tablePath}`)).at(-1) ?? '0.0.0';
  if (version.localeCompare(latest, 'en', { numeric: true }) <= 0) {
    throw new ReleaseError(`${latest} is already released; pass a higher version than that.`);
  }
  const current = readVersion(root);
  if (current !== version && !current.endsWith('-dev')) {
    throw new ReleaseError(
      `the release of ${current} is unfinished. Pass that version to finish it, or revert its changes.`,
    );
  }
}

/** Accepts only the uncommitted edits that an interrupted run leaves. */
function checkWorkingTree(root: string, version: string): void {
  const committed = JSON.parse(git(root, 'show', 'HEAD:package.json')).version;
  if (readVersion(root) !== committed) requireCleanTree(root, listEditedPaths(version));
  else requireCleanTree(root, committed === version ? [toPinsPath(version)] : []);
  requireOnlyReleaseEdits(root);
}

/** An edit by the maintainer to a file that the release edits too must not enter its commit. */
function requireOnlyReleaseEdits(root: string): void {
  const diff = git(root, 'diff', '--no-color', '--unified=0', 'HEAD', '--', ...sharedPaths);
  const others = diff
    .split('\n')
    .filter(line => /^[+-](?![+-]{2} )/.test(line) && !editedLinePattern.test(line.slice(1)));
  if (others.length === 0) return;
  throw new ReleaseError(
    `the working tree has changes. Commit or remove them:\n${others.join('\n')}`,
  );
}

function requireCleanTree(root: string, allowed: readonly string[] = []): void {
  const exclusions = allowed.map(path => `:(exclude)${path}`);
  const changes = git(root, 'status', '--porcelain', '--untracked-files=all', '.', ...exclusions);
  if (changes !== '') {
    throw new ReleaseError(`the working tree has changes. Commit or remove them:\n${changes}`);
  }
}

function commitRelease(options: ReleaseOptions): void {
  const { root, version, steps } = options;
  const subject = `release: record ${version}`;
  // A later commit, such as the fix for a failed test, may change what the pins must contain.
  const isRecorded = git(root, 'log', '-1', '--format=%s') === subject;
  if (isRecorded && git(root, 'status', '--porcelain') === '') return;
  nameRelease(root, version);
  rmSync(join(root, toPinsPath(version)), { recursive: true, force: true });
  runStep(options, 'recording the pins', () => steps.record());
  commit(root, version, subject);
}

/** Hashes `HEAD` without its version, tests, simulator assertions and documentation. */
function identifyCode(root: string): string {
  const entries = git(root, 'ls-tree', '-r', 'HEAD').split('\n');
  const ignored =
    /\t((test|\.ci|\.github|src\/simulation\/checkers|docs)\/|[^/]*\.md$|package(-lock)?\.json$)/;
  const code = [
    ...entries.filter(entry => !ignored.test(entry)),
    ...manifestPaths.map(path => withVersion(git(root, 'show', `HEAD:${path}`), '')),
  ];
  return createHash('sha256').update(code.join('\n')).digest('hex').slice(0, 12);
}

function commitNextVersion({ root, version, featureLevel }: ReleaseOptions): void {
  const tagged = git(root, 'rev-parse', `v${version}^{commit}`);
  const { version: taggedVersion } = JSON.parse(git(root, 'show', `${tagged}:package.json`));
  if (tagged !== git(root, 'rev-parse', 'HEAD') || taggedVersion !== version) {
    throw new ReleaseError(
      `the tag v${version} exists, but HEAD is not its release commit. Check out that commit, or, if it was never published, run: git tag --delete v${version}`,
    );
  }
  const [major, minor] = version.split('.');
  const next = `${major}.${Number(minor) + 1}.0-dev`;
  startNextVersion(root, { version, commit: tagged, featureLevel }, next);
  commit(root, version, `release: start ${next}`);
}

function commit(root: string, version: string, subject: string): void {
  requireCleanTree(root, listEditedPaths(version));
  requireOnlyReleaseEdits(root);
  git(root, 'add', '--all');
  git(root, 'commit', '--allow-empty', '--message', subject);
}

/** Fails if the source changes during the step, whose result would then not hold for the tag. */
function runStep(
  { root, version }: Pick<ReleaseOptions, 'root' | 'version'>,
  name: string,
  run: () => void,
): void {
  const head = git(root, 'rev-parse', 'HEAD');
  try {
    run();
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new ReleaseError(
      `${name} failed: ${reason}\nFix the cause, commit any changes, and run the command again.`,
      { cause },
    );
  }
  checkWorkingTree(root, version);
  if (git(root, 'rev-parse', 'HEAD') === head) return;
  throw new ReleaseError(`HEAD moved from ${head} during the release. Run the command again.`);
}

function git(cwd: string, ...args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync('git', args, { cwd, encoding: 'utf8' });
  if (status === 0) return stdout.trimEnd();
  throw new ReleaseError(`git ${args.join(' ')} failed: ${error?.message ?? stderr.trim()}`);
}
