import { randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { ignoreFile, ignoreFolder, isVisibleToGit } from './git-ignore.ts';
import { makeDirectories } from './make-directory.ts';
import { isOutOfSpaceCode } from './out-of-space.ts';

/*
 * Every secret and every copy of the data is a private file, or lies in a private folder: only its
 * owner can read it, and git does not take it.
 */

export const privateFileMode = 0o600;

/**
 * Creates a file with mode 0600 that git ignores. With `partialPath`, the content goes to that
 * file, which the caller renames to `path`. Throws EEXIST instead of replacing a file.
 */
export function createPrivateFile(path: string, content: string, partialPath = path): void {
  ignoreFile(path);
  writeFileSync(partialPath, content, { flag: 'wx', mode: privateFileMode, flush: true });
}

/** Returns a new temporary path for a file. Two runs that shared one could publish each other's part. */
export const createPartialPath = (path: string): string => `${path}.${randomInt(2 ** 47)}.part`;

/**
 * Creates a folder with mode 0700 unless it exists, and has git ignore it. Returns whether it is new.
 * If `isShared`, a folder that exists may hold the application's files, and git keeps seeing it.
 */
export function createPrivateFolder(path: string, { isShared = false } = {}): boolean {
  const isNew = makeDirectories(path);
  try {
    if ((isNew || !isShared) && isVisibleToGit(path)) ignoreFolder(path);
  } catch (error) {
    // A server must start on a full disk, or it could not help to free space.
    if (!isOutOfSpaceCode(error)) throw error;
  }
  return isNew;
}
