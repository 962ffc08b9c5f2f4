import type { Entry, Event } from '../../consensus/state/types.ts';
import type { DiskContent } from './disk.ts';

/** As on a real disk, a twentieth is reserved. */
const reserveFraction = 1 / 20;

/** A disk of limited size. Its log and snapshot take the bytes of their payloads. */
export class SimulatedDiskSpace {
  /** An operator may enlarge the disk. Its reserve stays. */
  capacityBytes: number;
  readonly reserveBytes: number;
  readonly #isFull: boolean;
  readonly reserveFileBytes: number;

  /**
   * With `isFull`, the disk reports no room whatever it holds. With `hasReserveFile`, writes in flight
   * can use a second reserve, as on a real server.
   */
  constructor(capacityBytes: number, { isFull = false, hasReserveFile = false } = {}) {
    this.#isFull = isFull;
    this.capacityBytes = capacityBytes;
    this.reserveBytes = capacityBytes * reserveFraction;
    this.reserveFileBytes = hasReserveFile ? this.reserveBytes : 0;
  }

  isOverfilled(disk: DiskContent, log: readonly Entry[]): boolean {
    return this.countFreeBytes(disk, log) + this.reserveFileBytes < 0;
  }

  countFreeBytes(disk: DiskContent, log: readonly Entry[]): number {
    const usedBytes = countLogBytes(log) + disk.archive.sizeBytes + countSnapshotBytes(disk);
    return this.capacityBytes - usedBytes;
  }

  /** Keeps the reserve and the space for a compaction, like the server's `DiskSpace`. */
  countKeptBytes(disk: DiskContent, log: readonly Entry[]): number {
    const unarchived = log.filter(({ index }) => index > disk.archive.throughIndex);
    return this.reserveBytes + countSnapshotBytes(disk) + countLogBytes(unarchived);
  }

  measure(disk: DiskContent, log: readonly Entry[]): Extract<Event, { type: 'diskMeasured' }> {
    const { reserveBytes } = this;
    const spareBytes = this.countFreeBytes(disk, log) - this.countKeptBytes(disk, log);
    const roomBytes = spareBytes < 0 || this.#isFull ? 0 : Math.ceil(spareBytes + reserveBytes / 2);
    return { type: 'diskMeasured', room: { roomBytes, isReserveLow: false }, reserveBytes };
  }
}

const countLogBytes = (entries: readonly Entry[]): number =>
  entries.reduce((sum, { payload }) => sum + payload.length, 0);

export const countSnapshotBytes = ({ snapshot }: Pick<DiskContent, 'snapshot'>): number =>
  snapshot?.records.reduce((sum, { length }) => sum + length, 0) ?? 0;
