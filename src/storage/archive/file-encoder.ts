import { ByteWriter } from '../../common/codec/byte-writer.ts';
import { mebibyte } from '../../common/types.ts';
import {
  type ArchivedBatch,
  encodeBatchHeader,
  isHole,
  measureFrame,
} from '../../formats/journal-batch.ts';
import { type FramePosition, type FrameSink, FrameWriter } from '../fs/frames.ts';
import { archiveMagic } from './archive-file.ts';
import { batchLengthBytes, encodeBlockHeader, findCompressed } from './block.ts';
import { type Compression, compressVerified } from './compression.ts';
import { IndexBuilder } from './index/builder.ts';

/** The blocks of this much content are compressed in one trip to the thread. */
const roundBytes = 256 * 1024;
const writeMinBytes = mebibyte;
/** A block that keeps more than this share of its size is stored as plain frames. */
const compressedShareMax = 0.8;

/** The batches that can form one block, and the place of their content. */
type Group = { readonly batches: ArchivedBatch[]; readonly start: number; end: number };

/** Turns the batches of one archive file into frames, and collects its index. */
export class FileEncoder {
  readonly index = new IndexBuilder();
  /** The size that the file would have without compression. */
  plainBytes = archiveMagic.length;
  /** Why some batches stay plain frames although they could form blocks. */
  compressionFailure: Error | undefined;
  readonly #frames: FrameWriter;
  readonly #compression: Compression | undefined;
  /** A copy of the waiting batches, because their source may reuse its buffer. */
  readonly #content = new ByteWriter();
  readonly #length = Buffer.alloc(batchLengthBytes);
  #groups: Group[] = [];

  constructor(file: FrameSink, compression: Compression | undefined) {
    this.#frames = new FrameWriter(file, archiveMagic);
    this.#compression = compression;
  }

  /** Whether `encode` must run before the batch is added. */
  isDueBefore(batch: ArchivedBatch): boolean {
    return this.#content.length >= roundBytes && this.#findGroupFor(batch) === undefined;
  }

  add(batch: ArchivedBatch): void {
    const content = this.#content;
    let group = this.#findGroupFor(batch);
    if (group === undefined) {
      group = { batches: [], start: content.length, end: content.length };
      this.#groups.push(group);
    }
    const header = encodeBatchHeader(batch);
    this.#length.writeUInt32LE(header.length + batch.data.length);
    for (const part of [this.#length, header, batch.data]) content.raw(part);
    group.batches.push(batch);
    group.end = content.length;
    this.plainBytes += measureFrame(batch);
  }

  /** Makes frames of the waiting batches. Do not call `add` until this resolves. */
  async encode(): Promise<void> {
    const content = this.#content.finish();
    const blocks = await this.#compress(content);
    for (const group of this.#groups) {
      const compressed = blocks.get(group);
      const maxBytes = compressedShareMax * (group.end - group.start);
      if (compressed === undefined || compressed.length > maxBytes) this.#addPlain(group, content);
      else this.#addBlock(group, compressed);
    }
    this.#groups = [];
    this.#content.clear();
    if (this.#frames.bufferedBytes >= writeMinBytes) await this.#frames.flush();
  }

  /** Writes the rest, and returns the end of the file with the checksum of all its frames. */
  async finish(): Promise<FramePosition> {
    await this.encode();
    await this.#frames.flush();
    return this.#frames.position;
  }

  /** A block holds one stream, so that neither a read nor a deletion pays for the data of others. */
  #findGroupFor(batch: ArchivedBatch): Group | undefined {
    const group = this.#groups.at(-1);
    const last = group?.batches.at(-1);
    if (group === undefined || last === undefined || last.stream !== batch.stream) return undefined;
    if (isHole(last) || isHole(batch) || last.firstSeq + last.count !== batch.firstSeq)
      return undefined;
    const sizeBytes = group.end - group.start + measureFrame(batch);
    return sizeBytes <= (this.#compression?.blockMaxBytes ?? 0) ? group : undefined;
  }

  async #compress(content: Buffer): Promise<Map<Group, Buffer | undefined>> {
    const compression = this.#compression;
    if (compression === undefined) return new Map();
    const large = this.#groups.filter(({ start, end }) => end - start >= compression.blockMinBytes);
    const blocks = new Map(large.map(group => [group, findCompressed(group.batches)]));
    const fresh = large.filter(group => blocks.get(group) === undefined);
    if (fresh.length === 0) return blocks;
    try {
      const contents = fresh.map(({ start, end }) => content.subarray(start, end));
      const results = await compressVerified(compression, contents);
      for (const [at, group] of fresh.entries()) blocks.set(group, results[at]);
    } catch (error) {
      // Plain frames are better than none.
      this.compressionFailure ??= error as Error;
    }
    return blocks;
  }

  #addPlain({ batches, start }: Group, content: Buffer): void {
    let end = start;
    for (const batch of batches) {
      const payloadStart = end + batchLengthBytes;
      end = payloadStart + content.readUInt32LE(end);
      const { position } = this.#frames;
      this.#frames.add(content.subarray(payloadStart, end));
      this.index.add(batch, position, 0);
    }
  }

  #addBlock({ batches, start, end }: Group, compressed: Buffer): void {
    const { position } = this.#frames;
    const header = encodeBlockHeader({
      previousCrc: position.crc,
      contentBytes: end - start,
      firstSeq: (batches[0] as ArchivedBatch).firstSeq,
      count: batches.reduce((sum, { count }) => sum + count, 0),
    });
    this.#frames.add(header, compressed);
    const blockBytes = this.#frames.position.offset - position.offset;
    for (const batch of batches) this.index.add(batch, position, blockBytes);
  }
}
