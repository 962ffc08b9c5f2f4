import { crc32 } from 'node:zlib';
import type { ByteString } from '../../../common/codec/byte-string.ts';
import { count, fields, float, list } from '../../../common/codec/codecs.ts';

/*
 * A run is an immutable B-tree that maps a stream name and a sequence number to the place of a batch.
 * It consists of pages: a header, the leaves, and then each higher level up to the root. A page is a
 * list of groups, each a name and a body. In a leaf, the body holds places. In a branch, it describes
 * one child.
 *
 * A count of 0 announces a place in a block. The real count follows, and then the block's size, which
 * is 0 if the previous place has the same block. The offset and the checksum are then left out.
 *
 * A run with other magic bytes is rebuilt, so a change of the format needs only new ones.
 */
export const indexMagic = Buffer.from('GRAFTIX2');
export const pageBytes = 2048;
/** A page starts with the end of its groups, and ends with its checksum. */
export const groupsStart = 2;
export const checksumOffset = pageBytes - 4;
/** The body of a group in a branch: the child's first sequence number, period and ordinal. */
export const childBytes = 28;

/** The run of a single file also lists all batches under this name. No UTF-8 text sorts after it. */
export const allBatchesName = '\xff' as ByteString;

export const headerCodec = fields({
  /** The number of pages of each level, from the leaves to the root. */
  pageCounts: list(count()),
  minMs: float,
  maxMs: float,
});

/** Locates and describes the frame of a batch. Its file follows from its sequence number. */
export type Place = {
  readonly firstSeq: number;
  readonly count: number;
  readonly wallMs: number;
  readonly offset: number;
  /** The size of the batch as a frame of its own. */
  readonly sizeBytes: number;
  /** The size of the frame if the batch is in a block, and otherwise 0. */
  readonly blockBytes: number;
  /** The checksum to which the frame is chained. */
  readonly previousCrc: number;
  /** Only under `allBatchesName`: 1 + the leaf that lists the batch by its stream, or 0 for none. */
  readonly nameLeaf: number;
};

/** What the reader and the writer of a run know without reading it. */
export type RunIdentity = {
  /** A checksum of the names and sizes of the archive files. It seeds the checksums of the pages. */
  readonly seed: number;
  /** The first place of a group is stored relative to these two. */
  readonly firstSeq: number;
  readonly baseMs: number;
};

/** The checksum also detects a page of another position or another run. */
export const computePageCrc = (page: Buffer, pageNumber: number, { seed }: RunIdentity): number =>
  crc32(page.subarray(0, checksumOffset), (seed + pageNumber) >>> 0);

export const toZigzag = (value: number): number => (value < 0 ? -2 * value - 1 : 2 * value);
const fromZigzag = (value: number): number => (value % 2 === 1 ? -(value + 1) / 2 : value / 2);

/** Visits the groups of a verified page. It creates nothing for those that the caller skips. */
export class PageCursor {
  readonly #page: Buffer;
  #nameStart = 0;
  #nameEnd = 0;
  #offset = 0;
  #groupEnd = groupsStart;

  constructor(page: Buffer) {
    this.#page = page;
  }

  /** Moves to the next group. Returns false if there is none. */
  advance(): boolean {
    const start = this.#groupEnd;
    if (start >= this.#readUint16(0)) return false;
    this.#nameStart = start + 1;
    this.#nameEnd = start + 2 + (this.#page[start] ?? 0);
    this.#offset = this.#nameEnd + 2;
    this.#groupEnd = this.#offset + this.#readUint16(this.#nameEnd);
    return true;
  }

  readName(): ByteString {
    return this.#page.toString('latin1', this.#nameStart, this.#nameEnd) as ByteString;
  }

  /** Returns a negative number if the group's name sorts before `name`, and 0 if they are equal. */
  compareName(name: ByteString): number {
    const length = this.#nameEnd - this.#nameStart;
    for (let at = 0; at < length && at < name.length; at += 1) {
      const difference = (this.#page[this.#nameStart + at] ?? 0) - name.charCodeAt(at);
      if (difference !== 0) return difference;
    }
    return length - name.length;
  }

  readChild(): { firstSeq: number; minMs: number; maxMs: number; ordinal: number } {
    const [page, offset] = [this.#page, this.#offset];
    return {
      firstSeq: page.readDoubleLE(offset),
      minMs: page.readDoubleLE(offset + 8),
      maxMs: page.readDoubleLE(offset + 16),
      ordinal: page.readUInt32LE(offset + 24),
    };
  }

  readPlaces({ firstSeq: baseSeq, baseMs }: RunIdentity, onPlace: (place: Place) => void): void {
    const hasNameLeaves = this.compareName(allBatchesName) === 0;
    let [endSeq, wallMs, endOffset] = [baseSeq, baseMs, 0];
    let [offset, blockBytes, previousCrc] = [0, 0, 0];
    while (this.#offset < this.#groupEnd) {
      const firstSeq = endSeq + this.#readVarint();
      const plainCount = this.#readVarint();
      const count = plainCount || this.#readVarint();
      const newBlockBytes = plainCount === 0 ? this.#readVarint() : 0;
      const isNewFrame = plainCount > 0 || newBlockBytes > 0;
      wallMs += fromZigzag(this.#readVarint());
      if (isNewFrame) offset = endOffset + fromZigzag(this.#readVarint());
      const sizeBytes = this.#readVarint();
      const nameLeaf = hasNameLeaves ? this.#readVarint() : 0;
      if (isNewFrame) {
        blockBytes = newBlockBytes;
        previousCrc = this.#page.readInt32LE(this.#offset);
        this.#offset += 4;
      }
      endSeq = firstSeq + count;
      endOffset = offset + (blockBytes || sizeBytes);
      onPlace({ firstSeq, count, wallMs, offset, sizeBytes, blockBytes, previousCrc, nameLeaf });
    }
  }

  #readUint16(offset: number): number {
    return (this.#page[offset] ?? 0) | ((this.#page[offset + 1] ?? 0) << 8);
  }

  #readVarint(): number {
    for (let value = 0, factor = 1; ; factor *= 0x80) {
      const byte = this.#page[this.#offset++] ?? 0;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  }
}
