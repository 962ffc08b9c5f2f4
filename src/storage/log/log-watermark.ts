import { isDeepStrictEqual } from 'node:util';
import type { LogWatermark, MetadataDocument } from '../metadata/metadata-document.ts';

/** Persists the log watermark (`logFloor`). Implemented by `Metadata`. */
export type WatermarkStore = {
  readonly logFloor: LogWatermark | undefined;
  update(patch: Partial<Pick<MetadataDocument, 'logFloor' | 'isRecovering'>>): void;
};

/**
 * Maintains the watermark: a separately persisted record of the range that the log certainly
 * contains. A log that falls short of it has lost data.
 *
 * After any power failure, the watermark may understate the log but never overstate it. It is
 * therefore raised after the log grows and lowered before anything is removed.
 */
export class WatermarkTracker {
  readonly #store: WatermarkStore;

  constructor(store: WatermarkStore) {
    this.#store = store;
  }

  /** The stored watermark. Undefined in a data directory that predates watermarks. */
  get stored(): LogWatermark | undefined {
    return this.#store.logFloor;
  }

  /** Persists a watermark. Everything it covers must already be durable. */
  set(watermark: LogWatermark): void {
    if (!isDeepStrictEqual(this.#store.logFloor, watermark))
      this.#store.update({ logFloor: watermark });
  }

  /** Call once a new segment, its directory entry and all earlier entries are durable. */
  afterRollover(segments: readonly { readonly firstIndex: number }[]): void {
    const newestFirstIndex = segments.at(-1)?.firstIndex ?? 0;
    const firstIndex = segments[0]?.firstIndex ?? 0;
    this.set({ firstIndex, newestFirstIndex, durableIndex: newestFirstIndex - 1 });
  }

  /** Records that all entries up to `durableIndex` are durable. */
  advance(durableIndex: number): void {
    const watermark = this.#store.logFloor;
    if (watermark !== undefined && durableIndex > watermark.durableIndex)
      this.set({ ...watermark, durableIndex });
  }

  /** Call before deleting the segments that start before `firstIndex`. */
  beforeCompaction(firstIndex: number): void {
    const watermark = this.#store.logFloor;
    if (watermark !== undefined && firstIndex > watermark.firstIndex)
      this.set({ ...watermark, firstIndex });
  }

  /** Call before removing the entries from `fromIndex` onward. */
  beforeTruncate(fromIndex: number, segments: readonly { readonly firstIndex: number }[]): void {
    const watermark = this.#store.logFloor;
    if (watermark === undefined) return;
    const newest = segments.findLast(({ firstIndex }) => firstIndex < fromIndex);
    this.set({
      firstIndex: watermark.firstIndex,
      newestFirstIndex: Math.min(watermark.newestFirstIndex, newest?.firstIndex ?? 0),
      durableIndex: Math.min(watermark.durableIndex, fromIndex - 1),
    });
  }

  /** Call before deleting all segments. A durable snapshot must cover the log up to `baseIndex`. */
  beforeClear(baseIndex: number): void {
    this.set({ firstIndex: baseIndex + 1, newestFirstIndex: 0, durableIndex: baseIndex });
  }
}
