import { assert } from '../../common/assert.ts';
import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { recordBytes } from './record.ts';

/**
 * In-memory cache of the newest log entries. It holds every entry that is not yet durable, and as
 * many durable ones as `maxBytes` allows.
 */
export class LogTail {
  readonly #maxBytes: number;
  readonly #entries: Entry[] = [];
  #sizeBytes = 0;
  #lastIndex: number;
  /** Entries up to this index may be evicted. */
  #evictableThroughIndex: number;

  constructor(lastIndex: number, maxBytes: number) {
    this.#lastIndex = lastIndex;
    this.#evictableThroughIndex = Number.POSITIVE_INFINITY;
    this.#maxBytes = maxBytes;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** Index of the oldest cached entry, or `lastIndex + 1` if the cache is empty. */
  get firstIndex(): number {
    return this.#entries[0]?.index ?? this.#lastIndex + 1;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  entries(): readonly Entry[] {
    return [...this.#entries];
  }

  push(entry: Entry): void {
    assert(entry.index === this.#lastIndex + 1, 'the log tail must have no gaps');
    this.#entries.push(entry);
    this.#sizeBytes += recordBytes(entry);
    this.#lastIndex = entry.index;
    this.#evictOldEntries();
  }

  /** Copies the payloads from `fromIndex` onward, because their backing buffer will be reused. */
  copyFrom(fromIndex: number): void {
    for (const [slot, entry] of this.#entries.entries()) {
      if (entry.index < fromIndex) continue;
      this.#entries[slot] = { ...entry, payload: Buffer.from(entry.payload) };
    }
  }

  /** Marks entries up to `index` as durable and therefore evictable. */
  release(index: number): void {
    this.#evictableThroughIndex = index;
    this.#evictOldEntries();
  }

  truncate(fromIndex: number): void {
    while ((this.#entries.at(-1)?.index ?? 0) >= fromIndex) {
      const entry = this.#entries.pop();
      if (entry !== undefined) this.#sizeBytes -= recordBytes(entry);
    }
    this.#lastIndex = fromIndex - 1;
    this.#evictableThroughIndex = Math.min(this.#evictableThroughIndex, this.#lastIndex);
  }

  /** Clears the cache. The next entry follows `lastIndex`. */
  reset(lastIndex: number): void {
    this.#entries.length = 0;
    this.#sizeBytes = 0;
    this.#lastIndex = lastIndex;
    this.#evictableThroughIndex = lastIndex;
  }

  entryAt(index: number): Entry | undefined {
    return index < this.firstIndex ? undefined : this.#entries[index - this.firstIndex];
  }

  /** Returns undefined if the first entry of the range has been evicted. */
  read(range: { fromIndex: number; throughIndex: number; maxBytes: number }): Entry[] | undefined {
    if (range.fromIndex > Math.min(this.#lastIndex, range.throughIndex)) return [];
    const firstEntry = this.#entries[0];
    if (firstEntry === undefined || range.fromIndex < firstEntry.index) return undefined;
    const startOffset = range.fromIndex - firstEntry.index;
    const endOffset = findBatchEnd(this.#entries, startOffset, range.maxBytes, recordBytes);
    return this.#entries.slice(
      startOffset,
      Math.min(endOffset, range.throughIndex - firstEntry.index + 1),
    );
  }

  /** Evicts only at twice the limit, which keeps the amortized cost per entry constant. */
  #evictOldEntries(): void {
    if (this.#sizeBytes <= 2 * this.#maxBytes) return;
    let evictedCount = 0;
    for (const entry of this.#entries) {
      if (this.#sizeBytes <= this.#maxBytes || entry.index > this.#evictableThroughIndex) break;
      this.#sizeBytes -= recordBytes(entry);
      evictedCount += 1;
    }
    this.#entries.splice(0, evictedCount);
  }
}
