import { isDeepStrictEqual } from 'node:util';
import type { GetPatch } from '../metadata/metadata.ts';
import type { LogWatermark, MetadataDocument } from '../metadata/metadata-document.ts';

/** Persists the range of entries that the log must contain, which is used to detect data loss. */
export type WatermarkStore = {
  readonly logFloor: LogWatermark | undefined;
  update(patch: Partial<Pick<MetadataDocument, 'logFloor' | 'isRecovering'>>): void;
  updateInBackground(getPatch: GetPatch): Promise<void>;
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

  /** The persisted range that the log must contain. Undefined in data from older releases. */
  get stored(): LogWatermark | undefined {
    // Earlier builds could store the name of a compacted segment.
    return this.#store.logFloor && withoutCompacted(this.#store.logFloor);
  }

  /** Persists the range that the log must contain. All entries in it must already be durable. */
  set(watermark: LogWatermark): void {
    const logFloor = withoutCompacted(watermark);
    if (!isDeepStrictEqual(this.#store.logFloor, logFloor)) this.#store.update({ logFloor });
  }

  /**
   * Records a new segment. Call it once the file and all earlier entries are durable. `isCurrent`
   * must become false when a truncation or a reset begins.
   */
  afterRollover(
    segments: readonly { readonly firstIndex: number }[],
    isCurrent: () => boolean,
  ): Promise<void> {
    const newestFirstIndex = segments.at(-1)?.firstIndex ?? 0;
    const oldestFirstIndex = segments[0]?.firstIndex ?? 0;
    return this.#store.updateInBackground(() => {
      if (!isCurrent()) return {};
      const watermark = this.#store.logFloor;
      // A compaction may have raised the watermark further.
      const firstIndex = Math.max(watermark?.firstIndex ?? 0, oldestFirstIndex);
      const durableIndex = Math.max(watermark?.durableIndex ?? 0, newestFirstIndex - 1);
      return { logFloor: withoutCompacted({ firstIndex, newestFirstIndex, durableIndex }) };
    });
  }

  /**
   * Records that all entries up to a durable index are durable, and that the log starts at
   * `firstIndex`. Await it before deleting older segments. `getDurableIndex` must follow truncations.
   */
  advance(getDurableIndex: () => number, firstIndex = 0): Promise<void> {
    const durableIndex = getDurableIndex();
    return this.#store.updateInBackground(() => {
      const watermark = this.#store.logFloor;
      if (watermark === undefined) return {};
      const logFloor = {
        firstIndex: Math.max(watermark.firstIndex, firstIndex),
        newestFirstIndex: watermark.newestFirstIndex,
        durableIndex: Math.max(watermark.durableIndex, Math.min(durableIndex, getDurableIndex())),
      };
      return { logFloor: withoutCompacted(logFloor) };
    });
  }

  /** Records that the log ends before `fromIndex`. Call it before truncating the files. */
  beforeTruncate(fromIndex: number, segments: readonly { readonly firstIndex: number }[]): void {
    const watermark = this.#store.logFloor;
    if (watermark === undefined) return;
    const newestSegment = segments.findLast(({ firstIndex }) => firstIndex < fromIndex);
    this.set({
      firstIndex: watermark.firstIndex,
      newestFirstIndex: Math.min(watermark.newestFirstIndex, newestSegment?.firstIndex ?? 0),
      durableIndex: Math.min(watermark.durableIndex, fromIndex - 1),
    });
  }

  /**
   * Records that the log is empty. Call it before deleting all segments, once a durable snapshot
   * covers the entries up to `baseIndex`.
   */
  beforeClear(baseIndex: number): void {
    this.set({ firstIndex: baseIndex + 1, newestFirstIndex: 0, durableIndex: baseIndex });
  }
}

/**
 * A compaction may delete any segment before `firstIndex`, so the watermark must not require one.
 * Such a segment can be the newest known one after a truncation, or if a later record has failed.
 */
const withoutCompacted = (watermark: LogWatermark): LogWatermark =>
  watermark.newestFirstIndex < watermark.firstIndex
    ? { ...watermark, newestFirstIndex: 0 }
    : watermark;
