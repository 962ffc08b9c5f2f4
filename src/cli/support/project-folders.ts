import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeDirectories } from '../../common/platform/make-directory.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';

/** The `dataDirectory` of a configuration that `dev` creates. File watchers skip hidden folders. */
export const hiddenDataDirectory = './.gossip-raft';

/**
 * Creates a folder that git ignores, and returns true. A folder that exists may hold the
 * application's files, so it is left unchanged.
 */
export function createIgnoredFolder(path: string): boolean {
  if (!makeDirectories(path)) return false;
  writeFileSync(join(path, '.gitignore'), '*\n');
  // A server syncs the parent only of a directory that it creates itself.
  nodeFileSystem.syncDirectory(dirname(path));
  return true;
}

/** Creates a missing folder for data as an ignored one, if it lies in a git working tree. */
export function ignoreInProject(path: string): void {
  try {
    if (isInWorkingTree(path)) createIgnoredFolder(path);
  } catch {
    // The command then fails to create its files in the same way, and reports the cause.
  }
}

export const isInWorkingTree = (path: string): boolean =>
  existsSync(join(path, '.git')) || (dirname(path) !== path && isInWorkingTree(dirname(path)));
