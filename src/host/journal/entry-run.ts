import type { BatchSelection } from '../../common/journal-filter.ts';
import { type PageItem, writeItems } from '../../formats/journal-json.ts';

/** The items of a page as JSON, separated by commas. */
export type JsonItems = {
  readonly json: Uint8Array;
  /** The `from` of the next page, if more entries may match. */
  readonly next: number | undefined;
  /** The streams of the items. Empty if the page is of one stream. */
  readonly streams: readonly (string | undefined)[];
};

/** The objects of a run and its key, whose stream has at most 256 bytes. */
const runOverheadBytes = 1024;
const itemOverheadBytes = 40;
const comma = 0x2c;
const noBytes: Buffer = Buffer.alloc(0);

/** The JSON of all entries that one stream, or the whole journal, has in a range of numbers. */
export class EntryRun {
  readonly firstSeq: number;
  #lastSeq: number;
  /** Whether the run may grow. */
  isOpen = true;
  /** Each item is followed by a comma. Written bytes never change, so pages share them. */
  #json = noBytes;
  /** The first number of each item. */
  readonly #seqs: number[] = [];
  /** The entries and the bytes before each item, and then those of the whole run. */
  readonly #counts = [0];
  readonly #offsets = [0];
  readonly #streams: (string | undefined)[] | undefined;
  #streamBytes = 0;

  /** Creates an empty run. */
  constructor({ stream }: Pick<BatchSelection, 'stream'>, firstSeq: number) {
    this.firstSeq = firstSeq;
    this.#lastSeq = firstSeq - 1;
    this.#streams = stream === undefined ? [] : undefined;
  }

  get lastSeq(): number {
    return this.#lastSeq;
  }

  get sizeBytes(): number {
    const itemBytes = itemOverheadBytes * this.#seqs.length + this.#streamBytes;
    return runOverheadBytes + itemBytes + this.#json.length;
  }

  /** Adds the ascending items that follow the run, which must be all up to `lastSeq`. */
  extend(items: readonly PageItem[], lastSeq: number): void {
    const start = at(this.#offsets, this.#seqs.length);
    const added = writeItems(items, ({ seq, groupSize = 1, stream }, end) => {
      this.#counts.push(at(this.#counts, this.#seqs.length) + groupSize);
      this.#offsets.push(start + end + 1);
      this.#seqs.push(seq);
      if (this.#streams === undefined) return;
      this.#streams.push(stream);
      this.#streamBytes += itemOverheadBytes + 2 * (stream?.length ?? 0);
    });
    this.#lastSeq = lastSeq;
    if (items.length === 0) return;
    const end = start + added.length + 1;
    if (end > this.#json.length) {
      // A slice of the shared pool would keep other bytes in memory, which nothing counts.
      const grown = Buffer.allocUnsafeSlow(Math.max(end, start + (start >> 1)));
      this.#json.copy(grown, 0, 0, start);
      this.#json = grown;
    }
    this.#json.set(added, start);
    this.#json[end - 1] = comma;
  }

  /** Lists the first number of each item, with its stream unless the run is of one stream. */
  listItems(): Pick<PageItem, 'seq' | 'stream'>[] {
    return this.#seqs.map((seq, item) => ({ seq, stream: this.#streams?.[item] }));
  }

  /** Counts the run's entries from `seq` on. */
  countFrom(seq: number): number {
    return at(this.#counts, this.#seqs.length) - at(this.#counts, countBelow(this.#seqs, seq));
  }

  /** Returns undefined unless the run has the whole page, and the page splits none of its groups. */
  cut(selection: BatchSelection, limit: number): JsonItems | undefined {
    const { firstSeq, lastSeq, isDescending } = selection;
    const counts = this.#counts;
    let start = countBelow(this.#seqs, firstSeq);
    let end = countBelow(this.#seqs, lastSeq + 1);
    const isFull = at(counts, end) - at(counts, start) >= limit;
    const hasStart = this.firstSeq <= firstSeq || (isDescending && isFull);
    const hasEnd = this.#lastSeq >= lastSeq || (!isDescending && isFull);
    if (!hasStart || !hasEnd || this.#getSeqAfter(start) > firstSeq) return undefined;
    if (!isFull) return this.#slice(start, end, isDescending, undefined);
    if (isDescending) start = countBelow(counts, at(counts, end) - limit);
    else end = countBelow(counts, at(counts, start) + limit);
    if (at(counts, end) - at(counts, start) !== limit) return undefined;
    const next = isDescending ? at(this.#seqs, start) - 1 : this.#getSeqAfter(end);
    const hasMore = firstSeq <= next && next <= lastSeq;
    return this.#slice(start, end, isDescending, hasMore ? next : undefined);
  }

  /** Returns the number that follows the first `itemCount` items, or 0 if there are none. */
  #getSeqAfter(itemCount: number): number {
    if (itemCount === 0) return 0;
    const last = itemCount - 1;
    return at(this.#seqs, last) + at(this.#counts, itemCount) - at(this.#counts, last);
  }

  #slice(start: number, end: number, isReversed = false, next: number | undefined): JsonItems {
    const offsets = this.#offsets;
    const streams = this.#streams?.slice(start, end) ?? [];
    if (start === end) return { json: noBytes, next, streams };
    if (!isReversed || end - start === 1)
      return { json: this.#json.subarray(at(offsets, start), at(offsets, end) - 1), next, streams };
    const json = Buffer.allocUnsafe(at(offsets, end) - at(offsets, start));
    for (let item = end - 1, offset = 0; item >= start; item -= 1)
      offset += this.#json.copy(json, offset, at(offsets, item), at(offsets, item + 1));
    return { json: json.subarray(0, -1), next, streams };
  }
}

const at = (numbers: readonly number[], index: number): number => numbers[index] as number;

function countBelow(ascending: readonly number[], bound: number): number {
  let low = 0;
  for (let high = ascending.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (at(ascending, middle) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}
