import * as fs from 'node:fs';
import { copyFile, type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import {
  rename,
  renameSync,
  retryWhileHeld,
  retryWhileHeldSync,
  rm,
  rmSync,
} from '../../common/platform/held-files.ts';
import { isOutOfSpaceCode } from '../../common/platform/out-of-space.ts';
import { convertBlockCounts } from './block-counts.ts';
import { ReadThread } from './read-thread-client.ts';
import { datasyncHandle, syncHandle } from './sync-handle.ts';

/** An open file. The interface is minimal so that tests can inject a fault into every operation. */
export type LogFile = {
  /** Writes the entire buffer at the offset, or rejects. */
  write(buffer: Uint8Array, offset: number): Promise<void>;
  /** Like `write`, but these bytes are durable on completion. Earlier writes may not be. */
  writeThrough(buffer: Uint8Array, offset: number): Promise<void>;
  read(buffer: Uint8Array, offset: number): Promise<number>;
  datasync(): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  sizeBytes(): Promise<number>;
  close(): Promise<void>;
};

/**
 * The file system used by the storage layer. All durable writes go through it, so tests can
 * substitute one that fails or simulates a crash at the nth call.
 */
export type FileSystem = {
  /** Opens a file for reading and writing, creating it if necessary. */
  openLogFile(path: string): Promise<LogFile>;
  /** Rejects if the file does not exist. */
  openToRead(path: string): Promise<LogFile>;
  /** Reads many small ranges for less than `LogFile.read` costs. */
  readonly readThread?: Pick<ReadThread, 'read' | 'release'>;
  list(directory: string): readonly string[];
  readTextIfPresent(path: string): string | undefined;
  /** Fsyncs a directory. Until then, a created or renamed file can be lost in a power failure. */
  syncDirectory(directory: string): void;
  writeAndSync(path: string, text: string): void;
  rename(from: string, to: string): void;
  remove(path: string): void;
  truncate(path: string, sizeBytes: number): void;
  /** Returns the size of a file in bytes, or 0 if it does not exist. */
  getSize(path: string): number;
  /** Succeeds if the directory already exists. */
  makeDirectory(path: string): void;
  /** Reports the space on the disk that holds the path or its nearest existing ancestor. */
  getSpace(path: string): { readonly freeBytes: number; readonly totalBytes: number };
  /** Asynchronous variants, for operations on large files that would block the event loop. */
  readonly inBackground: {
    syncDirectory(directory: string): Promise<void>;
    rename(from: string, to: string): Promise<void>;
    remove(path: string): Promise<void>;
    /** Removes a directory recursively. */
    removeDirectory(path: string): Promise<void>;
    /** Copies and fsyncs a file. The caller must still sync the directory. */
    copy(from: string, to: string): Promise<void>;
  };
};

/**
 * A failed fsync, which must never be retried: the kernel marks the pages clean, so a second fsync
 * would falsely report success.
 */
export class FsyncError extends Error {
  override readonly name = 'FsyncError';
  readonly code: string | undefined;

  constructor(cause: Error) {
    super(cause.message, { cause });
    this.code = (cause as NodeJS.ErrnoException).code;
  }
}

/** Returns true for a full disk or an exceeded quota, after which a write may safely be retried. */
export const isOutOfSpace = (error: unknown): boolean =>
  isOutOfSpaceCode(error) && !(error instanceof FsyncError);

/** Syncs the file, wrapping any failure in an FsyncError. */
export const syncWithoutRetry = (file: LogFile): Promise<void> =>
  file.datasync().catch((error: Error) => {
    throw new FsyncError(error);
  });

async function writeAll(handle: FileHandle, buffer: Uint8Array, offset: number): Promise<void> {
  let transferredBytes = 0;
  while (transferredBytes < buffer.length) {
    const { bytesWritten } = await handle.write(
      buffer,
      transferredBytes,
      buffer.length - transferredBytes,
      offset + transferredBytes,
    );
    if (bytesWritten === 0) throw new Error('the write failed: 0 bytes were written');
    transferredBytes += bytesWritten;
  }
}

/**
 * Reopens a file with O_DSYNC, even if it was renamed, or returns undefined if that is not
 * possible. Linux only: on macOS such a write reaches only the drive's cache, which `datasync`
 * flushes.
 */
async function reopenWithDsync({ fd }: FileHandle): Promise<FileHandle | undefined> {
  if (process.platform !== 'linux') return undefined;
  const flags = fs.constants.O_WRONLY | fs.constants.O_DSYNC;
  return await open(`/proc/self/fd/${fd}`, flags).catch(() => undefined);
}

class NodeLogFile implements LogFile {
  readonly #handle: FileHandle;
  readonly #runningSyncs = new Set<Promise<void>>();
  #dsyncHandle: Promise<FileHandle | undefined> | undefined;

  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  write(buffer: Uint8Array, offset: number): Promise<void> {
    return writeAll(this.#handle, buffer, offset);
  }

  async writeThrough(buffer: Uint8Array, offset: number): Promise<void> {
    this.#dsyncHandle ??= reopenWithDsync(this.#handle);
    const dsyncHandle = await this.#dsyncHandle;
    await writeAll(dsyncHandle ?? this.#handle, buffer, offset);
    if (dsyncHandle === undefined) await syncWithoutRetry(this);
  }

  async read(buffer: Uint8Array, offset: number): Promise<number> {
    let transferredBytes = 0;
    while (transferredBytes < buffer.length) {
      const { bytesRead } = await this.#handle.read(
        buffer,
        transferredBytes,
        buffer.length - transferredBytes,
        offset + transferredBytes,
      );
      if (bytesRead === 0) break;
      transferredBytes += bytesRead;
    }
    return transferredBytes;
  }

  datasync(): Promise<void> {
    const sync = datasyncHandle(this.#handle).finally(() => this.#runningSyncs.delete(sync));
    this.#runningSyncs.add(sync);
    return sync;
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#handle.truncate(sizeBytes);
  }

  async sizeBytes(): Promise<number> {
    return (await this.#handle.stat()).size;
  }

  async close(): Promise<void> {
    const dsyncHandle = await this.#dsyncHandle;
    // A sync that waits for a thread would find its descriptor closed, or reused for another file.
    while (this.#runningSyncs.size > 0) await Promise.allSettled(this.#runningSyncs);
    await Promise.all([this.#handle.close(), dsyncHandle?.close()]);
  }
}

/** Windows syncs only what is open for writing, and other systems cannot open a directory so. */
const directoryFlags = process.platform === 'win32' ? 'r+' : 'r';

const openWhenFree = (path: string, flags: string | number, mode?: number): Promise<FileHandle> =>
  retryWhileHeld(() => open(path, flags, mode));

function syncPath(path: string, flags: string): void {
  const descriptor = retryWhileHeldSync(() => fs.openSync(path, flags));
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Names the cause if the file system cannot sync directories, as VirtualBox's shared folders. */
function explainDirectorySyncError(directory: string, cause: unknown): unknown {
  const { code = '' } = cause as NodeJS.ErrnoException;
  // EISDIR is libuv's name for the "invalid function" of Windows.
  if (!['EINVAL', 'ENOTSUP', 'ENOSYS', 'EISDIR'].includes(code)) return cause;
  const message =
    `the file system of ${directory} cannot sync a directory (${code}), so a power failure ` +
    'could lose files; choose a directory on another file system, such as a local disk';
  return Object.assign(new StartupError(message, { cause }), { code });
}

/** The production implementation, backed by `node:fs`. */
export const nodeFileSystem: FileSystem = {
  async openLogFile(path) {
    const flags = fs.constants.O_RDWR | fs.constants.O_CREAT;
    return new NodeLogFile(await openWhenFree(path, flags, 0o600));
  },
  async openToRead(path) {
    return new NodeLogFile(await openWhenFree(path, fs.constants.O_RDONLY));
  },
  readThread: new ReadThread(),
  list: directory => fs.readdirSync(directory),
  readTextIfPresent(path) {
    try {
      return retryWhileHeldSync(() => fs.readFileSync(path, 'utf8'));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
  },
  syncDirectory(directory) {
    try {
      syncPath(directory, directoryFlags);
    } catch (error) {
      throw explainDirectorySyncError(directory, error);
    }
  },
  writeAndSync(path, text) {
    retryWhileHeldSync(() => fs.writeFileSync(path, text, { mode: 0o600 }));
    syncPath(path, 'r+');
  },
  rename: renameSync,
  remove: path => rmSync(path, { force: true }),
  truncate: (path, sizeBytes) => retryWhileHeldSync(() => fs.truncateSync(path, sizeBytes)),
  getSize: path =>
    retryWhileHeldSync(() => fs.statSync(path, { throwIfNoEntry: false }))?.size ?? 0,
  makeDirectory: path => fs.mkdirSync(path, { recursive: true, mode: 0o700 }),
  getSpace(path) {
    let existingAncestor = path;
    while (!fs.existsSync(existingAncestor) && dirname(existingAncestor) !== existingAncestor)
      existingAncestor = dirname(existingAncestor);
    return convertBlockCounts(existingAncestor, fs.statfsSync(existingAncestor));
  },
  inBackground: {
    async syncDirectory(directory) {
      const handle = await openWhenFree(directory, directoryFlags);
      await syncHandle(handle)
        .catch((error: unknown) => {
          throw explainDirectorySyncError(directory, error);
        })
        .finally(() => handle.close());
    },
    rename,
    remove: path => rm(path, { force: true }),
    removeDirectory: path => rm(path, { force: true, recursive: true }),
    async copy(from, to) {
      await retryWhileHeld(() => copyFile(from, to));
      const handle = await openWhenFree(to, 'r+');
      await syncHandle(handle).finally(() => handle.close());
    },
  },
};
