import { LruCache } from '../../../common/collections/lru-cache.ts';
import {
  type BatchSelection,
  continueAfter,
  overlapsPeriod,
} from '../../../common/journal-filter.ts';
import { mebibyte } from '../../../common/types.ts';
import { type BatchChunk, countSelected } from '../../../formats/batch-chunks.ts';
import {
  type ArchivedBatch,
  continueAfterBatch,
  decodeBatch,
  isSelected,
} from '../../../formats/journal-batch.ts';
import { splitFrames } from '../../fs/frames.ts';
import type { RangeReader } from '../../fs/range-reader.ts';
import { type ArchiveFile, toIndexPath } from '../archive-file.ts';
import { type Block, OldIndex } from './old-index.ts';

/** Holds the summaries of 3 GB of single entries in distinct streams, or of 12 GB without streams. */
const cacheMaxBytes = 32 * mebibyte;
/** A chunk ends once it has read this much. A block has up to 16 KiB, or a single batch. */
const chunkReadMaxBytes = mebibyte;

/** The period outlives the cache, so that a read by time loads only the indexes that it needs. */
type Candidate = {
  period?: readonly [minMs: number, maxMs: number];
  opening?: Promise<OldIndex> | undefined;
};

/** Reads archive files through their old indexes after an upgrade, until runs replace those. */
export class OldIndexReader {
  readonly #reader: RangeReader;
  /** The files that may have an old index. */
  readonly #candidates = new Map<ArchiveFile, Candidate>();
  readonly #cache = new LruCache<ArchiveFile, OldIndex>(cacheMaxBytes);

  constructor(reader: RangeReader) {
    this.#reader = reader;
  }

  add(file: ArchiveFile): void {
    this.#candidates.set(file, {});
  }

  has(file: ArchiveFile): boolean {
    return this.#candidates.has(file);
  }

  forget(file: ArchiveFile): void {
    this.#candidates.delete(file);
    this.#cache.delete(file);
  }

  /**
   * Reads about the first `count` selected entries of one file. After any failure, it forgets the
   * file and returns an empty chunk: the index is damaged or was just replaced, or the file is
   * damaged, and the build of its run tells which.
   */
  async select(file: ArchiveFile, selection: BatchSelection, count: number): Promise<BatchChunk> {
    const candidate = this.#candidates.get(file) ?? {};
    if (candidate.period !== undefined && !overlapsPeriod(selection, ...candidate.period))
      return { batches: [], rest: continueAfter(selection, file) };
    try {
      const index = this.#cache.get(file) ?? (await this.#open(file, candidate));
      const blocks = (await index.findBlocks(selection)).map(block => index.locate(block));
      return await this.#read(file, blocks, selection, count);
    } catch {
      this.forget(file);
      return { batches: [], rest: selection };
    }
  }

  async #open(file: ArchiveFile, candidate: Candidate): Promise<OldIndex> {
    const path = toIndexPath(file.path);
    const read = async (offset: number, sizeBytes: number): Promise<Buffer | undefined> =>
      (await this.#reader.read([{ path, offset, sizeBytes }]))[0];
    candidate.opening ??= OldIndex.open(read, file.sizeBytes);
    const index = await candidate.opening;
    candidate.opening = undefined;
    candidate.period = [index.summary.minMs, index.summary.maxMs];
    if (this.has(file)) this.#cache.set(file, index, index.memoryBytes);
    return index;
  }

  async #read(
    file: ArchiveFile,
    blocks: Block[],
    selection: BatchSelection,
    count: number,
  ): Promise<BatchChunk> {
    const batches: ArchivedBatch[] = [];
    let [entryCount, readBytes] = [0, 0];
    while (blocks.length > 0) {
      const last = batches.at(-1);
      if (last !== undefined && (entryCount >= count || readBytes >= chunkReadMaxBytes))
        return { batches, rest: continueAfterBatch(selection, last) };
      // The index does not say how many entries a block has, so each trip doubles the total.
      const group = takeBlocks(blocks, Math.min(readBytes, chunkReadMaxBytes / 4));
      const contents = await this.#reader.read(
        group.map(({ offset, sizeBytes }) => ({ path: file.path, offset, sizeBytes })),
      );
      for (const [at, { crc, sizeBytes }] of group.entries()) {
        const stored = splitFrames(contents[at], crc).map(decodeBatch);
        for (const batch of pickSelected(stored, selection)) {
          batches.push(batch);
          entryCount += countSelected(selection, batch);
        }
        readBytes += sizeBytes;
      }
    }
    return { batches, rest: continueAfter(selection, file) };
  }
}

function pickSelected(stored: ArchivedBatch[], selection: BatchSelection): ArchivedBatch[] {
  const batches = stored.filter(batch => isSelected(selection, batch));
  return selection.isDescending ? batches.reverse() : batches;
}

/** Removes and returns the first block, and as many more as fit into `maxBytes`. */
function takeBlocks(blocks: Block[], maxBytes: number): Block[] {
  let totalBytes = 0;
  const end = blocks.findIndex(({ sizeBytes }) => {
    totalBytes += sizeBytes;
    return totalBytes > maxBytes;
  });
  return blocks.splice(0, end < 0 ? blocks.length : Math.max(1, end));
}
