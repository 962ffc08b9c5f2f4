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

/** A position, and the number of earlier batches in its transaction. */
export type AppendPosition = JournalPosition & { readonly ordinal: number };

type BatchLabel = {
  readonly term: number;
  readonly wallMs: number;
  readonly stream: string | undefined;
  readonly count: number;
  readonly data: Uint8Array;
  /** The size of the encoded trace context that follows `data`, or 0. */
  readonly traceBytes: number;
  /** The payload of which `data` is a view, if the checksums come from `extendChecksumByWords`. */
  readonly source: Uint8Array | undefined;
  /** The journal's checksum before and after the batch. */
  readonly previousChecksum: number;
  readonly checksum: number;
};

/** A batch, and the part of its log entry's payload that holds its data and trace context. */
export type LogPlace = Omit<BatchLabel, 'data' | 'source'> & {
  readonly firstSeq: number;
  readonly index: number;
  readonly offset: number;
  /** 0 if the part is unknown. Only `firstSeq` and `index` are then certain. */
  readonly sizeBytes: number;
};

const initialCapacity = 1024;
const bucketCount = 16_384;
/** A stream with a longer chain is so dense that a scan finds its batches quickly. */
const chainStepsMax = 2048;

const createColumns = (capacity: number) => ({
  firstSeqs: new Float64Array(capacity),
  logIndexes: new Float64Array(capacity),
  packedItemIndexes: new Uint32Array(capacity),
  /** NaN for a row from a snapshot, which stores no labels. */
  times: new Float64Array(capacity),
  /** The distance to the previous row whose stream is in the same bucket, or 0. */
  links: new Uint32Array(capacity),
  offsets: new Uint32Array(capacity),
  sizes: new Uint32Array(capacity),
  traceSizes: new Uint16Array(capacity),
  previousChecksums: new Uint32Array(capacity),
});
type Columns = ReturnType<typeof createColumns>;

/** Neighbouring batches mostly share their stream. */
let lastBucket = { stream: '', number: 0 };

function toBucket(stream: string): number {
  if (stream !== lastBucket.stream)
    lastBucket = { stream, number: murmur3(stream)[0] % bucketCount };
  return lastBucket.number;
}

/**
 * The index of the batches that are not archived yet. It maps sequence numbers, times and streams to
 * places in the Raft log, at 54 bytes per record. Records never change, so a snapshot needs only
 * references to the arrays and the current bounds.
 */
export class PositionTable {
  #columns = createColumns(initialCapacity);
  #streams: (string | undefined)[] = [];
  #startRow = 0;
  #endRow = 0;
  /** The newest row of each bucket of streams, or a negative number. */
  #chainHeads: Int32Array | undefined;
  /** The first log index of each term with a labelled row, oldest first. */
  #terms: { readonly index: number; readonly term: number }[] = [];
  /** The rows from this sequence number on all have labels. */
  #labelledSeq = 0;
  /** What follows the last row. For the others, the next row tells. */
  #endSeq = 0;
  #checksum = 0;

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
    this.#streams.push(label?.stream);
    this.#endRow += 1;
    if (label === undefined) this.#labelledSeq = Number.POSITIVE_INFINITY;
    else this.#addLabel(row, first, index, label);
  }

  #addLabel(row: number, first: number, index: number, label: BatchLabel): void {
    const { term, stream, data, source } = label;
    const columns = this.#columns;
    if (this.#terms.at(-1)?.term !== term) this.#terms.push({ index, term });
    this.#labelledSeq = Math.min(this.#labelledSeq, first);
    this.#endSeq = first + label.count;
    this.#checksum = label.checksum;
    columns.previousChecksums[row] = label.previousChecksum;
    if (source !== undefined) {
      columns.offsets[row] = data.byteOffset - source.byteOffset;
      columns.sizes[row] = data.length + label.traceBytes;
      columns.traceSizes[row] = label.traceBytes;
    }
    if (stream === undefined) return;
    this.#chainHeads ??= new Int32Array(bucketCount).fill(-1);
    const bucket = toBucket(stream);
    const head = this.#chainHeads[bucket] ?? -1;
    columns.links[row] = head < 0 ? 0 : row - head;
    this.#chainHeads[bucket] = row;
  }

  /** Drops the positions up to and including this log index. */
  dropThrough(index: number): void {
    this.#startRow = this.#findRowAbove(this.#columns.logIndexes, index);
    this.#terms = this.#terms.filter((_, at, terms) => (terms[at + 1]?.index ?? index + 1) > index);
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

  /** Returns the first places, in the order of the selection, that match or have no label. */
  select(selection: BatchSelection, countMax: number): LogPlace[] {
    const low = this.#findRowOf(selection.firstSeq);
    const high = this.#findRowAbove(this.#columns.firstSeqs, selection.lastSeq) - 1;
    const rows =
      this.#followChain(selection, low, high, countMax) ??
      this.#scan(selection, low, high, countMax);
    return rows.map(row => this.#readPlace(row));
  }

  /** Returns undefined if a scan is needed or cheaper. */
  #followChain(
    selection: BatchSelection,
    low: number,
    high: number,
    countMax: number,
  ): number[] | undefined {
    const { stream, isDescending } = selection;
    const { firstSeqs, links } = this.#columns;
    if (stream === undefined || (firstSeqs[low] ?? 0) < this.#labelledSeq) return undefined;
    const rows: number[] = [];
    let row = this.#chainHeads?.[toBucket(stream)] ?? -1;
    for (let steps = 0; row >= low && !(isDescending && rows.length === countMax); steps += 1) {
      if (steps === chainStepsMax || steps > high - low + 1) return undefined;
      if (row <= high && this.#matches(selection, row)) rows.push(row);
      row -= links[row] || row + 1;
    }
    return isDescending ? rows : rows.reverse().slice(0, countMax);
  }

  #scan(selection: BatchSelection, low: number, high: number, countMax: number): number[] {
    const rows: number[] = [];
    const step = selection.isDescending ? -1 : 1;
    for (let row = step < 0 ? high : low; row >= low && row <= high; row += step)
      if (this.#matches(selection, row) && rows.push(row) === countMax) break;
    return rows;
  }

  #matches(selection: BatchSelection, row: number): boolean {
    const wallMs = this.#columns.times[row] ?? 0;
    return Number.isNaN(wallMs) || matchesFilter(selection, { wallMs, stream: this.#streams[row] });
  }

  #readPlace(row: number): LogPlace {
    const { firstSeqs, logIndexes, times, offsets, sizes, previousChecksums } = this.#columns;
    const firstSeq = firstSeqs[row] ?? 0;
    const index = logIndexes[row] ?? 0;
    const isLast = row === this.#endRow - 1;
    let termAt = this.#terms.length - 1;
    while (termAt > 0 && (this.#terms[termAt]?.index ?? 0) > index) termAt -= 1;
    return {
      firstSeq,
      count: Math.max(1, (isLast ? this.#endSeq : (firstSeqs[row + 1] ?? 0)) - firstSeq),
      index,
      term: this.#terms[termAt]?.term ?? 0,
      wallMs: times[row] ?? 0,
      stream: this.#streams[row],
      offset: offsets[row] ?? 0,
      sizeBytes: sizes[row] ?? 0,
      traceBytes: this.#columns.traceSizes[row] ?? 0,
      previousChecksum: previousChecksums[row] ?? 0,
      checksum: isLast ? this.#checksum : (previousChecksums[row + 1] ?? 0),
    };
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
    this.#chainHeads = this.#chainHeads?.map(row => Math.max(-1, row - this.#startRow));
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
