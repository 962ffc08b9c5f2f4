import { isDeepStrictEqual } from 'node:util';
import type { LogFloor, MetadataDocument } from '../metadata/metadata-document.ts';

/** Persists the log watermark (`logFloor`). Implemented by `Metadata`. */
export type FloorStore = {
  readonly logFloor: LogFloor | undefined;
  update(patch: Partial<Pick<MetadataDocument, 'logFloor' | 'isRecovering'>>): void;
};

/**
 * Maintains the watermark: a separately persisted record of the range that the log certainly
 * contains. A log that falls short of it has lost data.
 *
 * After any power failure, the watermark may understate the log but never overstate it. It is
 * therefore raised after the log grows and lowered before anything is removed.
 */
export class LogFloorKeeper {
  readonly #store: FloorStore;

  constructor(store: FloorStore) {
    this.#store = store;
  }

  /** The stored watermark. Undefined in a data directory that predates watermarks. */
  get found(): LogFloor | undefined {
    return this.#store.logFloor;
  }

  /** Persists a watermark. Everything it covers must already be durable. */
  set(floor: LogFloor): void {
    if (!isDeepStrictEqual(this.#store.logFloor, floor)) this.#store.update({ logFloor: floor });
  }

  /** Call once a new segment, its directory entry and all earlier entries are durable. */
  rolled(segments: readonly { readonly firstIndex: number }[]): void {
    const newestFirstIndex = segments.at(-1)?.firstIndex ?? 0;
    const firstIndex = segments[0]?.firstIndex ?? 0;
    this.set({ firstIndex, newestFirstIndex, durableIndex: newestFirstIndex - 1 });
  }

  /** Records that all entries up to `durableIndex` are durable. */
  held(durableIndex: number): void {
    const floor = this.#store.logFloor;
    if (floor !== undefined && durableIndex > floor.durableIndex)
      this.set({ ...floor, durableIndex });
  }

  /** Call before deleting the segments that start before `firstIndex`. */
  beforeCompaction(firstIndex: number): void {
    const floor = this.#store.logFloor;
    if (floor !== undefined && firstIndex > floor.firstIndex) this.set({ ...floor, firstIndex });
  }

  /** Call before removing the entries from `fromIndex` onward. */
  beforeCut(fromIndex: number, segments: readonly { readonly firstIndex: number }[]): void {
    const floor = this.#store.logFloor;
    if (floor === undefined) return;
    const newest = segments.findLast(({ firstIndex }) => firstIndex < fromIndex);
    this.set({
      firstIndex: floor.firstIndex,
      newestFirstIndex: Math.min(floor.newestFirstIndex, newest?.firstIndex ?? 0),
      durableIndex: Math.min(floor.durableIndex, fromIndex - 1),
    });
  }

  /** Call before deleting all segments. A durable snapshot must cover the log up to `baseIndex`. */
  beforeClear(baseIndex: number): void {
    this.set({ firstIndex: baseIndex + 1, newestFirstIndex: 0, durableIndex: baseIndex });
  }
}
