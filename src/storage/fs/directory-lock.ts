import { randomUUID } from 'node:crypto';
import { linkSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type FileLock, tryLock } from '../../common/platform/flock.ts';
import { renameSync, rmSync } from '../../common/platform/held-files.ts';
import { tryLockOnWindows } from './windows-lock.ts';

/*
 * Mutual exclusion comes from flock(2) on the directory itself, which needs no free space and
 * cannot be deleted by mistake. The process that holds the lock also keeps a PID file, `lock`. It
 * identifies that process in errors, and it is the only lock that releases up to 0.3.0 take and
 * respect. Windows has a lock of its own, without a PID file.
 */
export type DirectoryLock = FileLock;

type LockHolder = {
  readonly pid: number;
  readonly startedAt: string;
  /**
   * The lock holder's host name. Releases up to 0.3.0 omit it; later ones also flock the PID file.
   */
  readonly host?: string;
};

const linkAttemptsMax = 10;
/** The errors of link(2) on a file system without hard links, such as exFAT. */
const noHardLinkCodes: readonly string[] = ['EPERM', 'ENOTSUP', 'ENOSYS'];
const temporaryPidFilePrefix = '.gossip-raft-lock-';

/**
 * Locks the directory for this process, or throws a StartupError if it is in use. `beforeWrite`
 * runs under the lock before the PID file is written, so that it can free disk space.
 */
export function lockDirectory(directory: string, beforeWrite?: () => void): DirectoryLock {
  const lock = acquireLock(directory, 'exclusive');
  try {
    beforeWrite?.();
    if (process.platform === 'win32') return lock;
    const pidFile = createPidFile(directory);
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      try {
        pidFile.release();
      } finally {
        lock.release();
      }
    };
    return { release };
  } catch (error) {
    lock.release();
    throw error;
  }
}

/**
 * Takes a shared lock, which allows other readers but stops a server from starting. Writes nothing
 * to the directory.
 */
export const lockDirectoryForReading = (directory: string): DirectoryLock =>
  acquireLock(directory, 'shared');

/** Removes temporary PID files left by processes that crashed while taking the lock. */
export function removeTemporaryPidFiles(directory: string, names: readonly string[]): void {
  for (const name of names) {
    const path = join(directory, name);
    if (name.startsWith(temporaryPidFilePrefix) || isStaleLegacyPidFile(name, path)) {
      rmSync(path, { force: true });
    }
  }
}

/**
 * Whether this is a temporary lock file (`lock.PID`) left by a release up to 0.3.0. The content is
 * checked too, so that a user's file with such a name is not deleted.
 */
function isStaleLegacyPidFile(name: string, path: string): boolean {
  const pid = /^lock\.(?:dead\.)?(\d+)$/.exec(name)?.[1];
  if (pid === undefined || readLockHolder(path) === undefined) return false;
  return !isAlive({ pid: Number(pid), startedAt: '' });
}

function acquireLock(directory: string, mode: 'shared' | 'exclusive'): FileLock {
  if (process.platform === 'win32') return acquireWindowsLock(directory, mode);
  const lock = tryLock(directory, mode);
  try {
    const path = join(directory, 'lock');
    const lockHolder = readLockHolder(path);
    if (lockHolder !== undefined && isHeldBy(lockHolder, path))
      throw directoryInUseError(directory, lockHolder);
    if (lock === undefined) throw directoryInUseError(directory, undefined);
    return lock;
  } catch (error) {
    lock?.release();
    throw error;
  }
}

function acquireWindowsLock(directory: string, mode: 'shared' | 'exclusive'): FileLock {
  const path = join(directory, 'lock');
  // Releasing the lock deletes this file.
  if (mode === 'exclusive') assertPidFile(path, readIfPresent(path) ?? '');
  const lock = tryLockOnWindows(directory, mode);
  if (lock === undefined) throw directoryInUseError(directory, undefined);
  return lock;
}

function createPidFile(directory: string): FileLock {
  const path = join(directory, 'lock');
  const startedAt = readProcessStat(process.pid).startTime ?? '';
  const thisProcess: LockHolder = { pid: process.pid, startedAt, host: hostname() };
  const temporaryPath = join(directory, `${temporaryPidFilePrefix}${randomUUID()}`);
  let lock: FileLock | undefined;
  const release = (): void => {
    removeOwnPidFile(path, thisProcess);
    lock?.release();
  };
  try {
    writeFileSync(temporaryPath, JSON.stringify(thisProcess), { mode: 0o600 });
    // Also lock the PID file, opened for writing: on NFS, other hosts cannot see a directory lock.
    lock = tryLock(temporaryPath, 'exclusive', 'r+');
    for (let attempt = 0; attempt < linkAttemptsMax; attempt += 1) {
      const outcome = tryPublish(temporaryPath, path);
      if (outcome === 'copied') {
        lock?.release();
        lock = tryLock(path, 'exclusive', 'r+');
      }
      if (outcome !== 'exists') return { release };
      removeStalePidFile(directory, path);
    }
    throw directoryInUseError(directory, undefined);
  } catch (error) {
    lock?.release();
    throw error;
  } finally {
    rmSync(temporaryPath, { force: true });
  }
}

/**
 * Whether the process named in the PID file still holds the lock. Tests the file's flock, which
 * works across PID namespaces. Releases up to 0.3.0 take no flock, so their PID is checked instead.
 */
function isHeldBy(lockHolder: LockHolder, path: string): boolean {
  if (lockHolder.host === undefined) return isAlive(lockHolder);
  try {
    const probeLock = tryLock(path, 'shared');
    probeLock?.release();
    return probeLock === undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

const readLockHolder = (path: string): LockHolder | undefined =>
  parseLockHolder(readIfPresent(path) ?? '');

/**
 * Gives a PID file the name `path`, unless that exists. Creating a hard link is atomic, so the file
 * is never seen half written. Without hard links it is copied, which the directory's flock guards.
 */
function tryPublish(sourcePath: string, path: string): 'linked' | 'copied' | 'exists' {
  try {
    if (tryLink(sourcePath, path)) return 'linked';
    writeFileSync(path, readFileSync(sourcePath), { flag: 'wx', mode: 0o600 });
    return 'copied';
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return 'exists';
    throw error;
  }
}

/** Returns false if the file system has no hard links. */
function tryLink(sourcePath: string, path: string): boolean {
  try {
    linkSync(sourcePath, path);
    return true;
  } catch (error) {
    if (noHardLinkCodes.includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
}

function removeStalePidFile(directory: string, path: string): void {
  const text = readIfPresent(path);
  if (text === undefined) return;
  const lockHolder = parseLockHolder(text);
  if (lockHolder !== undefined && isHeldBy(lockHolder, path))
    throw directoryInUseError(directory, lockHolder);
  assertPidFile(path, text);
  // Rename before deleting, because another process may have replaced the file since it was read.
  const movedPath = join(directory, `${temporaryPidFilePrefix}${randomUUID()}`);
  try {
    renameSync(path, movedPath);
    if (readIfPresent(movedPath) !== text) tryPublish(movedPath, path);
  } catch {
    // Another process won the race. The next attempt sees the new lock holder.
  }
  rmSync(movedPath, { force: true });
}

function assertPidFile(path: string, text: string): void {
  // A power loss can leave our own PID file empty or filled with zeros.
  if (parseLockHolder(text) !== undefined || text.replaceAll('\0', '') === '') return;
  throw new StartupError(
    `${path} is not a gossip-raft lock file, but that name is reserved; move the file away`,
  );
}

function removeOwnPidFile(path: string, thisProcess: LockHolder): void {
  if (readIfPresent(path) === JSON.stringify(thisProcess)) rmSync(path, { force: true });
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}

function parseLockHolder(text: string): LockHolder | undefined {
  try {
    const { pid, startedAt, host } = JSON.parse(text) as Partial<LockHolder>;
    return Number.isSafeInteger(pid) && typeof startedAt === 'string'
      ? { pid: pid as number, startedAt, ...(typeof host === 'string' && { host }) }
      : undefined;
  } catch {
    return undefined;
  }
}

function isAlive({ pid, startedAt }: LockHolder): boolean {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
  }
  const { state, startTime } = readProcessStat(pid);
  // A zombie has exited but has not been reaped by its parent yet.
  if (state === 'Z' || state === 'X') return false;
  // Compare start times, because the PID may have been reused.
  return startTime === undefined || startedAt === '' || startTime === startedAt;
}

/**
 * Reads a process's state and its start time in ticks since boot. Both are undefined if /proc does
 * not provide them.
 */
function readProcessStat(pid: number): { readonly state?: string; readonly startTime?: string } {
  const stat = readIfPresent(`/proc/${pid}/stat`);
  // The program name may contain any character, including parentheses.
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ') ?? [];
  const [state, startTime] = [fields[0], fields[19]];
  return state === undefined || startTime === undefined ? {} : { state, startTime };
}

function directoryInUseError(directory: string, lockHolder: LockHolder | undefined): StartupError {
  const holderDescription =
    lockHolder === undefined ? 'another process' : `process ${lockHolder.pid}`;
  const isOtherHost = lockHolder?.host !== undefined && lockHolder.host !== hostname();
  const location = isOtherHost
    ? ` on the host or container ${JSON.stringify(lockHolder.host)}`
    : '';
  return new StartupError(
    `the data directory ${directory} is in use by ${holderDescription}${location}; ` +
      'stop that process, or choose another directory with --data-dir',
  );
}
