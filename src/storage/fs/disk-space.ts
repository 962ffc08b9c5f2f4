import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';
import { type FileSystem, isOutOfSpace, type LogFile } from './file-system.ts';
import { ReserveFile } from './reserve-file.ts';

/** The metadata has its own reserve, so that votes are persisted after the log has used up its. */
const metadataReserveBytes = mebibyte / 4;
/** On a small disk, the reserve is capped at this fraction of its size. */
const reserveFraction = 1 / 20;
/** Free space that a start needs for its lock file and the like. */
const startupFreeMinBytes = mebibyte / 4;
/** Released beyond the size of a write, for partly used blocks and the file system's own records. */
const releaseMarginBytes = 16 * 1024;
const pollIntervalMs = 1000;
/**
 * How many disk checks to skip after failing to refill a reserve file. Under a quota, the disk can
 * report free space even though writes keep failing.
 */
const refillBackoffPolls = 10;
/** Space is low when the room for writes is below both of these, or below `lowReserves`. */
const [lowFraction, lowMaxBytes] = [0.1, 10 * 1024 * mebibyte];
const lowReserves = 4;
/** A disk stays low or full until it has this multiple of the threshold, so that it does not flap. */
const recoveryFactor = 1.5;

export type DiskStatus = {
  /** While the disk is `full`, only remedies are accepted. */
  readonly level: 'ok' | 'low' | 'full';
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Free space that ordinary writes must leave, for remedies and the next compaction. */
  readonly keptBytes: number;
  /** Space that ordinary writes in flight may still use; 0 while the disk is full. */
  readonly roomBytes: number;
  /** Whether remedies have used three quarters of the reserve. */
  readonly isReserveLow: boolean;
};

/**
 * Monitors free disk space. The disk counts as full while it still has room for the next compaction
 * and for a reserve of remedies, such as deletions. Reserve files hold that reserve a second time,
 * in case another program takes the free space.
 */
export class DiskSpace {
  /** Returns the space that the next snapshot and the archiving of the journal can take. */
  estimateCompactionBytes = (): number => 0;
  readonly reserveBytes: number;
  readonly #directory: string;
  readonly #fileSystem: FileSystem;
  readonly #logReserve: ReserveFile;
  readonly #metadataReserve: ReserveFile;
  #status: DiskStatus;
  #onMeasured = (_: DiskStatus): void => undefined;
  #unmeasuredBytes = 0;
  #backoffPollsLeft = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(fileSystem: FileSystem, directory: string, reserveBytes: number) {
    this.#directory = directory;
    this.#fileSystem = fileSystem;
    const space = fileSystem.getSpace(directory);
    this.reserveBytes = Math.floor(Math.min(reserveBytes, space.totalBytes * reserveFraction));
    const reserve = (name: string, bytes: number): ReserveFile =>
      new ReserveFile(fileSystem, join(directory, name), bytes);
    this.#logReserve = reserve('reserve', this.reserveBytes);
    this.#metadataReserve = reserve('reserve-metadata', metadataReserveBytes);
    const roomBytes = space.freeBytes;
    this.#status = { ...space, level: 'ok', keptBytes: 0, roomBytes, isReserveLow: false };
  }

  get status(): DiskStatus {
    return this.#status;
  }

  get isFull(): boolean {
    return this.#status.level === 'full';
  }

  /** Returns the space that must stay free now. */
  getKeptBytes(): number {
    return this.reserveBytes + this.estimateCompactionBytes();
  }

  /** Sets the listener that receives the status now and after every measurement. */
  onMeasured(listener: (status: DiskStatus) => void): void {
    this.#onMeasured = listener;
    listener(this.#status);
  }

  /** Takes space from the reserve if the disk has almost none. Call it before the first write. */
  freeSpaceForStartup(): void {
    const { freeBytes } = this.#fileSystem.getSpace(this.#directory);
    if (freeBytes >= startupFreeMinBytes) return;
    this.#logReserve.release(startupFreeMinBytes - freeBytes);
    // If the log has used up its reserve, the lock file takes space from that of the metadata.
    if (this.#fileSystem.getSpace(this.#directory).freeBytes < releaseMarginBytes)
      this.#metadataReserve.release(2 * releaseMarginBytes);
  }

  /** Returns a file system for the log and the metadata, whose writes may use the whole reserve. */
  withReserve(): FileSystem {
    const writeAndSync = (path: string, text: string): void => {
      try {
        this.#fileSystem.writeAndSync(path, text);
      } catch (error) {
        const bytes = text.length + releaseMarginBytes;
        if (!isOutOfSpace(error)) throw error;
        if (!this.#metadataReserve.release(bytes) && !this.#logReserve.release(bytes)) throw error;
        writeAndSync(path, text);
      }
    };
    return { ...this.#withReserveAbove(0), writeAndSync };
  }

  /** Returns a file system for snapshots and the archive, which leave half the reserve to the log. */
  withHalfReserve(): FileSystem {
    return this.#withReserveAbove(Math.ceil(this.reserveBytes / 2));
  }

  /** Checks the disk now and then periodically. */
  async start(): Promise<void> {
    await this.#poll();
    const scheduleNextPoll = (): void => {
      this.#timer = setTimeout(() => {
        // Ignore a failed poll. The next write will report a broken disk.
        this.#poll()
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
    this.#onMeasured = () => undefined;
  }

  #withReserveAbove(keptBytes: number): FileSystem {
    const fileSystem = this.#fileSystem;
    const openLogFile = async (path: string): Promise<LogFile> => {
      const file = await this.#retry(() => fileSystem.openLogFile(path), 0, keptBytes);
      return {
        write: async (buffer, offset) => {
          await this.#retry(() => file.write(buffer, offset), buffer.length, keptBytes);
          this.#countWrite(buffer.length);
        },
        // No retry is needed here: if this runs out of space, the log falls back to `write`.
        writeThrough: (buffer, offset) => {
          this.#unmeasuredBytes += buffer.length;
          return file.writeThrough(buffer, offset);
        },
        read: (buffer, offset) => file.read(buffer, offset),
        datasync: () => file.datasync(),
        truncate: sizeBytes => file.truncate(sizeBytes),
        sizeBytes: () => file.sizeBytes(),
        close: () => file.close(),
      };
    };
    return { ...fileSystem, openLogFile };
  }

  /** Repeats an operation that finds the disk full for as long as the reserve can make room. */
  #retry<Result>(run: () => Promise<Result>, bytes: number, keptBytes: number): Promise<Result> {
    return run().catch((error: unknown) => {
      if (!isOutOfSpace(error) || !this.#logReserve.release(bytes + releaseMarginBytes, keptBytes))
        throw error;
      this.#measureIfStarted();
      return this.#retry(run, bytes, keptBytes);
    });
  }

  /** Measures between polls, because fast writers would otherwise use the reserve unnoticed. */
  #countWrite(bytes: number): void {
    this.#unmeasuredBytes += bytes;
    const stepBytes = Math.max(this.reserveBytes / 8, this.#status.roomBytes / 16);
    if (this.#unmeasuredBytes >= stepBytes) this.#measureIfStarted();
  }

  #measureIfStarted(): void {
    try {
      if (this.#timer !== undefined) this.#measure();
    } catch {
      // A failed measurement must not fail the write that caused it.
    }
  }

  async #poll(): Promise<void> {
    const depleted = this.#listDepletedReserves();
    if (depleted.length > 0) await this.#refill(depleted);
    this.#measure();
  }

  #measure(): void {
    this.#unmeasuredBytes = 0;
    const { reserveBytes } = this;
    const { freeBytes, totalBytes } = this.#fileSystem.getSpace(this.#directory);
    const keptBytes = this.getKeptBytes();
    const spareBytes = freeBytes - keptBytes;
    const level = this.#assess(spareBytes, totalBytes);
    // Writes in flight may overshoot into the reserve. An ordinary write thus finds no room only
    // if the disk is reported as full, or if the write is very large.
    const roomBytes = level === 'full' ? 0 : Math.ceil(spareBytes + reserveBytes / 2);
    const isReserveLow = freeBytes + this.#logReserve.sizeBytes < reserveBytes / 4;
    this.#status = { level, freeBytes, totalBytes, keptBytes, roomBytes, isReserveLow };
    this.#onMeasured(this.#status);
  }

  #assess(spareBytes: number, totalBytes: number): DiskStatus['level'] {
    const { level } = this.#status;
    const fullBelowBytes = level === 'full' ? (recoveryFactor - 1) * this.reserveBytes : 0;
    // A depleted reserve counts as full, because depleting it is what freed the space.
    if (spareBytes < fullBelowBytes || this.#listDepletedReserves().length > 0) return 'full';
    const lowBelowBytes = Math.max(
      Math.min(lowMaxBytes, lowFraction * totalBytes),
      lowReserves * this.reserveBytes,
    );
    const marginBytes = level === 'ok' ? 0 : (recoveryFactor - 1) * this.reserveBytes;
    return spareBytes < lowBelowBytes + marginBytes ? 'low' : 'ok';
  }

  #listDepletedReserves(): ReserveFile[] {
    return [this.#logReserve, this.#metadataReserve].filter(
      ({ sizeBytes, capacityBytes }) => sizeBytes < capacityBytes,
    );
  }

  async #refill(reserves: readonly ReserveFile[]): Promise<void> {
    const { freeBytes } = this.#fileSystem.getSpace(this.#directory);
    const neededBytes = reserves.reduce((sum, { capacityBytes }) => sum + capacityBytes, 0);
    // Require extra headroom, or refilling the reserve would use the space that remedies need.
    if (freeBytes <= neededBytes + this.reserveBytes) return;
    this.#backoffPollsLeft -= 1;
    if (this.#backoffPollsLeft > 0) return;
    for (const reserve of reserves) {
      if (!(await reserve.refill())) this.#backoffPollsLeft = refillBackoffPolls;
    }
  }
}
