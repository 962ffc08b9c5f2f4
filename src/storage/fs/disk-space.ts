import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';
import { type FileSystem, FsyncError, type LogFile } from './file-system.ts';

/**
 * Files that reserve disk space and are deleted when the disk fills up. The metadata has its own,
 * so that votes can still be persisted after the log has used up its reserve.
 */
const logReserveName = 'reserve';
const metadataReserveName = 'reserve-metadata';
const metadataReserveBytes = mebibyte / 4;
/** On a small disk, the space reserved for emergencies is capped at this fraction of its size. */
const reserveFraction = 1 / 20;
/** With less free space than this at startup, the log's reserve file is deleted to make room. */
const startupFreeMinBytes = mebibyte / 2;
const pollIntervalMs = 1000;
/**
 * How many disk checks to skip after failing to recreate a reserve file. Under a quota, the disk
 * can report free space even though writes keep failing.
 */
const refillBackoffPolls = 10;
const warnUsedFraction = 0.8;
const warnResetFraction = 0.75;

export type DiskSpaceListener = {
  /** Called when disk usage reaches 80%. */
  filling(usedFraction: number): void;
  /** Called when the server starts or stops rejecting new writes for lack of space. */
  full(isFull: boolean): void;
};

/** Returns true for a full disk or an exceeded quota, after which a write may safely be retried. */
export const isOutOfSpace = (error: unknown): boolean =>
  ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '') &&
  !(error instanceof FsyncError);

/**
 * Monitors free disk space. New writes are rejected before the disk is completely full, and two
 * reserve files hold space for writes that must still succeed: votes and entries already in flight.
 */
export class DiskSpace {
  readonly #directory: string;
  readonly #fileSystem: FileSystem;
  readonly #reserveBytes: number;
  #isFull = false;
  #hasWarned = false;
  #backoffPollsLeft = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(fileSystem: FileSystem, directory: string, reserveBytes: number) {
    this.#directory = directory;
    this.#fileSystem = fileSystem;
    const { totalBytes } = fileSystem.getSpace(directory);
    this.#reserveBytes = Math.floor(Math.min(reserveBytes, totalBytes * reserveFraction));
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Deletes the log's reserve file if the disk is nearly full. Call it before the first write. */
  freeSpaceForStartup(): void {
    const { freeBytes } = this.#fileSystem.getSpace(this.#directory);
    if (freeBytes < startupFreeMinBytes) this.#releaseReserveFile(logReserveName);
  }

  /**
   * Wraps the file system so that a write on a full disk deletes a reserve file and retries once.
   */
  withReserve(): FileSystem {
    const fileSystem = this.#fileSystem;
    return {
      ...fileSystem,
      openLogFile: async path => this.#withReserveRetry(await fileSystem.openLogFile(path)),
      writeAndSync: (path, text) => {
        try {
          fileSystem.writeAndSync(path, text);
        } catch (error) {
          if (!isOutOfSpace(error) || !this.#releaseReserveFile(metadataReserveName)) throw error;
          fileSystem.writeAndSync(path, text);
        }
      },
    };
  }

  #withReserveRetry(file: LogFile): LogFile {
    const write = async (buffer: Uint8Array, offset: number): Promise<void> => {
      try {
        await file.write(buffer, offset);
      } catch (error) {
        if (!isOutOfSpace(error) || !this.#releaseReserveFile(logReserveName)) throw error;
        await file.write(buffer, offset);
      }
    };
    return {
      write,
      // No retry is needed here: if this runs out of space, the log falls back to `write`.
      writeThrough: (buffer, offset) => file.writeThrough(buffer, offset),
      read: (buffer, offset) => file.read(buffer, offset),
      datasync: () => file.datasync(),
      truncate: sizeBytes => file.truncate(sizeBytes),
      sizeBytes: () => file.sizeBytes(),
      close: () => file.close(),
    };
  }

  /** Checks the disk now and then periodically. */
  async start(listener: DiskSpaceListener): Promise<void> {
    await this.#poll(listener);
    const scheduleNextPoll = (): void => {
      this.#timer = setTimeout(() => {
        // Ignore a failed poll. The next write will report a broken disk.
        this.#poll(listener)
          .catch(() => undefined)
          .finally(() => {
            if (this.#timer !== undefined) scheduleNextPoll();
          });
      }, pollIntervalMs);
      this.#timer.unref();
    };
    scheduleNextPoll();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  async #poll(listener: DiskSpaceListener): Promise<void> {
    const { freeBytes, totalBytes } = this.#fileSystem.getSpace(this.#directory);
    this.#warnIfFilling(1 - freeBytes / totalBytes, listener);
    const missingBytes = this.#missingReserves().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    // Require extra headroom, or refilling the reserve would make the disk full again.
    const hasHeadroom = freeBytes > missingBytes + 1.5 * this.#reserveBytes;
    const hasSpace = hasHeadroom && (missingBytes === 0 || (await this.#refillReserve()));
    // Treat a missing reserve file as low space, because deleting it is what freed the space.
    const isLowOnSpace = freeBytes < this.#reserveBytes || missingBytes > 0;
    const isFull = !hasSpace && (this.#isFull || isLowOnSpace);
    if (isFull === this.#isFull) return;
    this.#isFull = isFull;
    listener.full(isFull);
  }

  #warnIfFilling(usedFraction: number, listener: DiskSpaceListener): void {
    if (usedFraction < warnResetFraction) this.#hasWarned = false;
    if (usedFraction < warnUsedFraction || this.#hasWarned) return;
    this.#hasWarned = true;
    listener.filling(usedFraction);
  }

  #missingReserves(): { readonly name: string; readonly sizeBytes: number }[] {
    const names = this.#listFileNames();
    const reserves = [
      { name: logReserveName, sizeBytes: this.#reserveBytes },
      { name: metadataReserveName, sizeBytes: metadataReserveBytes },
    ];
    return reserves.filter(({ name }) => !names.includes(name));
  }

  /** Recreates missing reserves. Returns false if space runs out, for example under a quota. */
  async #refillReserve(): Promise<boolean> {
    this.#backoffPollsLeft -= 1;
    if (this.#backoffPollsLeft > 0) return false;
    let areAllCreated = true;
    for (const { name, sizeBytes } of this.#missingReserves()) {
      areAllCreated = (await this.#tryCreateReserve(name, sizeBytes)) && areAllCreated;
    }
    if (!areAllCreated) this.#backoffPollsLeft = refillBackoffPolls;
    return areAllCreated;
  }

  async #tryCreateReserve(name: string, sizeBytes: number): Promise<boolean> {
    const path = join(this.#directory, `${name}.new`);
    const { rename, remove } = this.#fileSystem.inBackground;
    try {
      await this.#writeZeros(path, sizeBytes);
      await rename(path, join(this.#directory, name));
      return true;
    } catch (error) {
      // Delete the partial file, which would only consume the remaining space.
      await remove(path).catch(() => undefined);
      if (!isOutOfSpace(error)) throw error;
      return false;
    }
  }

  /** Writes real zeros, because a sparse file would reserve no space. */
  async #writeZeros(path: string, sizeBytes: number): Promise<void> {
    const file = await this.#fileSystem.openLogFile(path);
    try {
      for (let offset = 0; offset < sizeBytes; offset += mebibyte) {
        await file.write(Buffer.alloc(Math.min(mebibyte, sizeBytes - offset)), offset);
      }
      await file.datasync();
    } finally {
      await file.close();
    }
  }

  /** Deletes a reserve file. Returns false if it was already released. */
  #releaseReserveFile(name: string): boolean {
    if (!this.#listFileNames().includes(name)) return false;
    this.#fileSystem.remove(join(this.#directory, name));
    return true;
  }

  #listFileNames(): readonly string[] {
    try {
      return this.#fileSystem.list(this.#directory);
    } catch {
      // The directory does not exist yet on the first start.
      return [];
    }
  }
}
