import { lchownSync, lstatSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type DirectoryLock, lockDirectory } from '../../storage/fs/directory-lock.ts';
import { type FileSystem, nodeFileSystem } from '../../storage/fs/file-system.ts';
import { printNotice } from '../support/print.ts';

/*
 * Root often restores the directory of a server that runs as another user. That user must own every
 * new file, also those that an interrupted command leaves for the server to clean up.
 */

/** Gives a file that root has created the owner and group of its directory. */
export function inheritOwner(path: string): void {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = statSync(dirname(path));
  if (lstatSync(path).uid === uid) return;
  try {
    lchownSync(path, uid, gid);
  } catch (error) {
    // Root may lack this right in a container or on NFS.
    const { code } = error as NodeJS.ErrnoException;
    printNotice(
      `warning: cannot give ${path} to user ${uid} (${code}); change its owner if the server runs as that user`,
    );
  }
}

/** A file system whose new directories inherit their owner. */
export const inheritingFileSystem: FileSystem = {
  ...nodeFileSystem,
  makeDirectory: path => {
    nodeFileSystem.makeDirectory(path);
    inheritOwner(path);
  },
};

/** Like `lockDirectory`, with a PID file that inherits its owner. */
export function lockForOwner(directory: string): DirectoryLock {
  const lock = lockDirectory(directory);
  inheritOwner(join(directory, 'lock'));
  return lock;
}
