import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { stages } from '../stages/stages.ts';
import {
  checkChangelog,
  editedLinePattern,
  listEditedPaths,
  listTableVersions,
  nameRelease,
  ReleaseError,
  readVersion,
  sharedPaths,
  startNextVersion,
  tablePath,
  toPinsPath,
} from './release-edits.ts';

/** The slow steps of a release. Each throws if it fails. */
export type ReleaseSteps = {
  /** Writes the pins of the version in `package.json`. */
  record(): void;
  /** Runs the gate on `HEAD`. */
  runGate(): void;
  /** Writes the tarball to this path, relative to the root, and checks it. */
  pack(tarball: string): void;
};

export type ReleaseOptions = {
  /** The root of the repository. */
  readonly root: string;
  readonly version: string;
  readonly featureLevel: number;
  /** For each stage, `STAGE=HASH` with the commit on which it passed. */
  readonly passes: readonly string[];
  readonly steps: ReleaseSteps;
};

/**
 * Commits, tests, packs and tags a release, and then commits the start of the next version. Returns
 * the tarball's path. Publishes and pushes nothing. After a failure, a second call continues the
 * release.
 */
export function makeRelease(options: ReleaseOptions): string {
  const { root, version, steps } = options;
  checkVersion(root, version);
  checkWorkingTree(root, version);
  const tarball = `results/gossip-raft-${version}.tgz`;
  if (git(root, 'tag', '--list', `v${version}`) === '') {
    checkChangelog(root, version);
    commitRelease(options, describePasses(options));
    runStep(options, 'the gate', () => steps.runGate());
    runStep(options, 'packing or checking the tarball', () => steps.pack(tarball));
    requireCleanTree(root);
    git(root, 'tag', '--annotate', '--message', `Release ${version}`, `v${version}`);
  }
  commitNextVersion(options);
  return tarball;
}

function checkVersion(root: string, version: string): void {
  if (!/^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$/.test(version)) {
    throw new ReleaseError(`the version is "${version}"; pass three numbers, such as 1.2.0.`);
  }
  const latest = findLatestRelease(root, 'HEAD');
  if (version.localeCompare(latest, 'en', { numeric: true }) <= 0) {
    throw new ReleaseError(`${latest} is already released; pass a higher version than that.`);
  }
  const current = readVersion(root);
  if (current !== version && !current.endsWith('-dev')) {
    throw new ReleaseError(
      `the release of ${current} is unfinished. Pass that version to finish it, or revert its changes.`,
    );
  }
  const committed = readVersionAt(root, 'HEAD');
  if (committed !== version && committed !== `${version}-dev`) {
    throw new ReleaseError(
      `package.json has ${committed}. Pass that version without "-dev", or first commit ${version}-dev.`,
    );
  }
}

const readVersionAt = (root: string, commit: string): string =>
  JSON.parse(git(root, 'show', `${commit}:package.json`)).version;

const findLatestRelease = (root: string, commit: string): string =>
  listTableVersions(git(root, 'show', `${commit}:${tablePath}`)).at(-1) ?? '0.0.0';

/** Returns the body of the release commit. Throws unless every stage has one commit. */
function describePasses({ root, passes }: ReleaseOptions): string {
  const commits = new Map<string, string>();
  for (const pass of passes) {
    // A name such as HEAD would mean another commit when the command runs again.
    const [, name, commit = ''] = /^(\w+)=([\da-f]{7,40})$/.exec(pass) ?? [];
    const stage = stages.find(stage => stage === name);
    if (stage === undefined || commits.has(stage)) {
      throw new ReleaseError(
        `"${pass}" is invalid or repeated. Pass STAGE=HASH once for each of: ${stages.join(' ')}`,
      );
    }
    commits.set(stage, commit);
  }
  const missing = stages.filter(stage => !commits.has(stage)).map(stage => `${stage}=HASH`);
  if (missing.length > 0)
    throw new ReleaseError(`add the commits on which these stages passed: ${missing.join(' ')}`);
  const lines = stages.map(stage => `${stage}: ${resolvePass(root, commits.get(stage) ?? '')}`);
  return `Each stage passed on this commit:\n\n${lines.join('\n')}`;
}

function resolvePass(root: string, name: string): string {
  const latest = findLatestRelease(root, 'HEAD');
  const commit = git(root, 'rev-list', 'HEAD')
    .split('\n')
    .find(hash => hash.startsWith(name));
  if (commit !== undefined && findLatestRelease(root, commit) === latest) return commit;
  throw new ReleaseError(
    `${name} is not a commit between the release of ${latest} and HEAD. Run its stage on one that is.`,
  );
}

/** Accepts only the uncommitted edits that an interrupted run leaves. */
function checkWorkingTree(root: string, version: string): void {
  const committed = readVersionAt(root, 'HEAD');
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

function commitRelease(options: ReleaseOptions, body: string): void {
  const { root, version, steps } = options;
  const message = `release: record ${version}\n\n${body}`;
  // A later commit, such as the fix for a failed test, may change what the pins must contain.
  const isRecorded = git(root, 'log', '-1', '--format=%B') === message;
  if (isRecorded && git(root, 'status', '--porcelain') === '') return;
  nameRelease(root, version);
  rmSync(join(root, toPinsPath(version)), { recursive: true, force: true });
  runStep(options, 'recording the pins', () => steps.record());
  requireTrackablePins(root, version);
  commit(root, version, message);
}

/** The gate would find an ignored pin on this disk, and so pass although no other clone has it. */
function requireTrackablePins(root: string, version: string): void {
  const pins = toPinsPath(version);
  const ignored = git(root, 'ls-files', '--others', '--ignored', '--exclude-standard', pins);
  if (ignored === '') return;
  throw new ReleaseError(`git ignores these pins. Fix the recording or the rule:\n${ignored}`);
}

function commitNextVersion({ root, version, featureLevel }: ReleaseOptions): void {
  const tagged = git(root, 'rev-parse', `v${version}^{commit}`);
  if (tagged !== git(root, 'rev-parse', 'HEAD') || readVersionAt(root, tagged) !== version) {
    throw new ReleaseError(
      `the tag v${version} exists, but HEAD is not its release commit. Check out that commit, or, if it was never published, run: git tag --delete v${version}`,
    );
  }
  const [major, minor] = version.split('.');
  const next = `${major}.${Number(minor) + 1}.0-dev`;
  startNextVersion(root, { version, commit: tagged, featureLevel }, next);
  commit(root, version, `release: start ${next}`);
}

function commit(root: string, version: string, message: string): void {
  requireCleanTree(root, listEditedPaths(version));
  requireOnlyReleaseEdits(root);
  git(root, 'add', '--all');
  git(root, 'commit', '--allow-empty', '--message', message);
}

/** Fails if the source changes during the step, whose result would then not hold for the tag. */
function runStep({ root, version }: ReleaseOptions, name: string, run: () => void): void {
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
