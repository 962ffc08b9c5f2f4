import { crc32 } from 'node:zlib';
import { ByteReader } from '../../../common/codec/byte-reader.ts';
import { asBuffer } from '../../../common/codec/byte-string.ts';
import { decode, type ValueOf } from '../../../common/codec/codec.ts';
import { bytes, count, fields, float, list, text } from '../../../common/codec/codecs.ts';
import { murmur3 } from '../../../common/codec/murmur3.ts';
import { binarySearch } from '../../../common/collections/binary-search.ts';
import {
  type BatchSelection,
  overlapsPeriod,
  type StreamFilter,
  streamNameMaxBytes,
} from '../../../common/journal-filter.ts';
import { mebibyte } from '../../../common/types.ts';
import { CorruptFileError, type FramePosition } from '../../fs/frames.ts';
import type { RunSource } from './run.ts';

/*
 * The index that releases 0.7.0 and 0.8.0 wrote for an archive file. It divides the file into blocks
 * of whole frames, and consists of:
 * - a header: the magic bytes, and the size and CRC-32 of the summary;
 * - the summary;
 * - pages of stream names in order. Each name is followed by a list of the blocks that hold it.
 */
export const oldIndexMagic = Buffer.from('GRAFTIX1');
const headerBytes = oldIndexMagic.length + 8;
/** Far above any real summary, so that a corrupt size cannot cause a huge allocation. */
const summaryMaxBytes = 16 * mebibyte;
/** A prefix with more pages has so many batches that filtering the blocks is cheaper. */
const pageReadsMax = 8;
const decodedPageBytes = 120;

/** The columns of the block table, whose cells are doubles. `crc` precedes the block's frames. */
const columns = { firstSeq: 0, offset: 1, crc: 2, minMs: 3, maxMs: 4 } as const;
const columnCount = 5;

export const streamNameCodec = text({ max: streamNameMaxBytes });
export const blockListCodec = list(count());
export const summaryCodec = fields({
  archiveBytes: count(),
  minMs: float,
  maxMs: float,
  blocks: bytes(),
  /** A Bloom filter of the names. */
  nameFilter: bytes(),
  pages: list(
    fields({
      firstName: streamNameCodec,
      /** Counted from the end of the summary. */
      offset: count(),
      sizeBytes: count(),
      crc: count(),
      /** The range of the blocks that the page lists. */
      firstBlock: count(),
      lastBlock: count(),
    }),
  ),
});
export type Summary = ValueOf<typeof summaryCodec>;

export type Block = FramePosition & { readonly sizeBytes: number };

/** Looks up blocks in an index of the old format. Throws a CorruptFileError if it is unusable. */
export class OldIndex {
  readonly summary: Summary;
  readonly #table: Buffer;
  readonly #pagesOffset: number;
  readonly #read: RunSource;

  private constructor(summary: Buffer, read: RunSource) {
    this.summary = decode(summaryCodec, summary);
    this.#table = asBuffer(this.summary.blocks);
    this.#pagesOffset = headerBytes + summary.length;
    this.#read = read;
  }

  static async open(read: RunSource, archiveBytes: number): Promise<OldIndex> {
    const header = (await read(0, headerBytes)) ?? Buffer.alloc(headerBytes);
    const sizeBytes = header.readUInt32LE(oldIndexMagic.length);
    if (header.indexOf(oldIndexMagic) !== 0 || sizeBytes > summaryMaxBytes)
      throw new CorruptFileError('the file is not a journal index of the old format');
    const crc = header.readUInt32LE(oldIndexMagic.length + 4);
    // A view would keep the buffer of a larger read in memory.
    const index = new OldIndex(Buffer.from(verify(await read(headerBytes, sizeBytes), crc)), read);
    if (index.summary.archiveBytes === archiveBytes) return index;
    throw new CorruptFileError('the journal index belongs to another file');
  }

  get memoryBytes(): number {
    return this.#pagesOffset + decodedPageBytes * this.summary.pages.length;
  }

  /** Returns the blocks that can hold selected batches, in the order of the selection. */
  async findBlocks(selection: BatchSelection): Promise<number[]> {
    const [first, last] = [this.#findBlock(selection.firstSeq), this.#findBlock(selection.lastSeq)];
    const candidates = (await this.#findStreamBlocks(selection)) ?? listNumbers(first, last);
    const blocks = candidates.filter(
      block =>
        block >= first &&
        block <= last &&
        overlapsPeriod(selection, this.#getCell(block, 'minMs'), this.#getCell(block, 'maxMs')),
    );
    return selection.isDescending ? blocks.reverse() : blocks;
  }

  locate(block: number): Block {
    const offset = this.#getCell(block, 'offset');
    const isLast = block === this.#blockCount - 1;
    const end = isLast ? this.summary.archiveBytes : this.#getCell(block + 1, 'offset');
    return { offset, crc: this.#getCell(block, 'crc'), sizeBytes: end - offset };
  }

  get #blockCount(): number {
    return this.#table.length / (8 * columnCount);
  }

  #getCell(block: number, column: keyof typeof columns): number {
    return this.#table.readDoubleLE(8 * (block * columnCount + columns[column]));
  }

  #findBlock(seq: number): number {
    return binarySearch(1, this.#blockCount, block => this.#getCell(block, 'firstSeq') > seq) - 1;
  }

  /** Returns undefined if the filter names no stream. */
  async #findStreamBlocks({ stream, prefix }: StreamFilter): Promise<number[] | undefined> {
    const start = stream ?? prefix;
    if (start === undefined) return undefined;
    if (stream !== undefined && !this.#mayHold(stream)) return [];
    const isBeyond = (name: string): boolean =>
      name > start && (stream !== undefined || !name.startsWith(start));
    const pages = this.summary.pages.slice(
      Math.max(0, this.#findPage(name => name > start) - 1),
      this.#findPage(isBeyond),
    );
    if (pages.length > pageReadsMax) {
      const first = Math.min(...pages.map(({ firstBlock }) => firstBlock));
      return listNumbers(first, Math.max(...pages.map(({ lastBlock }) => lastBlock)));
    }
    const blocks = new Set<number>();
    const readPage = async ({
      offset,
      sizeBytes,
      crc,
    }: Summary['pages'][number]): Promise<void> => {
      const page = verify(await this.#read(this.#pagesOffset + offset, sizeBytes), crc);
      for (const reader = new ByteReader(page); !reader.isAtEnd; ) {
        const name = streamNameCodec.read(reader);
        if (isBeyond(name)) break;
        const numbers = blockListCodec.read(reader);
        if (name >= start) for (const block of numbers) blocks.add(block);
      }
    };
    await Promise.all(pages.map(readPage));
    return [...blocks].sort((a, b) => a - b);
  }

  #mayHold(stream: string): boolean {
    const { nameFilter } = this.summary;
    return murmur3(stream)
      .map(word => word % (8 * nameFilter.length))
      .every(bit => ((nameFilter[bit >>> 3] ?? 0) & (1 << (bit & 7))) !== 0);
  }

  #findPage(acceptsFirstName: (name: string) => boolean): number {
    const { pages } = this.summary;
    return binarySearch(0, pages.length, page => acceptsFirstName(pages[page]?.firstName ?? ''));
  }
}

function verify(content: Buffer | undefined, crc: number): Buffer {
  if (content !== undefined && content.length > 0 && crc32(content) === crc) return content;
  throw new CorruptFileError('a journal index has a wrong checksum');
}

const listNumbers = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
