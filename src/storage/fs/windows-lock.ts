import { closeSync, constants, openSync } from 'node:fs';
import { join } from 'node:path';
import type { FileLock } from '../../common/platform/flock.ts';
import { retryWhileHeldSync } from '../../common/platform/held-files.ts';

/*
 * Windows has no flock, but can open a file exclusively. A writer holds `lock` in that way. A reader
 * must create nothing, so it keeps `metadata.json` open instead. Each takes its own file first and
 * then tests the other's, so that they cannot both succeed.
 */

/** UV_FS_O_EXLOCK, which Node.js does not export. */
const exclusiveFlag = 0x1000_0000;
/** UV_FS_O_TEMPORARY: Windows deletes the file when it is closed, also if the process is killed. */
const temporaryFlag = 0x40;
const { O_CREAT, O_RDONLY, O_RDWR } = constants;

/** Locks a data directory, or returns undefined if a conflicting lock is held. */
export function tryLockOnWindows(
  directory: string,
  mode: 'shared' | 'exclusive',
): FileLock | undefined {
  const [lockPath, metadataPath] = [join(directory, 'lock'), join(directory, 'metadata.json')];
  let lock: FileLock | undefined;
  try {
    if (mode === 'exclusive') {
      lock = hold(lockPath, O_RDWR | O_CREAT | exclusiveFlag | temporaryFlag);
      hold(metadataPath, O_RDONLY | exclusiveFlag).release();
    } else {
      lock = hold(metadataPath, O_RDONLY);
      hold(lockPath, O_RDONLY).release();
    }
    return lock;
  } catch (error) {
    lock?.release();
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return undefined;
    throw error;
  }
}

/** Keeps a file open until it is released. Without O_CREAT, the file may be missing. */
function hold(path: string, flags: number): FileLock {
  let descriptor: number | undefined;
  try {
    descriptor = retryWhileHeldSync(() => openSync(path, flags));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || (flags & O_CREAT) !== 0) throw error;
  }
  const release = (): void => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  return { release };
}
