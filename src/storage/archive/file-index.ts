import { crc32 } from 'node:zlib';
import { ByteReader } from '../../common/codec/byte-reader.ts';
import { asBuffer } from '../../common/codec/byte-string.ts';
import { decode } from '../../common/codec/codec.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import {
  type BatchSelection,
  overlapsPeriod,
  type StreamFilter,
} from '../../common/journal-filter.ts';
import { mebibyte } from '../../common/types.ts';
import { CorruptFileError, type FramePosition } from '../fs/frames.ts';
import {
  blockColumnCount,
  blockColumns,
  blockListCodec,
  type IndexSummary,
  indexHeaderBytes,
  indexMagic,
  listFilterBits,
  type NamePage,
  streamNameCodec,
  summaryCodec,
} from './index-format.ts';

/** A prefix with more pages has so many batches that filtering the blocks is cheaper. */
const pageReadsMax = 8;
/** Far above any real summary, so that a corrupt size cannot cause a huge allocation. */
const summaryMaxBytes = 16 * mebibyte;
const decodedPageBytes = 120;

type ReadRange = (offset: number, sizeBytes: number) => Promise<Buffer>;
export type BlockRange = FramePosition & { readonly sizeBytes: number };

/** Looks up blocks in the index of one archive file. Throws a CorruptFileError if it is damaged. */
export class FileIndex {
  readonly summary: IndexSummary;
  readonly #table: Buffer;
  readonly #pagesOffset: number;
  readonly #read: ReadRange;

  private constructor(summary: Buffer, read: ReadRange) {
    this.summary = decode(summaryCodec, summary);
    this.#table = asBuffer(this.summary.blocks);
    this.#pagesOffset = indexHeaderBytes + summary.length;
    this.#read = read;
  }

  static async open(read: ReadRange): Promise<FileIndex> {
    const header = await read(0, indexHeaderBytes);
    const sizeBytes = header.readUInt32LE(indexMagic.length);
    if (!header.subarray(0, indexMagic.length).equals(indexMagic) || sizeBytes > summaryMaxBytes)
      throw new CorruptFileError('the file is not a journal index');
    const summary = await read(indexHeaderBytes, sizeBytes);
    return new FileIndex(verify(summary, header.readUInt32LE(indexMagic.length + 4)), read);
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

  locate(block: number): BlockRange {
    const offset = this.#getCell(block, 'offset');
    const isLast = block === this.#blockCount - 1;
    const end = isLast ? this.summary.archiveBytes : this.#getCell(block + 1, 'offset');
    return { offset, crc: this.#getCell(block, 'crc'), sizeBytes: end - offset };
  }

  get #blockCount(): number {
    return this.#table.length / (8 * blockColumnCount);
  }

  #getCell(block: number, column: keyof typeof blockColumns): number {
    return this.#table.readDoubleLE(8 * (block * blockColumnCount + blockColumns[column]));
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
    const lists = await Promise.all(pages.map(page => this.#readPage(page, start, isBeyond)));
    return [...new Set(lists.flat())].sort((a, b) => a - b);
  }

  #mayHold(stream: string): boolean {
    const { nameFilter } = this.summary;
    return listFilterBits(stream, nameFilter).every(
      bit => ((nameFilter[bit >>> 3] ?? 0) & (1 << (bit & 7))) !== 0,
    );
  }

  #findPage(acceptsFirstName: (name: string) => boolean): number {
    const { pages } = this.summary;
    return binarySearch(0, pages.length, page => acceptsFirstName(pages[page]?.firstName ?? ''));
  }

  /** Returns the blocks of the page's names from `start` on. */
  async #readPage(
    { offset, sizeBytes, crc }: NamePage,
    start: string,
    isBeyond: (name: string) => boolean,
  ): Promise<number[]> {
    const page = await this.#read(this.#pagesOffset + offset, sizeBytes);
    const blocks: number[] = [];
    for (const reader = new ByteReader(verify(page, crc)); !reader.isAtEnd; ) {
      const name = streamNameCodec.read(reader);
      if (isBeyond(name)) break;
      const numbers = blockListCodec.read(reader);
      if (name >= start) blocks.push(...numbers);
    }
    return blocks;
  }
}

function verify(bytes: Buffer, crc: number): Buffer {
  if (bytes.length > 0 && crc32(bytes) === crc) return bytes;
  throw new CorruptFileError('a journal index has a wrong checksum');
}

const listNumbers = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
