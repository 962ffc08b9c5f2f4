import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type BatchSelection, overlapsPeriod } from '../../common/journal-filter.ts';
import { mebibyte } from '../../common/types.ts';
import {
  type ArchivedBatch,
  continueAfterBatch,
  decodeBatch,
  isSelected,
} from '../../formats/journal-batch.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { CorruptFileError, splitFrames } from '../fs/frames.ts';
import { RangeReader } from '../fs/range-reader.ts';
import { type ArchiveFile, type BatchListener, toIndexPath } from './archive-file.ts';
import { FileIndex } from './file-index.ts';
import { IndexBuilder } from './index-builder.ts';

/** Holds the summaries of 3 GB of single entries in distinct streams, or of 12 GB without streams. */
const cacheMaxBytes = 32 * mebibyte;

type IndexedFiles = {
  /** Reads a whole file. If it is damaged, records that and throws. */
  scan(file: ArchiveFile, onBatch: BatchListener): AsyncIterable<unknown>;
  /** Returns the index that was collected while the file was written, if that is still available. */
  takeIndex(file: ArchiveFile): IndexBuilder | undefined;
  includes(file: ArchiveFile): boolean;
};

type CachedIndex = { readonly index: Promise<FileIndex>; sizeBytes: number };

/**
 * Reads selected batches through the index beside each archive file. An index is derived data with
 * its own checksums, so it is never synced, and it is built whenever it is missing or damaged.
 */
export class ArchiveIndex {
  readonly #fileSystem: FileSystem;
  readonly #files: IndexedFiles;
  readonly #reader: RangeReader;
  /** Least recently used first. */
  readonly #cache = new Map<ArchiveFile, CachedIndex>();
  /** Outlives the cache, so that a read by time loads only the indexes that it needs. */
  readonly #periods = new WeakMap<ArchiveFile, readonly [minMs: number, maxMs: number]>();
  /** Builds run one at a time, which bounds their memory. */
  #builds: Promise<unknown> = Promise.resolve();
  #preparations: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(fileSystem: FileSystem, files: IndexedFiles) {
    this.#fileSystem = fileSystem;
    this.#files = files;
    this.#reader = new RangeReader(fileSystem);
  }

  /** Returns false if the file is known to lie outside the selection's period. */
  mayMatch(file: ArchiveFile, selection: BatchSelection): boolean {
    const period = this.#periods.get(file);
    return period === undefined || overlapsPeriod(selection, ...period);
  }

  async *select(file: ArchiveFile, selection: BatchSelection): AsyncGenerator<ArchivedBatch> {
    const cached = this.#get(file);
    const index = await cached.index;
    let lastBatch: ArchivedBatch | undefined;
    try {
      for await (lastBatch of this.#read(file, index, selection)) yield lastBatch;
    } catch {
      // Either file can be the damaged one. A new build reads all of the archive file, and so tells.
      const isReplaced = (this.#cache.get(file) ?? cached) !== cached;
      const rebuilt = isReplaced ? this.#get(file) : this.#load(file, { isDamaged: true });
      const rest = lastBatch === undefined ? selection : continueAfterBatch(selection, lastBatch);
      yield* this.#read(file, await rebuilt.index, rest);
    }
  }

  /** Loads or builds the file's index in the background. After a failure, a read tries again. */
  prepare(file: ArchiveFile): void {
    this.#preparations = this.#preparations
      .then(() => (this.#isWanted(file) ? this.#get(file).index : undefined))
      .catch(() => undefined);
  }

  /** Deletes the index of an archive file that is no longer listed. */
  remove(archivePath: string): Promise<void> {
    for (const file of this.#cache.keys()) if (file.path === archivePath) this.#cache.delete(file);
    this.#release(archivePath);
    return this.#fileSystem.inBackground.remove(toIndexPath(archivePath));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#builds;
    this.#reader.releaseAll();
  }

  async *#read(
    { path }: ArchiveFile,
    index: FileIndex,
    selection: BatchSelection,
  ): AsyncGenerator<ArchivedBatch> {
    for (const block of await index.findBlocks(selection)) {
      const { offset, sizeBytes, crc } = index.locate(block);
      const frames = splitFrames(await this.#reader.read(path, offset, sizeBytes), crc);
      const batches = frames.map(decodeBatch).filter(batch => isSelected(selection, batch));
      yield* selection.isDescending ? batches.reverse() : batches;
    }
  }

  #get(file: ArchiveFile): CachedIndex {
    const cached = this.#cache.get(file) ?? this.#load(file, { isDamaged: false });
    this.#cache.delete(file);
    this.#cache.set(file, cached);
    return cached;
  }

  #load(file: ArchiveFile, { isDamaged }: { readonly isDamaged: boolean }): CachedIndex {
    const build = async (): Promise<FileIndex> => {
      const task = this.#builds.then(() => this.#build(file, isDamaged));
      this.#builds = task.then(ignore, ignore);
      const bytes = await task;
      return this.#open(file).catch(() => {
        // The disk is full or read-only, so the whole index stays in memory.
        cached.sizeBytes += bytes.length;
        return FileIndex.open(async (offset, size) => bytes.subarray(offset, offset + size));
      });
    };
    const cached = { index: isDamaged ? build() : this.#open(file).catch(build), sizeBytes: 0 };
    cached.index.then(
      ({ summary, memoryBytes }) => {
        this.#periods.set(file, [summary.minMs, summary.maxMs]);
        cached.sizeBytes += memoryBytes;
        this.#evict();
      },
      () => this.#cache.delete(file),
    );
    this.#cache.set(file, cached);
    return cached;
  }

  #evict(): void {
    let totalBytes = 0;
    for (const [file, { sizeBytes }] of [...this.#cache].reverse()) {
      totalBytes += sizeBytes;
      if (totalBytes > cacheMaxBytes) this.#cache.delete(file);
    }
  }

  async #open(file: ArchiveFile): Promise<FileIndex> {
    const path = toIndexPath(file.path);
    const index = await FileIndex.open((offset, size) => this.#reader.read(path, offset, size));
    if (index.summary.archiveBytes === file.sizeBytes) return index;
    throw new CorruptFileError(`${path} belongs to another file`);
  }

  async #scan(file: ArchiveFile): Promise<IndexBuilder> {
    const builder = new IndexBuilder();
    for await (const _ of this.#files.scan(file, (batch, end) => builder.add(batch, end))) {
      if (this.#isClosed) throw new Error('the archive is closed');
    }
    return builder;
  }

  async #build(file: ArchiveFile, isDamaged: boolean): Promise<Buffer> {
    const collected = isDamaged ? undefined : this.#files.takeIndex(file);
    const builder = collected ?? (await this.#scan(file));
    const steps = builder.encode();
    let step = steps.next();
    for (; !step.done; step = steps.next()) await yieldToEventLoop();
    await this.#save(file, step.value).catch(ignore);
    this.#release(file.path);
    return step.value;
  }

  async #save(file: ArchiveFile, bytes: Buffer): Promise<void> {
    const path = toIndexPath(file.path);
    const { remove } = this.#fileSystem.inBackground;
    let isWritten = false;
    try {
      await remove(path);
      const opened = await this.#fileSystem.openLogFile(path);
      await opened.write(bytes, 0).finally(() => opened.close());
      isWritten = true;
    } finally {
      // The names of streams must not outlive an archive file that was deleted during the build.
      if (!isWritten || !this.#isWanted(file)) await remove(path);
    }
  }

  #isWanted(file: ArchiveFile): boolean {
    return !this.#isClosed && this.#files.includes(file);
  }

  #release(archivePath: string): void {
    this.#reader.release(archivePath);
    this.#reader.release(toIndexPath(archivePath));
  }
}

const ignore = (): undefined => undefined;
