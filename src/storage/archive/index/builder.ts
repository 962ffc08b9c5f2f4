import { type ByteString, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { sortLazily } from '../../../common/collections/sort-lazily.ts';
import type { Steps } from '../../../common/steps.ts';
import type { ArchivedBatch } from '../../../formats/journal-batch.ts';
import type { FramePosition } from '../../fs/frames.ts';
import { archiveMagic } from '../archive-file.ts';
import { allBatchesName, type Place, type RunIdentity } from './format.ts';
import { RunWriter } from './run-writer.ts';

const placesPerStep = 1024;
/** `link` is the next row of the same stream. The stream's last row links to its first. */
const cells = { firstSeq: 0, wallMs: 1, offset: 2, previousCrc: 3, link: 4, nameLeaf: 5 } as const;
const cellsPerRow = 6;

/** Collects the batches of one archive file, in order, and encodes its run. */
export class IndexBuilder {
  /** One row per batch, and one with the end of the last. A file can hold 300,000 batches. */
  #table = new Float64Array(256 * cellsPerRow);
  #rowCount = 0;
  readonly #lastRows = new Map<string, number>();

  constructor() {
    this.#set(0, cells.offset, archiveMagic.length);
  }

  add({ firstSeq, count, wallMs, stream }: ArchivedBatch, end: FramePosition): void {
    const row = this.#rowCount++;
    if ((row + 2) * cellsPerRow > this.#table.length) {
      const table = new Float64Array(2 * this.#table.length);
      table.set(this.#table);
      this.#table = table;
    }
    this.#set(row, cells.firstSeq, firstSeq);
    this.#set(row, cells.wallMs, Math.floor(wallMs));
    this.#set(row + 1, cells.firstSeq, firstSeq + count);
    this.#set(row + 1, cells.offset, end.offset);
    this.#set(row + 1, cells.previousCrc, end.crc);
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
    const firstSeq = this.#get(row, cells.firstSeq);
    const offset = this.#get(row, cells.offset);
    return {
      firstSeq,
      count: this.#get(row + 1, cells.firstSeq) - firstSeq,
      wallMs: this.#get(row, cells.wallMs),
      offset,
      sizeBytes: this.#get(row + 1, cells.offset) - offset,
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
