import { assert } from '../../common/assert.ts';
import { endOfFit } from '../../common/collections/take-by-size.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { recordBytes } from './record.ts';

/**
 * The newest entries of a log, in memory: all that are not on the disk yet, and of the others as
 * many as `maxBytes` allows.
 */
export class LogTail {
  readonly #maxBytes: number;
  readonly #entries: Entry[] = [];
  #bytes = 0;
  #lastIndex: number;
  /** Entries up to here may be forgotten. */
  #releasedIndex: number;

  constructor(lastIndex: number, maxBytes: number) {
    this.#lastIndex = lastIndex;
    this.#releasedIndex = Number.POSITIVE_INFINITY;
    this.#maxBytes = maxBytes;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** The oldest entry that is still here; one beyond the last when there is none. */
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
    assert(entry.index === this.#lastIndex + 1, 'the tail has no gap');
    this.#entries.push(entry);
    this.#bytes += recordBytes(entry);
    this.#lastIndex = entry.index;
    this.#trim();
  }

  /** Gives the entries from `fromIndex` on bytes of their own: theirs will be overwritten. */
  copyFrom(fromIndex: number): void {
    for (const [place, entry] of this.#entries.entries()) {
      if (entry.index < fromIndex) continue;
      this.#entries[place] = { ...entry, payload: Buffer.from(entry.payload) };
    }
  }

  /** Entries up to `index` are on the disk. */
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

  /** Forgets all entries; the next one follows `lastIndex`. */
  reset(lastIndex: number): void {
    this.#entries.length = 0;
    this.#bytes = 0;
    this.#lastIndex = lastIndex;
    this.#releasedIndex = lastIndex;
  }

  /** Undefined when the first entry of the range is no longer in memory. */
  read(range: { fromIndex: number; throughIndex: number; maxBytes: number }): Entry[] | undefined {
    if (range.fromIndex > Math.min(this.#lastIndex, range.throughIndex)) return [];
    const first = this.#entries[0];
    if (first === undefined || range.fromIndex < first.index) return undefined;
    const begin = range.fromIndex - first.index;
    const end = endOfFit(this.#entries, begin, range.maxBytes, recordBytes);
    return this.#entries.slice(begin, Math.min(end, range.throughIndex - first.index + 1));
  }

  /** Waits for twice the allowed bytes, so that forgetting costs nothing per entry. */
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
