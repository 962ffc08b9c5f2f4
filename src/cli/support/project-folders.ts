import { dirname } from 'node:path';
import { ignoreFolder } from '../../common/platform/git-ignore.ts';
import { makeDirectories } from '../../common/platform/make-directory.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';

/** The `dataDirectory` of a configuration that `dev` creates. File watchers skip hidden folders. */
export const hiddenDataDirectory = './.gossip-raft';

/**
 * Creates a folder that git ignores, also in a project that has no repository yet. A folder that
 * exists may hold the application's files, so it is left unchanged.
 */
export function createIgnoredFolder(path: string): void {
  if (!makeDirectories(path)) return;
  ignoreFolder(path);
  // A server syncs the parent only of a directory that it creates itself.
  nodeFileSystem.syncDirectory(dirname(path));
}
