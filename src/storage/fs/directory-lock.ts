import { randomUUID } from 'node:crypto';
import { linkSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type FileLock, tryLock } from '../../common/platform/flock.ts';

/*
 * Mutual exclusion comes from flock(2) on the directory itself, which needs no free space and
 * cannot be deleted by mistake. The process that holds the lock also keeps a PID file, `lock`. It
 * identifies that process in errors, and it is the only lock that releases up to 0.3.0 take and
 * respect.
 */
export type DirectoryLock = FileLock;

type Owner = {
  readonly pid: number;
  readonly startedAt: string;
  /**
   * The lock holder's host name. Releases up to 0.3.0 omit it; later ones also flock the PID file.
   */
  readonly host?: string;
};

const attempts = 10;
const draftPrefix = '.gossip-raft-lock-';

/**
 * Locks the directory for this process, or throws a StartupError if it is in use. `beforeWrite`
 * runs under the lock before the PID file is written, so that it can free disk space.
 */
export function lockDirectory(directory: string, beforeWrite?: () => void): DirectoryLock {
  const lock = acquire(directory, 'exclusive');
  try {
    beforeWrite?.();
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
  acquire(directory, 'shared');

/** Removes temporary PID files left by processes that crashed while taking the lock. */
export function sweepDrafts(directory: string, names: readonly string[]): void {
  for (const name of names) {
    const path = join(directory, name);
    if (name.startsWith(draftPrefix) || isStaleLegacyDraft(name, path)) {
      rmSync(path, { force: true });
    }
  }
}

/**
 * Whether this is a temporary lock file (`lock.PID`) left by a release up to 0.3.0. The content is
 * checked too, so that a user's file with such a name is not deleted.
 */
function isStaleLegacyDraft(name: string, path: string): boolean {
  const pid = /^lock\.(?:dead\.)?(\d+)$/.exec(name)?.[1];
  if (pid === undefined || readOwner(path) === undefined) return false;
  return !isAlive({ pid: Number(pid), startedAt: '' });
}

function acquire(directory: string, mode: 'shared' | 'exclusive'): FileLock {
  const lock = tryLock(directory, mode);
  try {
    const path = join(directory, 'lock');
    const owner = readOwner(path);
    if (owner !== undefined && isHeldBy(owner, path)) throw inUse(directory, owner);
    if (lock === undefined) throw inUse(directory, undefined);
    return lock;
  } catch (error) {
    lock?.release();
    throw error;
  }
}

function createPidFile(directory: string): FileLock {
  const path = join(directory, 'lock');
  const startedAt = readProcessStat(process.pid).startTime ?? '';
  const self: Owner = { pid: process.pid, startedAt, host: hostname() };
  const draft = join(directory, `${draftPrefix}${randomUUID()}`);
  let lock: FileLock | undefined;
  const release = (): void => {
    releaseIfOwn(path, self);
    lock?.release();
  };
  try {
    writeFileSync(draft, JSON.stringify(self), { mode: 0o600 });
    // Also lock the PID file, opened for writing: on NFS, other hosts cannot see a directory lock.
    lock = tryLock(draft, 'exclusive', 'r+');
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      if (tryLink(draft, path)) return { release };
      removeIfDead(directory, path);
    }
    throw inUse(directory, undefined);
  } catch (error) {
    lock?.release();
    throw error;
  } finally {
    rmSync(draft, { force: true });
  }
}

/**
 * Whether the process named in the PID file still holds the lock. Tests the file's flock, which
 * works across PID namespaces. Releases up to 0.3.0 take no flock, so their PID is checked instead.
 */
function isHeldBy(owner: Owner, path: string): boolean {
  if (owner.host === undefined) return isAlive(owner);
  try {
    const probe = tryLock(path, 'shared');
    probe?.release();
    return probe === undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

const readOwner = (path: string): Owner | undefined => parseLockOwner(readIfPresent(path) ?? '');

/** Creating a hard link is atomic, so the lock file is never seen half written. */
function tryLink(draft: string, path: string): boolean {
  try {
    linkSync(draft, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

function removeIfDead(directory: string, path: string): void {
  const text = readIfPresent(path);
  if (text === undefined) return;
  const owner = parseLockOwner(text);
  if (owner !== undefined && isHeldBy(owner, path)) throw inUse(directory, owner);
  // A power loss can leave our own PID file empty or filled with zeros.
  if (owner === undefined && text.replaceAll('\0', '') !== '') {
    throw new StartupError(
      `${path} is not a gossip-raft lock file, but that name is reserved; move the file away`,
    );
  }
  // Rename before deleting, because another process may have replaced the file since it was read.
  const movedPath = join(directory, `${draftPrefix}${randomUUID()}`);
  try {
    renameSync(path, movedPath);
    if (readIfPresent(movedPath) !== text) linkSync(movedPath, path);
  } catch {
    // Another process won the race. The next attempt sees the new lock holder.
  }
  rmSync(movedPath, { force: true });
}

function releaseIfOwn(path: string, self: Owner): void {
  if (readIfPresent(path) === JSON.stringify(self)) rmSync(path, { force: true });
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}

function parseLockOwner(text: string): Owner | undefined {
  try {
    const { pid, startedAt, host } = JSON.parse(text) as Partial<Owner>;
    return Number.isSafeInteger(pid) && typeof startedAt === 'string'
      ? { pid: pid as number, startedAt, ...(typeof host === 'string' && { host }) }
      : undefined;
  } catch {
    return undefined;
  }
}

function isAlive({ pid, startedAt }: Owner): boolean {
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

function inUse(directory: string, owner: Owner | undefined): StartupError {
  const holder = owner === undefined ? 'another process' : `process ${owner.pid}`;
  const isElsewhere = owner?.host !== undefined && owner.host !== hostname();
  const location = isElsewhere ? ` on the host or container ${JSON.stringify(owner.host)}` : '';
  return new StartupError(
    `the data directory ${directory} is in use by ${holder}${location}; ` +
      'stop that process, or choose another directory with --data-dir',
  );
}
