import { execFileSync, spawnSync } from 'node:child_process';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import {
  createPartialPath,
  createPrivateFile,
  createPrivateFolder,
} from '../../../src/common/platform/private-files.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';

const hasGit = process.platform !== 'win32' && spawnSync('git', ['--version']).status === 0;
const test = testUnless(hasGit ? undefined : 'needs git and POSIX file names');

function createFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-private-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

function createRepository(t: ExecutionContext): string {
  const folder = createFolder(t);
  execFileSync('git', ['init', '--quiet', folder]);
  return folder;
}

const listUntracked = (cwd: string): string[] =>
  execFileSync('git', ['ls-files', '-z', '--others', '--exclude-per-directory=.gitignore'], { cwd })
    .toString()
    .split('\0')
    .slice(0, -1);

test('git ignores a private file of any name and its partial file, and no other file', t => {
  const folder = createRepository(t);
  writeFileSync(join(folder, '.gitignore'), 'build');
  for (const name of ['build', 'a1', 'ab', 'header.part']) writeFileSync(join(folder, name), '');
  for (const name of ['a*', 'a[0-9]', 'a?', '#b', '!b', 'b ', 'b\\c', 'b\nab', '-b', ':b'])
    createPrivateFile(join(folder, name), 'secret');
  const path = join(folder, 'cluster.backup');
  createPrivateFile(path, 'data', createPartialPath(path));
  t.deepEqual(listUntracked(folder), ['.gitignore', 'a1', 'ab', 'header.part']);
});

test('a private file that git already ignores adds no pattern', t => {
  const folder = createRepository(t);
  const patterns = '*.backup\n*.part\n';
  writeFileSync(join(folder, '.gitignore'), patterns);
  createPrivateFile(join(folder, 'monday.backup'), 'data');
  t.is(readFileSync(join(folder, '.gitignore'), 'utf8'), patterns);
});

test('git ignores a private file that was written through a link into the working tree', t => {
  const [folder, outside] = [createRepository(t), createFolder(t)];
  mkdirSync(join(folder, 'prod'));
  symlinkSync(join(folder, 'prod'), join(outside, 'link'));
  createPrivateFile(join(outside, 'link', 'admin.token'), 'secret');
  t.deepEqual(listUntracked(folder), ['prod/.gitignore']);
});

test('git ignores a private folder that exists, unless the application shares it', t => {
  const folder = createRepository(t);
  for (const name of ['n0', 'logs']) {
    mkdirSync(join(folder, name));
    writeFileSync(join(folder, name, 'file'), '');
    t.false(createPrivateFolder(join(folder, name), { isShared: name === 'logs' }));
  }
  t.deepEqual(listUntracked(folder), ['logs/file']);
});

test('outside a working tree, no .gitignore is written', t => {
  const folder = createFolder(t);
  createPrivateFolder(join(folder, 'n0'));
  createPrivateFile(join(folder, 'n0', 'admin.token'), 'secret');
  t.deepEqual(readdirSync(folder, { recursive: true }), ['n0', 'n0/admin.token']);
});
