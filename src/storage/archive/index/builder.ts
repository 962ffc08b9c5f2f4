import { type ByteString, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { sortLazily } from '../../../common/collections/sort-lazily.ts';
import { findGaps, type SeqRange } from '../../../common/seq-range.ts';
import type { Steps } from '../../../common/steps.ts';
import { type ArchivedBatch, measureFrame } from '../../../formats/journal-batch.ts';
import type { FramePosition } from '../../fs/frames.ts';
import { allBatchesName, type Place, type RunIdentity } from './format.ts';
import { RunWriter } from './run-writer.ts';

const placesPerStep = 1024;
/** `link` is the next row of the same stream. The stream's last row links to its first. */
const cells = {
  firstSeq: 0,
  count: 1,
  wallMs: 2,
  offset: 3,
  sizeBytes: 4,
  blockBytes: 5,
  previousCrc: 6,
  link: 7,
  nameLeaf: 8,
} as const;
const cellsPerRow = 9;

/** Collects the batches of one archive file, in order, and encodes its run. */
export class IndexBuilder {
  /** One row per batch. A file can hold 300,000 batches. */
  #table = new Float64Array(256 * cellsPerRow);
  #rowCount = 0;
  readonly #lastRows = new Map<string, number>();
  readonly #ranges: { readonly firstSeq: number; lastSeq: number }[] = [];

  /** Returns the parts of a file's range for which no batch was added. */
  findGaps(file: SeqRange): SeqRange[] {
    return findGaps(file, this.#ranges);
  }

  /** `blockBytes` is the size of the frame if that is a block, and otherwise 0. */
  add(batch: ArchivedBatch, frame: FramePosition, blockBytes: number): void {
    const { firstSeq, count, wallMs, stream } = batch;
    const row = this.#rowCount++;
    if (this.#rowCount * cellsPerRow > this.#table.length) {
      const table = new Float64Array(2 * this.#table.length);
      table.set(this.#table);
      this.#table = table;
    }
    this.#set(row, cells.firstSeq, firstSeq);
    this.#set(row, cells.count, count);
    this.#set(row, cells.wallMs, Math.floor(wallMs));
    this.#set(row, cells.offset, frame.offset);
    this.#set(row, cells.sizeBytes, measureFrame(batch));
    this.#set(row, cells.blockBytes, blockBytes);
    this.#set(row, cells.previousCrc, frame.crc);
    const range = this.#ranges.at(-1);
    if (range?.lastSeq === firstSeq - 1) range.lastSeq += count;
    else this.#ranges.push({ firstSeq, lastSeq: firstSeq + count - 1 });
    if (stream === undefined) return;
    const lastRow = this.#lastRows.get(stream) ?? row;
    this.#set(row, cells.link, this.#get(lastRow, cells.link));
    this.#set(lastRow, cells.link, row);
    this.#lastRows.set(stream, row);
  }

  *encode(identity: RunIdentity): Steps<Buffer> {
    const writer = new RunWriter(identity);
    const streams: { name: ByteString; lastRow: number }[] = [];
    for (const [stream, lastRow] of this.#lastRows)
      if (streams.push({ name: encodeUtf8(stream), lastRow }) % placesPerStep === 0) yield;
    let placeCount = 0;
    // A file can hold 200,000 streams, too many to sort in one step.
    for (const { name, lastRow } of yield* sortLazily(streams, (a, b) => a.name < b.name)) {
      let row = lastRow;
      do {
        row = this.#get(row, cells.link);
        this.#set(row, cells.nameLeaf, 1 + writer.add(name, this.#readPlace(row)));
        if (++placeCount % placesPerStep === 0) yield;
      } while (row !== lastRow);
    }
    for (let row = 0; row < this.#rowCount; row += 1) {
      writer.add(allBatchesName, this.#readPlace(row));
      if (++placeCount % placesPerStep === 0) yield;
    }
    const { header, rest } = writer.finish();
    return Buffer.concat([header, rest]);
  }

  #readPlace(row: number): Place {
    return {
      firstSeq: this.#get(row, cells.firstSeq),
      count: this.#get(row, cells.count),
      wallMs: this.#get(row, cells.wallMs),
      offset: this.#get(row, cells.offset),
      sizeBytes: this.#get(row, cells.sizeBytes),
      blockBytes: this.#get(row, cells.blockBytes),
      previousCrc: this.#get(row, cells.previousCrc) | 0,
      nameLeaf: this.#get(row, cells.nameLeaf),
    };
  }

  #get(row: number, cell: number): number {
    return this.#table[row * cellsPerRow + cell] ?? 0;
  }

  #set(row: number, cell: number, value: number): void {
    this.#table[row * cellsPerRow + cell] = value;
  }
}
