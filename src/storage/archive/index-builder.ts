import { crc32 } from 'node:zlib';
import { ByteWriter } from '../../common/codec/byte-writer.ts';
import { encode } from '../../common/codec/codec.ts';
import { sortLazily } from '../../common/collections/sort-lazily.ts';
import type { Steps } from '../../common/steps.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { FramePosition } from '../fs/frames.ts';
import { archiveMagic } from './archive-file.ts';
import {
  blockColumns,
  blockListCodec,
  indexHeaderBytes,
  indexMagic,
  listFilterBits,
  type NamePage,
  streamNameCodec,
  summaryCodec,
} from './index-format.ts';

/** A block is the unit of reading. It is larger only if it holds a single batch. */
const blockMaxBytes = 16 * 1024;
const namesPerPage = 256;

type Block = Record<keyof typeof blockColumns, number>;

/** Collects the batches of one archive file, in order, and encodes its index. */
export class IndexBuilder {
  readonly #blocks: Block[] = [];
  readonly #blocksByStream = new Map<string, number[]>();
  #position: FramePosition = { offset: archiveMagic.length, crc: 0 };

  add({ firstSeq, wallMs, stream }: ArchivedBatch, end: FramePosition): void {
    const block = this.#blocks.at(-1);
    if (block === undefined || end.offset - block.offset > blockMaxBytes) {
      this.#blocks.push({ firstSeq, ...this.#position, minMs: wallMs, maxMs: wallMs });
    } else {
      block.minMs = Math.min(block.minMs, wallMs);
      block.maxMs = Math.max(block.maxMs, wallMs);
    }
    this.#position = end;
    if (stream === undefined) return;
    const blockNumber = this.#blocks.length - 1;
    const numbers = this.#blocksByStream.get(stream);
    if (numbers === undefined) this.#blocksByStream.set(stream, [blockNumber]);
    else if (numbers.at(-1) !== blockNumber) numbers.push(blockNumber);
  }

  *encode(): Steps<Buffer> {
    const nameCount = this.#blocksByStream.size;
    // A file can hold 200,000 streams, too many to sort in one step.
    const sorted = yield* sortLazily([...this.#blocksByStream.keys()], (a, b) => a < b);
    const nameFilter = new Uint8Array(nameCount);
    const pageWriter = new ByteWriter();
    const pages: NamePage[] = [];
    for (let start = 0; start < nameCount; start += namesPerPage) {
      yield;
      const length = Math.min(namesPerPage, nameCount - start);
      const names = Array.from({ length }, (): string => sorted.next().value);
      pages.push(this.#writePage(pageWriter, names, nameFilter));
    }
    const table = new ByteWriter();
    const columns = Object.keys(blockColumns) as (keyof Block)[];
    for (const block of this.#blocks) for (const column of columns) table.float(block[column]);
    const summary = encode(summaryCodec, {
      archiveBytes: this.#position.offset,
      minMs: this.#blocks.reduce((min, { minMs }) => Math.min(min, minMs), Number.MAX_VALUE),
      maxMs: this.#blocks.reduce((max, { maxMs }) => Math.max(max, maxMs), 0),
      blocks: table.finish(),
      nameFilter,
      pages,
    });
    const header = Buffer.concat([indexMagic], indexHeaderBytes);
    header.writeUInt32LE(summary.length, indexMagic.length);
    header.writeUInt32LE(crc32(summary), indexMagic.length + 4);
    return Buffer.concat([header, summary, pageWriter.finish()]);
  }

  #writePage(writer: ByteWriter, names: readonly string[], filter: Uint8Array): NamePage {
    const offset = writer.length;
    let [firstBlock, lastBlock] = [this.#blocks.length, 0];
    for (const name of names) {
      const blocks = this.#blocksByStream.get(name) ?? [];
      streamNameCodec.write(writer, name);
      blockListCodec.write(writer, blocks);
      firstBlock = Math.min(firstBlock, blocks[0] ?? 0);
      lastBlock = Math.max(lastBlock, blocks.at(-1) ?? 0);
      for (const bit of listFilterBits(name, filter))
        filter[bit >>> 3] = (filter[bit >>> 3] ?? 0) | (1 << (bit & 7));
    }
    const page = writer.finish().subarray(offset);
    const [firstName = ''] = names;
    return { firstName, offset, sizeBytes: page.length, crc: crc32(page), firstBlock, lastBlock };
  }
}
