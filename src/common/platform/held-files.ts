import * as fs from 'node:fs';
import * as fsPromises from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';

/*
 * Windows refuses to replace a file that any program has open, or to rename its folder, and a virus
 * scanner or an indexer opens every new file for a moment. Use these functions in place of those of
 * `node:fs`. On other systems the same errors are permanent, so nothing is retried there.
 */

/** A deleted file stays in its folder until it is closed, which causes ENOTEMPTY. */
const heldCodes: readonly (string | undefined)[] = ['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'];
/** The event loop is blocked meanwhile, so this limit is short. */
const blockingWaitMaxMs = 1500;
/** This also outlasts `keepOpenMs`, for which our own readers keep a file open. */
const backgroundWaitMaxMs = 15_000;
const retryDelayMs = 25;

export const renameSync = (from: string, to: string): void =>
  retryWhileHeldSync(() => fs.renameSync(from, to));

export const rmSync = (path: fs.PathLike, options?: fs.RmOptions): void =>
  retryWhileHeldSync(() => fs.rmSync(path, options));

export const rename = (from: string, to: string): Promise<void> =>
  retryWhileHeld(() => fsPromises.rename(from, to));

export const rm = (path: string, options?: fs.RmOptions): Promise<void> =>
  retryWhileHeld(() => fsPromises.rm(path, options));

/** Repeats an operation while another program holds its file. Never pass a sync: see FsyncError. */
export function retryWhileHeldSync<Result>(operation: () => Result): Result {
  for (let waitedMs = 0; ; waitedMs += retryDelayMs) {
    try {
      return operation();
    } catch (error) {
      if (!isHeld(error) || waitedMs >= blockingWaitMaxMs) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryDelayMs);
  }
}

/** Like `retryWhileHeldSync`, but waits longer and does not block. */
export async function retryWhileHeld<Result>(operation: () => Promise<Result>): Promise<Result> {
  for (let waitedMs = 0; ; waitedMs += retryDelayMs) {
    try {
      return await operation();
    } catch (error) {
      if (!isHeld(error) || waitedMs >= backgroundWaitMaxMs) throw error;
    }
    await wait(retryDelayMs);
  }
}

/** Whether an operation may have failed because another program has its file open. */
export const isHeld = (error: unknown): boolean =>
  process.platform === 'win32' && heldCodes.includes((error as NodeJS.ErrnoException).code);
