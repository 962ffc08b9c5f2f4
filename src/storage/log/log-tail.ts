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
  #bytes = 0;
  #lastIndex: number;
  /** Entries up to this index may be evicted. */
  #releasedIndex: number;

  constructor(lastIndex: number, maxBytes: number) {
    this.#lastIndex = lastIndex;
    this.#releasedIndex = Number.POSITIVE_INFINITY;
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
    return this.#bytes;
  }

  entries(): readonly Entry[] {
    return [...this.#entries];
  }

  push(entry: Entry): void {
    assert(entry.index === this.#lastIndex + 1, 'the log tail must have no gaps');
    this.#entries.push(entry);
    this.#bytes += recordBytes(entry);
    this.#lastIndex = entry.index;
    this.#trim();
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
    this.#releasedIndex = index;
    this.#trim();
  }

  truncate(fromIndex: number): void {
    while ((this.#entries.at(-1)?.index ?? 0) >= fromIndex) {
      const entry = this.#entries.pop();
      if (entry !== undefined) this.#bytes -= recordBytes(entry);
    }
    this.#lastIndex = fromIndex - 1;
    this.#releasedIndex = Math.min(this.#releasedIndex, this.#lastIndex);
  }

  /** Clears the cache. The next entry follows `lastIndex`. */
  reset(lastIndex: number): void {
    this.#entries.length = 0;
    this.#bytes = 0;
    this.#lastIndex = lastIndex;
    this.#releasedIndex = lastIndex;
  }

  /** Returns undefined if the first entry of the range has been evicted. */
  read(range: { fromIndex: number; throughIndex: number; maxBytes: number }): Entry[] | undefined {
    if (range.fromIndex > Math.min(this.#lastIndex, range.throughIndex)) return [];
    const first = this.#entries[0];
    if (first === undefined || range.fromIndex < first.index) return undefined;
    const begin = range.fromIndex - first.index;
    const end = findBatchEnd(this.#entries, begin, range.maxBytes, recordBytes);
    return this.#entries.slice(begin, Math.min(end, range.throughIndex - first.index + 1));
  }

  /** Evicts only at twice the limit, which keeps the amortized cost per entry constant. */
  #trim(): void {
    if (this.#bytes <= 2 * this.#maxBytes) return;
    let count = 0;
    for (const entry of this.#entries) {
      if (this.#bytes <= this.#maxBytes || entry.index > this.#releasedIndex) break;
      this.#bytes -= recordBytes(entry);
      count += 1;
    }
    this.#entries.splice(0, count);
  }
}
