import type { ByteString } from '../../../common/codec/byte-string.ts';
import { encode } from '../../../common/codec/codec.ts';
import {
  allBatchesName,
  checksumOffset,
  childBytes,
  computePageCrc,
  groupsStart,
  headerCodec,
  indexMagic,
  type Place,
  pageBytes,
  type RunIdentity,
  toZigzag,
} from './format.ts';

/** The varints and a checksum. */
const placeMaxBytes = 6 * 8 + 4;
/** A place in a block also has a marker and the block's size. */
const blockFieldsMaxBytes = 1 + 5;
/** The lengths of a group's name and body. */
const groupHeaderBytes = 3;

/** The first key of a page, and the period of its batches. */
type PageSummary = {
  readonly name: ByteString;
  readonly firstSeq: number;
  minMs: number;
  maxMs: number;
};

/** Encodes a run from places in the order of their names and sequence numbers. */
export class RunWriter {
  readonly #identity: RunIdentity;
  readonly #leaves = new LevelWriter();
  #takenCount = 0;
  #name: ByteString | undefined;
  #endSeq = 0;
  #wallMs = 0;
  #endOffset = 0;
  #previous: Place | undefined;

  constructor(identity: RunIdentity) {
    this.#identity = identity;
  }

  /** Returns the ordinal of the leaf that holds the place. */
  add(name: ByteString, place: Place): number {
    const { firstSeq, count, wallMs, offset, sizeBytes, blockBytes, previousCrc } = place;
    const leaves = this.#leaves;
    const maxBytes = placeMaxBytes + (blockBytes > 0 ? blockFieldsMaxBytes : 0);
    if (name !== this.#name || !leaves.hasRoom(maxBytes)) {
      leaves.beginGroup(name, firstSeq, maxBytes);
      this.#name = name;
      this.#endSeq = this.#identity.firstSeq;
      this.#wallMs = this.#identity.baseMs;
      this.#endOffset = 0;
      this.#previous = undefined;
    }
    const isNewFrame = !isInSameBlock(place, this.#previous);
    leaves.writeVarint(firstSeq - this.#endSeq);
    if (blockBytes > 0) leaves.writeVarint(0);
    leaves.writeVarint(count);
    if (blockBytes > 0) leaves.writeVarint(isNewFrame ? blockBytes : 0);
    leaves.writeVarint(toZigzag(wallMs - this.#wallMs));
    if (isNewFrame) leaves.writeVarint(toZigzag(offset - this.#endOffset));
    leaves.writeVarint(sizeBytes);
    if (name === allBatchesName) leaves.writeVarint(place.nameLeaf);
    if (isNewFrame) leaves.writeInt32(previousCrc);
    leaves.extendGroup(wallMs, wallMs);
    this.#endSeq = firstSeq + count;
    this.#wallMs = wallMs;
    this.#endOffset = offset + (blockBytes || sizeBytes);
    this.#previous = place;
    return leaves.pageCount;
  }

  /** Returns the leaves that were completed since the last call. The first follows the header. */
  takeLeaves(): Buffer {
    return this.#seal(this.#leaves.pages.splice(0));
  }

  /** Returns the header, and the pages that follow the taken leaves. */
  finish(): { readonly header: Buffer; readonly rest: Buffer } {
    const levels: LevelWriter[] = [];
    let level = this.#leaves;
    // A run without streams has one empty leaf.
    if (level.summary === undefined) level.beginGroup(allBatchesName, 0, 0);
    for (; level === this.#leaves || level.pageCount > 0; level = level.parent) {
      level.endPage();
      levels.push(level);
    }
    const { minMs = 0, maxMs = 0 } = level.summary ?? {};
    level.endPage();
    levels.push(level);
    const pageCounts = levels.map(({ pageCount }) => pageCount);
    const content = encode(headerCodec, { pageCounts, minMs, maxMs });
    const header = Buffer.concat([indexMagic, Uint8Array.of(content.length), content], pageBytes);
    header.writeUInt32LE(computePageCrc(header, 0, this.#identity), checksumOffset);
    return { header, rest: this.#seal(levels.flatMap(({ pages }) => pages)) };
  }

  #seal(pages: readonly Buffer[]): Buffer {
    for (const page of pages)
      page.writeUInt32LE(computePageCrc(page, ++this.#takenCount, this.#identity), checksumOffset);
    return Buffer.concat(pages);
  }
}

const isInSameBlock = (place: Place, other: Place | undefined): boolean =>
  place.blockBytes > 0 &&
  place.blockBytes === other?.blockBytes &&
  place.offset === other.offset &&
  place.previousCrc === other.previousCrc;

/** Fills the pages of one level, and lists each in the level above. */
class LevelWriter {
  /** The complete pages that have not been taken. */
  readonly pages: Buffer[] = [];
  pageCount = 0;
  /** Undefined while the current page is empty. */
  summary: PageSummary | undefined;
  #parent: LevelWriter | undefined;
  #page = Buffer.allocUnsafe(pageBytes);
  #offset = groupsStart;
  #bodyStart = 0;

  get parent(): LevelWriter {
    this.#parent ??= new LevelWriter();
    return this.#parent;
  }

  hasRoom(sizeBytes: number): boolean {
    return this.#offset + sizeBytes <= checksumOffset;
  }

  beginGroup(name: ByteString, firstSeq: number, bodyMaxBytes: number): void {
    if (!this.hasRoom(groupHeaderBytes + name.length + bodyMaxBytes)) this.endPage();
    this.summary ??= { name, firstSeq, minMs: Number.MAX_VALUE, maxMs: -Number.MAX_VALUE };
    const page = this.#page;
    page[this.#offset++] = name.length - 1;
    for (let at = 0; at < name.length; at += 1) page[this.#offset++] = name.charCodeAt(at);
    this.#offset = page.writeUInt16LE(0, this.#offset);
    this.#bodyStart = this.#offset;
  }

  writeVarint(value: number): void {
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.#page[this.#offset++] = rest | 0x80;
    this.#page[this.#offset++] = rest;
  }

  writeInt32(value: number): void {
    this.#offset = this.#page.writeInt32LE(value, this.#offset);
  }

  /** Adds the bytes just written to the group, and their period to the page's. */
  extendGroup(minMs: number, maxMs: number): void {
    this.#page.writeUInt16LE(this.#offset - this.#bodyStart, this.#bodyStart - 2);
    const summary = this.summary as PageSummary;
    summary.minMs = Math.min(summary.minMs, minMs);
    summary.maxMs = Math.max(summary.maxMs, maxMs);
  }

  endPage(): void {
    this.#page.writeUInt16LE(this.#offset, 0);
    // The unused bytes could hold erased data.
    this.pages.push(this.#page.fill(0, this.#offset));
    this.parent.#addChild(this.summary as PageSummary, this.pageCount++);
    this.summary = undefined;
    this.#page = Buffer.allocUnsafe(pageBytes);
    this.#offset = groupsStart;
  }

  #addChild({ name, firstSeq, minMs, maxMs }: PageSummary, ordinal: number): void {
    this.beginGroup(name, firstSeq, childBytes);
    for (const value of [firstSeq, minMs, maxMs])
      this.#offset = this.#page.writeDoubleLE(value, this.#offset);
    this.writeInt32(ordinal);
    this.extendGroup(minMs, maxMs);
  }
}
