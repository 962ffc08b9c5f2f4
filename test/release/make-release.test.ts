import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { testOnPosix } from '../fixtures/prerequisites.ts';
import { stages } from '../stages/stages.ts';
import { makeRelease, type ReleaseSteps } from './make-release.ts';
import {
  namePins,
  ReleaseError,
  readVersion,
  removalsPath,
  tablePath,
  toPinsPath,
} from './release-edits.ts';

const test = testOnPosix('the release scripts');

const version = '7.10.0';
const pinsFile = `${toPinsPath(version)}/surface.txt`;
const subjects = ['release: start 7.11.0-dev', `release: record ${version}`];

/** A repository with the project's own manifests and release table, whose slow steps only log. */
function createRepository(t: ExecutionContext) {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-repository-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const git = (...args: string[]) =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trimEnd();
  const read = (path: string) => readFileSync(join(root, path), 'utf8');
  const write = (path: string, text: string, mode = 0o644): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode });
  };
  const commit = (path: string, text: string): void => {
    write(path, text);
    git('add', '--all');
    git('commit', '--message', `change ${path}`);
  };
  git('init');
  const settings = {
    ...{ 'user.name': 'Test', 'user.email': 'test@example.com', 'core.hooksPath': '.git/hooks' },
    ...{ 'commit.gpgSign': 'false', 'tag.gpgSign': 'false' },
  };
  for (const setting of Object.entries(settings)) git('config', ...setting);
  const current = `"version": "${readVersion('.')}"`;
  for (const path of ['package.json', 'package-lock.json']) {
    write(path, readFileSync(path, 'utf8').replace(current, '"version": "7.10.0-dev"'));
  }
  const table = readFileSync(tablePath, 'utf8');
  write(tablePath, table.replace('} as const', "  '7.9.0': { commit: '', featureLevel: 1 },\n$&"));
  for (const name of [...namePins, 'encodings.tsv']) write(`${toPinsPath('7.9.0')}/${name}`, name);
  const removal = "{ reason: 'Unused.', names: ['paint'] },";
  write(removalsPath, readFileSync(removalsPath, 'utf8').replace('= [', `$&\n  ${removal}\n`));
  write('source.txt', 'first');
  commit('CHANGELOG.md', '# Changelog\n\n## Unreleased\n\n### Added\n\n- Paint.\n\n## 7.9.0\n');

  const calls: string[] = [];
  const passesOn = (commit: string) => stages.map(stage => `${stage}=${commit}`);
  const first = git('rev-parse', 'HEAD');
  const release = (
    replaced: Partial<ReleaseSteps> = {},
    requested = version,
    passes = passesOn(first),
  ): string => {
    const steps: ReleaseSteps = {
      record() {
        calls.push('record');
        // Like the real step, this fails if the directory exists.
        mkdirSync(join(root, toPinsPath(readVersion(root))));
        write(pinsFile, read('source.txt'));
      },
      runGate: () => void calls.push('gate'),
      pack: () => void calls.push('pack'),
      ...replaced,
    };
    return makeRelease({ root, version: requested, featureLevel: 21, passes, steps });
  };
  const expectRefusal = (message: RegExp, ...args: Parameters<typeof release>): void => {
    t.throws(() => release(...args), { instanceOf: ReleaseError, message });
  };
  const expectReleased = (): void => {
    t.deepEqual(git('log', '-2', '--format=%s').split('\n'), subjects);
    t.is(git('rev-parse', `v${version}^{commit}`), git('rev-parse', 'HEAD~'));
    t.is(git('status', '--porcelain'), '');
    t.is(read(tablePath).split(`'${version}'`).length, 2);
    t.is(read('CHANGELOG.md').split('Commit').length, 2);
  };
  return {
    root,
    git,
    read,
    write,
    commit,
    calls,
    passesOn,
    release,
    expectRefusal,
    expectReleased,
  };
}

function fail(): never {
  throw new Error('broken');
}

test('a release tags the tested commit with its pins, and the next commit starts a new version', t => {
  const { git, read, calls, release, expectReleased } = createRepository(t);
  t.is(release(), 'results/gossip-raft-7.10.0.tgz');
  t.deepEqual(calls, ['record', 'gate', 'pack']);
  expectReleased();

  const show = (path: string) => git('show', `v${version}:${path}`);
  const listVersions = (get: (path: string) => string) => {
    const lock = JSON.parse(get('package-lock.json'));
    return [JSON.parse(get('package.json')).version, lock.version, lock.packages[''].version];
  };
  t.deepEqual(listVersions(show), Array(3).fill(version));
  t.deepEqual(listVersions(read), Array(3).fill('7.11.0-dev'));
  t.regex(git('diff', '--numstat', 'HEAD~2', '--', 'package*.json'), /^2\t2\t\S+\n1\t1\t\S+$/);
  t.is(show(pinsFile), 'first');
  t.regex(show('CHANGELOG.md'), /^# Changelog\n\n## 7\.10\.0\n\n### Added\n/);

  const commit = git('rev-parse', 'HEAD~');
  const start = `## Unreleased\n\n## 7.10.0\n\nCommit \`${commit.slice(0, 7)}\`.\n\n### Added\n`;
  t.true(read('CHANGELOG.md').includes(start));
  const row = `  '7.10.0': { commit: '${commit}', featureLevel: 21 },\n} as const;`;
  t.true(read(tablePath).includes(row));
});

test("a release is tested against its predecessor's pins of names, and then deletes them", t => {
  const { git, read, release } = createRepository(t);
  release();
  const listPins = (commit: string) =>
    git('ls-tree', '--name-only', `${commit}:${toPinsPath('7.9.0')}`).split('\n');
  t.is(listPins(`v${version}`).length, namePins.length + 1);
  t.regex(git('show', `v${version}:${removalsPath}`), /'paint'/);
  t.deepEqual(listPins('HEAD'), ['encodings.tsv']);
  t.is(read(pinsFile), 'first');
  t.regex(read(removalsPath), /^export type Removal .*\nexport const removals: [^=]+= \[\];\n$/s);
});

test('a release runs the gate on the commit that it tags, and names the commit of each stage', t => {
  const { git, commit, passesOn, release, expectReleased } = createRepository(t);
  const before = git('rev-parse', 'HEAD');
  commit('source.txt', 'fixed');
  const after = git('rev-parse', 'HEAD');
  let tested = '';
  const runGate = (): void => {
    tested = git('rev-parse', 'HEAD') + git('status', '--porcelain');
  };
  release({ runGate }, version, [...passesOn(before.slice(0, 8)).slice(1), `fast=${after}`]);
  expectReleased();
  t.is(tested, git('rev-parse', `v${version}^{commit}`));
  t.deepEqual(
    git('log', '-1', '--format=%b', tested).split('\n').slice(2),
    stages.map(stage => `${stage}: ${stage === 'fast' ? after : before}`),
  );
});

test('a release refuses pins that git ignores', t => {
  const { write, calls, release, expectRefusal, expectReleased } = createRepository(t);
  const record = (): void => {
    write(pinsFile, 'names');
    write(`${toPinsPath(version)}/.gitignore`, '/surface.txt\n');
  };
  expectRefusal(/git ignores these pins.*surface\.txt$/s, { record });
  t.deepEqual(calls, []);
  release();
  expectReleased();
});

test('a release changes nothing unless every stage has passed since the last release', t => {
  const { git, read, commit, calls, passesOn, expectRefusal } = createRepository(t);
  const [fast = '', ...others] = passesOn(git('rev-parse', 'HEAD'));
  expectRefusal(/these stages passed: fast=HASH$/, {}, version, others);
  for (const bad of ['fast=HEAD', fast.replace('fast', 'fsat'), ...others.slice(0, 1)])
    expectRefusal(new RegExp(`^"${bad}" is invalid or repeated`), {}, version, [...others, bad]);
  const elsewhere = git('commit-tree', 'HEAD^{tree}', '-p', 'HEAD', '-m', 'another branch');
  for (const hash of [elsewhere, '0000000'])
    expectRefusal(/between the release of 7\.9\.0 and HEAD/, {}, version, passesOn(hash));
  commit(tablePath, read(tablePath).replace("'7.9.0'", "'7.9.1'"));
  expectRefusal(/between the release of 7\.9\.1 and HEAD/);
  t.deepEqual([calls, git('status', '--porcelain')], [[], '']);
});

test('a release changes nothing if the version, the working tree or the changelog is unfit', t => {
  const { git, write, commit, calls, expectRefusal } = createRepository(t);
  for (const malformed of ['v8.0.0', '8.0', '8.0.0-dev', '8.01.0']) {
    expectRefusal(/three numbers/, {}, malformed);
  }
  for (const old of ['7.9.0', '7.8.11']) expectRefusal(/7\.9\.0 is already released/, {}, old);
  for (const other of ['7.9.1', '71.0.0']) expectRefusal(/has 7\.10\.0-dev/, {}, other);
  for (const path of ['notes.txt', 'CHANGELOG.md']) {
    write(path, 'draft');
    expectRefusal(new RegExp(`has changes.*\n.* ${path}$`));
    git('stash', '--include-untracked');
  }
  commit('CHANGELOG.md', '# Changelog\n\n## Unreleased\n\n## 7.9.0\n');
  expectRefusal(/lists no changes/);
  git('tag', `v${version}`);
  expectRefusal(/git tag --delete v7\.10\.0/);
  t.deepEqual([calls, git('status', '--porcelain')], [[], '']);
});

test('a release continues after each failed step, and records its pins once', t => {
  const { root, git, write, calls, release, expectRefusal, expectReleased } = createRepository(t);
  const recordPart = () => {
    write(pinsFile, 'partial');
    fail();
  };
  expectRefusal(/^recording the pins failed: broken/, { record: recordPart });
  expectRefusal(/7\.10\.0 is unfinished/, {}, '8.0.0');
  expectRefusal(/^the gate failed/, { runGate: fail });
  expectRefusal(/^packing or checking the tarball failed/, { pack: fail });
  t.is(git('tag'), '');
  write('.git/hooks/pre-commit', '#!/bin/sh\nexit 1\n', 0o755);
  expectRefusal(/^git commit .* failed/);
  rmSync(join(root, '.git/hooks/pre-commit'));
  release();
  t.deepEqual(calls, ['record', 'gate', 'gate', 'pack']);
  expectReleased();
  expectRefusal(/7\.10\.0 is already released/);
});

test('a release records and tests again after a fix was committed', t => {
  const { git, commit, calls, release, expectRefusal, expectReleased } = createRepository(t);
  expectRefusal(/tarball failed/, { pack: fail });
  commit('source.txt', 'fixed');
  expectRefusal(/recording the pins failed/, { record: fail });
  release();
  t.deepEqual(calls, ['record', 'gate', 'record', 'gate', 'pack']);
  t.is(git('show', `v${version}:${pinsFile}`), 'fixed');
  expectReleased();
});

test('a release is not tagged if the source changes while it is tested or packed', t => {
  const { git, write, commit, expectRefusal } = createRepository(t);
  expectRefusal(/HEAD moved/, { runGate: () => commit('source.txt', 'second') });
  expectRefusal(/has changes.*\n.*source\.txt/, { pack: () => write('source.txt', 'third') });
  t.is(git('tag'), '');
});

test('an interrupted release does not commit other edits to the files that it edits', t => {
  const { read, write, release, expectRefusal, expectReleased } = createRepository(t);
  expectRefusal(/recording the pins failed/, { record: fail });
  const manifest = read('package.json');
  write('package.json', manifest.replace('"MIT"', '"ISC"'));
  expectRefusal(/has changes.*"ISC"/s);
  write('package.json', manifest);
  release();
  expectReleased();
});

test('a release refuses the notes of a fix under a new heading "Unreleased"', t => {
  const { read, commit, expectRefusal } = createRepository(t);
  expectRefusal(/tarball failed/, { pack: fail });
  commit('CHANGELOG.md', read('CHANGELOG.md').replace('\n## ', '\n## Unreleased\n\n- Fix.\n\n## '));
  expectRefusal(/has both "## Unreleased" and "## 7\.10\.0"/);
});
