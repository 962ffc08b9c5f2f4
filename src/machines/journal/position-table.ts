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

const initialCapacity = 1024;

/**
 * Maps journal sequence numbers to Raft log positions, in typed arrays at 20 bytes per record.
 * Records never change, so a snapshot needs only references to the arrays and the current bounds.
 */
export class PositionTable {
  #firstSeqs = new Float64Array(initialCapacity);
  #logIndexes = new Float64Array(initialCapacity);
  #packedItemIndexes = new Uint32Array(initialCapacity);
  #startRow = 0;
  #endRow = 0;

  get size(): number {
    return this.#endRow - this.#startRow;
  }

  add({ first, index, item, isOfFailure }: JournalPosition): void {
    if (this.#endRow === this.#firstSeqs.length) this.#grow();
    this.#firstSeqs[this.#endRow] = first;
    this.#logIndexes[this.#endRow] = index;
    this.#packedItemIndexes[this.#endRow] = 2 * item + (isOfFailure ? 1 : 0);
    this.#endRow += 1;
  }

  /** Drops the positions up to and including this log index. */
  dropThrough(index: number): void {
    this.#startRow = upperBound(
      this.#logIndexes,
      { from: this.#startRow, to: this.#endRow },
      index,
    );
  }

  /** Returns the positions starting with the one that contains journal entry `seq`. */
  fromSeq(seq: number): Iterable<JournalPosition> {
    const nextRow = upperBound(this.#firstSeqs, { from: this.#startRow, to: this.#endRow }, seq);
    return this.#iterateRows(Math.max(this.#startRow, nextRow - 1));
  }

  /** Returns the positions at or after this log index. */
  fromIndex(index: number): Iterable<JournalPosition> {
    return this.#iterateRows(
      upperBound(this.#logIndexes, { from: this.#startRow, to: this.#endRow }, index - 1),
    );
  }

  /** Returns a point-in-time view of all positions. */
  capture(): Iterable<JournalPosition> {
    return this.#iterateRows(this.#startRow);
  }

  #iterateRows(start: number): Iterable<JournalPosition> {
    const [firstSeqs, logIndexes, packedItemIndexes, to] = [
      this.#firstSeqs,
      this.#logIndexes,
      this.#packedItemIndexes,
      this.#endRow,
    ];
    return (function* rows(): Generator<JournalPosition> {
      for (let row = start; row < to; row += 1) {
        const item = packedItemIndexes[row] ?? 0;
        yield {
          first: firstSeqs[row] ?? 0,
          index: logIndexes[row] ?? 0,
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
    const capacity = Math.max(initialCapacity, 2 * this.size);
    const firstSeqs = new Float64Array(capacity);
    const logIndexes = new Float64Array(capacity);
    const packedItemIndexes = new Uint32Array(capacity);
    firstSeqs.set(this.#firstSeqs.subarray(this.#startRow, this.#endRow));
    logIndexes.set(this.#logIndexes.subarray(this.#startRow, this.#endRow));
    packedItemIndexes.set(this.#packedItemIndexes.subarray(this.#startRow, this.#endRow));
    [this.#firstSeqs, this.#logIndexes, this.#packedItemIndexes] = [
      firstSeqs,
      logIndexes,
      packedItemIndexes,
    ];
    this.#endRow -= this.#startRow;
    this.#startRow = 0;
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
