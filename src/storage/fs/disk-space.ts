import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';
import { FailedSync, type FileSystem, type LogFile } from './file-system.ts';

/** Two files, so that votes still find room when the log has used up its own reserve. */
const logReserveName = 'reserve';
const metadataReserveName = 'reserve-metadata';
const metadataReserveBytes = mebibyte / 4;
/** On a small disk the reserve takes no more than this fraction of it. */
const reserveFraction = 1 / 20;
/** Below this much free space a start gives up the log's reserve. */
const startBytes = mebibyte / 2;
const pollMs = 1000;
/** A quota does not show what it leaves: after a failure so many polls pass before a retry. */
const refillRestLooks = 10;
const warnAbove = 0.8;
const warnAgainBelow = 0.75;

export type DiskSpaceListener = {
  /** More than 80 % of the disk is in use. */
  filling(usedFraction: number): void;
  /** From now on new writes are refused, or accepted again. */
  full(isFull: boolean): void;
};

/** The disk, or a quota, has no room. The same write may succeed later. */
export const isOutOfRoom = (error: unknown): boolean =>
  ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '') &&
  !(error instanceof FailedSync);

/**
 * Watches the room on the disk. New writes are refused while there is still some left, and two
 * reserve files hold room for what must not fail then: votes, and entries already on their way.
 */
export class DiskSpace {
  readonly #directory: string;
  readonly #fileSystem: FileSystem;
  readonly #reserveBytes: number;
  #isFull = false;
  #isWarned = false;
  #restLooks = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(fileSystem: FileSystem, directory: string, reserveBytes: number) {
    this.#directory = directory;
    this.#fileSystem = fileSystem;
    const { totalBytes } = fileSystem.spaceOf(directory);
    this.#reserveBytes = Math.floor(Math.min(reserveBytes, totalBytes * reserveFraction));
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Called before a start writes anything: the reserve may be used for that, too. */
  makeRoomToStart(): void {
    const { freeBytes } = this.#fileSystem.spaceOf(this.#directory);
    if (freeBytes < startBytes) this.#release(logReserveName);
  }

  /** The same disk; a write that finds no room is repeated once the reserve is released. */
  withReserve(): FileSystem {
    const fileSystem = this.#fileSystem;
    return {
      ...fileSystem,
      openLogFile: async path => this.#reservedFile(await fileSystem.openLogFile(path)),
      writeAndSync: (path, text) => {
        try {
          fileSystem.writeAndSync(path, text);
        } catch (error) {
          if (!isOutOfRoom(error) || !this.#release(metadataReserveName)) throw error;
          fileSystem.writeAndSync(path, text);
        }
      },
    };
  }

  #reservedFile(file: LogFile): LogFile {
    const write = async (buffer: Uint8Array, offset: number): Promise<void> => {
      try {
        await file.write(buffer, offset);
      } catch (error) {
        if (!isOutOfRoom(error) || !this.#release(logReserveName)) throw error;
        await file.write(buffer, offset);
      }
    };
    return {
      write,
      // Where it finds no room, the log tries `write`.
      writeThrough: (buffer, offset) => file.writeThrough(buffer, offset),
      read: (buffer, offset) => file.read(buffer, offset),
      datasync: () => file.datasync(),
      truncate: sizeBytes => file.truncate(sizeBytes),
      sizeBytes: () => file.sizeBytes(),
      close: () => file.close(),
    };
  }

  /** Polls from now on, once at once. */
  async start(listener: DiskSpaceListener): Promise<void> {
    await this.#look(listener);
    const next = (): void => {
      this.#timer = setTimeout(() => {
        // A disk that cannot even be asked says so with the next write.
        this.#look(listener)
          .catch(() => undefined)
          .finally(() => {
            if (this.#timer !== undefined) next();
          });
      }, pollMs);
      this.#timer.unref();
    };
    next();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  async #look(listener: DiskSpaceListener): Promise<void> {
    const { freeBytes, totalBytes } = this.#fileSystem.spaceOf(this.#directory);
    this.#warn(1 - freeBytes / totalBytes, listener);
    const missingBytes = this.#missing().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    // Ask for more than the reserve needs: otherwise the disk would be full again at once.
    const looksFree = freeBytes > missingBytes + 1.5 * this.#reserveBytes;
    const hasRoom = looksFree && (missingBytes === 0 || (await this.#fill()));
    // Without its reserve a server is short of room, whatever the disk shows just after a start.
    const isShort = freeBytes < this.#reserveBytes || missingBytes > 0;
    const isFull = !hasRoom && (this.#isFull || isShort);
    if (isFull === this.#isFull) return;
    this.#isFull = isFull;
    listener.full(isFull);
  }

  #warn(usedFraction: number, listener: DiskSpaceListener): void {
    if (usedFraction < warnAgainBelow) this.#isWarned = false;
    if (usedFraction < warnAbove || this.#isWarned) return;
    this.#isWarned = true;
    listener.filling(usedFraction);
  }

  #missing(): { readonly name: string; readonly sizeBytes: number }[] {
    const names = this.#names();
    const wanted = [
      { name: logReserveName, sizeBytes: this.#reserveBytes },
      { name: metadataReserveName, sizeBytes: metadataReserveBytes },
    ];
    return wanted.filter(({ name }) => !names.includes(name));
  }

  /** Returns whether the reserve is complete: a quota may leave less room than the disk has. */
  async #fill(): Promise<boolean> {
    this.#restLooks -= 1;
    if (this.#restLooks > 0) return false;
    let isWhole = true;
    for (const { name, sizeBytes } of this.#missing()) {
      isWhole = (await this.#tryReserve(name, sizeBytes)) && isWhole;
    }
    if (!isWhole) this.#restLooks = refillRestLooks;
    return isWhole;
  }

  async #tryReserve(name: string, sizeBytes: number): Promise<boolean> {
    const path = join(this.#directory, `${name}.new`);
    const { rename, remove } = this.#fileSystem.inBackground;
    try {
      await this.#writeZeros(path, sizeBytes);
      await rename(path, join(this.#directory, name));
      return true;
    } catch (error) {
      // A part of the reserve would only use up the last of the room.
      await remove(path).catch(() => undefined);
      if (!isOutOfRoom(error)) throw error;
      return false;
    }
  }

  /** Writes the zeros: a sparse file would reserve nothing. */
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

  /** Returns whether there was a reserve to give up. */
  #release(name: string): boolean {
    if (!this.#names().includes(name)) return false;
    this.#fileSystem.remove(join(this.#directory, name));
    return true;
  }

  #names(): readonly string[] {
    try {
      return this.#fileSystem.list(this.#directory);
    } catch {
      // At the first start there is no directory yet.
      return [];
    }
  }
}
