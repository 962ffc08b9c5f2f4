import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { resolve } from 'node:path';
import { tryLock } from '../../src/common/platform/flock.ts';
import { type AnyFunction, createSystemError, pretendPlatform, wrap } from './pretend.ts';

/*
 * Preload with `--require`. Applies the file rules of Windows on Linux, including those that Wine
 * lacks. It works below `FileSystem`, so that the real retries run, and reaches all other files too.
 *
 * - A virus scanner holds each file during the first attempts to rename or remove it.
 * - A file that this process has open cannot be replaced, nor can its folder be renamed.
 * - A directory can be synced only if it is open for writing.
 * - A file that is open exclusively cannot be opened again, and a temporary one is deleted on close.
 */

const scannedAttempts = 2;
const [exclusiveFlag, temporaryFlag] = [0x1000_0000, 0x40];
const { existsSync, readdirSync, readlinkSync, statSync, unlinkSync } = fs;

pretendPlatform('win32');

const attemptsByPath = new Map<string, number>();

function scan(path: string): void {
  if (!existsSync(path)) return;
  const attempts = (attemptsByPath.get(path) ?? 0) + 1;
  attemptsByPath.set(path, attempts % (scannedAttempts + 1));
  if (attempts <= scannedAttempts)
    throw createSystemError(attempts === 1 ? 'EPERM' : 'EBUSY', path);
}

function listOpenPaths(): string[] {
  return readdirSync('/proc/self/fd').flatMap(name => {
    try {
      return readlinkSync(`/proc/self/fd/${name}`);
    } catch {
      return [];
    }
  });
}

function checkRename(from: unknown, to: unknown): void {
  const [source, target] = [resolve(`${from}`), resolve(`${to}`)];
  const open = listOpenPaths().find(path => path === target || path.startsWith(`${source}/`));
  if (open !== undefined) throw createSystemError('EPERM', `${open} is open`);
  scan(source);
}

for (const [name, check] of [
  ['rename', checkRename],
  ['rm', (path: unknown) => scan(`${path}`)],
] as const) {
  const guard =
    (original: AnyFunction): AnyFunction =>
    (path, other) => {
      check(path, other);
      return original(path, other);
    };
  wrap(fs, `${name}Sync`, guard);
  wrap(
    fs.promises,
    name,
    original =>
      async (...args) =>
        await guard(original)(...args),
  );
}

/** Linux syncs a directory that is open for reading, so the two flags change places. */
function toLinuxFlags(path: unknown, flags: unknown): unknown {
  if (typeof flags !== 'string' || !statSync(`${path}`, { throwIfNoEntry: false })?.isDirectory())
    return flags;
  if (flags === 'r') throw createSystemError('EPERM', `${path} is not open for writing`);
  return 'r';
}

wrap(
  fs.promises,
  'open',
  original => async (path, flags, mode) => await original(path, toLinuxFlags(path, flags), mode),
);

const closeActions = new Map<unknown, () => void>();

wrap(fs, 'openSync', original => (path, flags, mode) => {
  if (typeof flags !== 'number') return original(path, toLinuxFlags(path, flags), mode);
  const isExclusive = (flags & exclusiveFlag) !== 0;
  // Linux has the same value for O_CREAT, which the lock needs too.
  const isTemporary = isExclusive && (flags & temporaryFlag) !== 0;
  const descriptor = original(path, flags & ~exclusiveFlag, mode) as number;
  const lock = tryLock(`${path}`, isExclusive ? 'exclusive' : 'shared');
  if (lock === undefined) {
    fs.closeSync(descriptor);
    throw createSystemError('EBUSY', path);
  }
  closeActions.set(descriptor, () => {
    if (isTemporary) unlinkSync(`${path}`);
    lock.release();
  });
  return descriptor;
});

wrap(fs, 'closeSync', original => descriptor => {
  const action = closeActions.get(descriptor);
  closeActions.delete(descriptor);
  action?.();
  return original(descriptor);
});

syncBuiltinESMExports();
