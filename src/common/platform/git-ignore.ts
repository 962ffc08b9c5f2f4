import { spawnSync } from 'node:child_process';
import {
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  realpathSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';

export const gitTimeoutMs = 30_000;

/** Matches every name that `createPartialPath` returns. A killed command leaves such a file. */
const partialFilePattern = '/*.[0-9]*.part';

/** Has git ignore a folder with all its content, also if it becomes part of a working tree later. */
export const ignoreFolder = (folder: string): void => addPatterns(folder, ['*']);

/**
 * Lists a file and its partial files in the `.gitignore` beside it, if git would take them. The
 * other files of the folder, such as a configuration, can still be committed.
 */
export function ignoreFile(path: string): void {
  const [folder, name] = [dirname(path), basename(path)];
  if (!isVisibleToGit(folder)) return;
  const candidates = [
    { name, pattern: `/${escapePattern(name)}` },
    { name: `${name}.0.part`, pattern: partialFilePattern },
  ];
  const missing = candidates.filter(candidate => !isIgnored(folder, candidate.name));
  addPatterns(
    folder,
    missing.map(({ pattern }) => pattern),
  );
}

/** Whether the folder lies in a git working tree, and outside the folders of `ignoreFolder`. */
export function isVisibleToGit(folder: string): boolean {
  for (let path = realpathSync(folder); ; path = dirname(path)) {
    if (existsSync(join(path, '.git'))) return true;
    if (dirname(path) === path || readPatterns(path).trim() === '*') return false;
  }
}

/** False also if git is not installed, or distrusts the repository's owner. */
const isIgnored = (folder: string, name: string): boolean =>
  spawnSync('git', ['check-ignore', '--quiet', '--no-index', `./${name}`], {
    cwd: folder,
    stdio: 'ignore',
    timeout: gitTimeoutMs,
    windowsHide: true,
  }).status === 0;

/** A pattern cannot hold a line break, so `?` stands for one. */
const escapePattern = (name: string): string =>
  name.replaceAll(/[\\*?[ ]/g, '\\$&').replaceAll(/[\r\n]/g, '?');

function readPatterns(folder: string): string {
  try {
    return readFileSync(join(folder, '.gitignore'), 'utf8');
  } catch {
    return '';
  }
}

function addPatterns(folder: string, patterns: readonly string[]): void {
  const text = readPatterns(folder);
  const lines = text.split(/\r?\n/);
  const added = patterns.filter(pattern => !lines.includes(pattern));
  if (added.length === 0) return;
  // Git does not follow a link with this name either.
  const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW } = constants;
  const flags = O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW;
  const file = openSync(join(folder, '.gitignore'), flags, 0o644);
  try {
    writeFileSync(file, `${lines.at(-1) === '' ? '' : '\n'}${added.join('\n')}\n`);
  } finally {
    closeSync(file);
  }
}
