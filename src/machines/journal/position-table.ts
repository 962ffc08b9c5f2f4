import { murmur3 } from '../../common/codec/murmur3.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { type BatchSelection, matchesFilter } from '../../common/journal-filter.ts';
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

/** A position, and the number of earlier appends in its transaction. */
export type AppendPosition = JournalPosition & { readonly ordinal: number };

type BatchLabel = { readonly wallMs: number; readonly stream: string | undefined };

const initialCapacity = 1024;

const createColumns = (capacity: number) => ({
  firstSeqs: new Float64Array(capacity),
  logIndexes: new Float64Array(capacity),
  packedItemIndexes: new Uint32Array(capacity),
  /** NaN for a row from a snapshot, which stores no labels. */
  times: new Float64Array(capacity),
  streamHashes: new Uint32Array(capacity),
});
type Columns = ReturnType<typeof createColumns>;

const hashStream = (stream: string | undefined): number =>
  stream === undefined ? 0 : murmur3(stream)[0];

/**
 * The index of the batches that are not archived yet. It maps sequence numbers, times and streams to
 * Raft log positions, at 40 bytes per record. Records never change, so a snapshot needs only
 * references to the arrays and the current bounds.
 */
export class PositionTable {
  #columns = createColumns(initialCapacity);
  #streams: (string | undefined)[] = [];
  #startRow = 0;
  #endRow = 0;

  get size(): number {
    return this.#endRow - this.#startRow;
  }

  add({ first, index, item, isOfFailure }: JournalPosition, label?: BatchLabel): void {
    if (this.#endRow === this.#columns.firstSeqs.length) this.#grow();
    const columns = this.#columns;
    const row = this.#endRow;
    columns.firstSeqs[row] = first;
    columns.logIndexes[row] = index;
    columns.packedItemIndexes[row] = 2 * item + (isOfFailure ? 1 : 0);
    columns.times[row] = label?.wallMs ?? Number.NaN;
    columns.streamHashes[row] = hashStream(label?.stream);
    this.#streams.push(label?.stream);
    this.#endRow += 1;
  }

  /** Drops the positions up to and including this log index. */
  dropThrough(index: number): void {
    this.#startRow = this.#findRowAbove(this.#columns.logIndexes, index);
  }

  /** Returns the positions starting with the one that contains journal entry `seq`. */
  fromSeq(seq: number): Iterable<AppendPosition> {
    return iterateRows(this.#columns, this.#findRowOf(seq), this.#endRow);
  }

  /** Returns the positions at or after this log index. */
  fromIndex(index: number): Iterable<AppendPosition> {
    const start = this.#findRowAbove(this.#columns.logIndexes, index - 1);
    return iterateRows(this.#columns, start, this.#endRow);
  }

  /** Returns a point-in-time view of all positions. */
  capture(): Iterable<JournalPosition> {
    return iterateRows(this.#columns, this.#startRow, this.#endRow);
  }

  /** Whether the table reaches back to journal entry `seq`. */
  covers(seq: number): boolean {
    return this.#findRowAbove(this.#columns.firstSeqs, seq) > this.#startRow;
  }

  /** Finds the first position, in the order of the selection, that matches or has no label. */
  find(selection: BatchSelection): AppendPosition | undefined {
    const { firstSeqs, times, streamHashes } = this.#columns;
    const low = this.#findRowOf(selection.firstSeq);
    const high = this.#findRowAbove(firstSeqs, selection.lastSeq) - 1;
    const step = selection.isDescending ? -1 : 1;
    const hash = hashStream(selection.stream);
    for (let row = step < 0 ? high : low; row >= low && row <= high; row += step) {
      const wallMs = times[row] ?? 0;
      const isMatch =
        (hash === 0 || streamHashes[row] === hash) &&
        matchesFilter(selection, { wallMs, stream: this.#streams[row] });
      if (isMatch || Number.isNaN(wallMs)) return readRow(this.#columns, row);
    }
    return undefined;
  }

  #findRowOf(seq: number): number {
    return Math.max(this.#startRow, this.#findRowAbove(this.#columns.firstSeqs, seq) - 1);
  }

  /** Returns the first row whose value in a sorted column exceeds `limit`. */
  #findRowAbove(column: Float64Array, limit: number): number {
    return binarySearch(this.#startRow, this.#endRow, row => (column[row] ?? 0) > limit);
  }

  /**
   * Grows the table by copying into new arrays, because a snapshot in progress may still be reading
   * the old ones.
   */
  #grow(): void {
    const columns = createColumns(Math.max(initialCapacity, 2 * this.size));
    for (const name of Object.keys(columns) as (keyof Columns)[])
      columns[name].set(this.#columns[name].subarray(this.#startRow, this.#endRow));
    this.#columns = columns;
    this.#streams = this.#streams.slice(this.#startRow);
    this.#endRow -= this.#startRow;
    this.#startRow = 0;
  }
}

function* iterateRows(columns: Columns, start: number, end: number): Generator<AppendPosition> {
  for (let row = start; row < end; row += 1) yield readRow(columns, row);
}

function readRow(
  { firstSeqs, logIndexes, packedItemIndexes }: Columns,
  row: number,
): AppendPosition {
  const index = logIndexes[row] ?? 0;
  const item = packedItemIndexes[row] ?? 0;
  const firstOfTransaction = binarySearch(
    0,
    row,
    earlier => logIndexes[earlier] === index && packedItemIndexes[earlier] === item,
  );
  return {
    first: firstSeqs[row] ?? 0,
    index,
    item: item >>> 1,
    isOfFailure: (item & 1) === 1,
    ordinal: row - firstOfTransaction,
  };
}
