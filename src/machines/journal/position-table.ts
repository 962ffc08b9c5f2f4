import { binarySearch } from '../../common/collections/binary-search.ts';
/** The log position of the journal entries that one transaction appended. */
export type JournalPosition = {
  /** Sequence number of the first journal entry. */
  readonly first: number;
  /** Index of the log entry. `item` is the index of the transaction within that entry. */
  readonly index: number;
  readonly item: number;
  /** Whether the append is in the transaction's failure branch. */
  readonly isOfFailure: boolean;
};

const initialRows = 1024;

/**
 * Maps journal sequence numbers to Raft log positions, in typed arrays at 20 bytes per record.
 * Records never change, so a snapshot needs only references to the arrays and the current bounds.
 */
export class PositionTable {
  #firsts = new Float64Array(initialRows);
  #indexes = new Float64Array(initialRows);
  #items = new Uint32Array(initialRows);
  #from = 0;
  #to = 0;

  get size(): number {
    return this.#to - this.#from;
  }

  add({ first, index, item, isOfFailure }: JournalPosition): void {
    if (this.#to === this.#firsts.length) this.#grow();
    this.#firsts[this.#to] = first;
    this.#indexes[this.#to] = index;
    this.#items[this.#to] = 2 * item + (isOfFailure ? 1 : 0);
    this.#to += 1;
  }

  /** Drops the positions up to and including this log index. */
  dropThrough(index: number): void {
    this.#from = upperBound(this.#indexes, { from: this.#from, to: this.#to }, index);
  }

  /** Returns the positions starting with the one that contains journal entry `seq`. */
  fromSeq(seq: number): Iterable<JournalPosition> {
    const nextRow = upperBound(this.#firsts, { from: this.#from, to: this.#to }, seq);
    return this.#rows(Math.max(this.#from, nextRow - 1));
  }

  /** Returns the positions at or after this log index. */
  fromIndex(index: number): Iterable<JournalPosition> {
    return this.#rows(upperBound(this.#indexes, { from: this.#from, to: this.#to }, index - 1));
  }

  /** Returns a point-in-time view of all positions. */
  capture(): Iterable<JournalPosition> {
    return this.#rows(this.#from);
  }

  #rows(start: number): Iterable<JournalPosition> {
    const [firsts, indexes, items, to] = [this.#firsts, this.#indexes, this.#items, this.#to];
    return (function* rows(): Generator<JournalPosition> {
      for (let row = start; row < to; row += 1) {
        const item = items[row] ?? 0;
        yield {
          first: firsts[row] ?? 0,
          index: indexes[row] ?? 0,
          item: item >>> 1,
          isOfFailure: (item & 1) === 1,
        };
      }
    })();
  }

  /**
   * Grows the table by copying into new arrays, because a snapshot in progress may still be reading
   * the old ones.
   */
  #grow(): void {
    const rows = Math.max(initialRows, 2 * this.size);
    const firsts = new Float64Array(rows);
    const indexes = new Float64Array(rows);
    const items = new Uint32Array(rows);
    firsts.set(this.#firsts.subarray(this.#from, this.#to));
    indexes.set(this.#indexes.subarray(this.#from, this.#to));
    items.set(this.#items.subarray(this.#from, this.#to));
    [this.#firsts, this.#indexes, this.#items] = [firsts, indexes, items];
    this.#to -= this.#from;
    this.#from = 0;
  }
}

/** Returns the first index in `[from, to)` whose value exceeds `limit`. Values must be sorted. */
function upperBound(
  numbers: Float64Array,
  { from, to }: { readonly from: number; readonly to: number },
  limit: number,
): number {
  return binarySearch(from, to, index => (numbers[index] ?? 0) > limit);
}
