import { join } from 'node:path';
import { ReaderHolds } from '../../common/collections/reader-holds.ts';
import type { BatchSelection } from '../../common/journal-filter.ts';
import { findSizeLimit } from '../../common/journal-limits.ts';
import { mebibyte } from '../../common/types.ts';
import { type BatchChunk, readChunks } from '../../formats/batch-chunks.ts';
import {
  type ArchivedBatch,
  type BatchExtent,
  type BatchTransform,
  skipEntriesBefore,
} from '../../formats/journal-batch.ts';
import { type FileSystem, isOutOfSpace } from '../fs/file-system.ts';
import { CorruptFileError } from '../fs/frames.ts';
import type { ArchiveManifest } from '../metadata/metadata-document.ts';
import {
  type ArchiveFile,
  type BatchListener,
  listArchiveFiles,
  nameDamagedFiles,
  parseRange,
  readArchiveFile,
  requireFile,
  withoutReplacedFiles,
} from './archive-file.ts';
import {
  type ArchiveManifestStore,
  computeManifest,
  createMemoryManifestStore,
  findGaps,
  type SeqRange,
} from './archive-manifest.ts';
import { ArchiveWriter, type PendingFile, temporaryName } from './archive-writer.ts';
import { ArchiveIndex } from './index/archive-index.ts';

/*
 * Journal batches are copied to archive files before the log is compacted. A file gets its final
 * name once it is durable and is immutable from then on. The name encodes the range it contains.
 */

/** A new file is started once the current one exceeds this size. */
const fileMaxBytes = 16 * mebibyte;
/** A rewrite absorbs a preceding file below this size, so that trims leave few files behind. */
const smallFileBytes = mebibyte;

/**
 * Stores journal entries compacted out of the log. A manifest records the expected range, so a lost
 * or corrupt file shows up as a gap and its sequence numbers are never reassigned.
 */
export class JournalArchive {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #manifestStore: ArchiveManifestStore;
  /** The files not known to be corrupt, in sequence order. */
  #files: ArchiveFile[];
  #manifest: ArchiveManifest;
  /** Maps the path of each corrupt file to its error message. */
  readonly #corruptFiles = new Map<string, string>();
  /**
   * The last archived Raft log index. It can exceed the index in the newest file's name, because
   * log entries without journal data produce no file.
   */
  #throughIndex = 0;
  /** Start positions of active readers. Retention drops nothing at or after them. */
  readonly #retentionHolds = new ReaderHolds();
  /** Serializes writes, so that only one file is written at a time. */
  #writeQueue: Promise<void> = Promise.resolve();
  readonly #writer: ArchiveWriter;
  readonly #index: ArchiveIndex;
  #expiredBefore = 1;
  /** Receives the path of a damaged index file, which the archive then replaces. */
  onDamagedIndex: ((path: string) => void) | undefined;

  private constructor(
    fileSystem: FileSystem,
    directory: string,
    files: ArchiveFile[],
    store: ArchiveManifestStore,
  ) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#writer = new ArchiveWriter(fileSystem, directory);
    this.#files = files;
    this.#index = new ArchiveIndex(fileSystem, directory, {
      scan: (file, onBatch) => this.readFile(file, fileSystem, onBatch),
      takeIndex: file => this.#writer.takeIndex(file),
      list: () => this.#files,
      onDamagedRun: path => this.onDamagedIndex?.(path),
    });
    this.#manifestStore = store;
    this.#manifest = computeManifest(files, store.archiveFloor);
  }

  static async open(
    fileSystem: FileSystem,
    directory: string,
    store: ArchiveManifestStore = createMemoryManifestStore(),
  ): Promise<JournalArchive> {
    fileSystem.remove(join(directory, temporaryName));
    const foundFiles = listArchiveFiles(fileSystem, directory);
    const files = withoutReplacedFiles(foundFiles, store.archiveFloor?.firstSeq ?? 1);
    const keptFiles = new Set(files);
    for (const file of foundFiles) if (!keptFiles.has(file)) fileSystem.remove(file.path);
    const archive = new JournalArchive(fileSystem, directory, files, store);
    if (files.length > 0) await archive.#saveManifest(archive.#manifest);
    // Finish any removal that a crash interrupted.
    await archive.#removeBefore(archive.#manifest.firstSeq);
    return archive;
  }

  /**
   * Indexes the present and all later files in the background, instead of at their first read.
   * Resolves once no such work is due, and never rejects.
   */
  indexAhead(): Promise<void> {
    return this.#index.maintain();
  }

  close(): Promise<void> {
    return this.#index.close();
  }

  #addFile(file: ArchiveFile, options?: { readonly isRewritten: boolean }): void {
    this.#files = [...this.#files, file].sort((a, b) => a.firstSeq - b.firstSeq);
    this.#index.add(file, options);
  }

  #unlistFile(file: ArchiveFile): void {
    this.#files = this.#files.filter(other => other !== file);
    this.#index.forget(file);
  }

  async #removeFile(path: string): Promise<void> {
    await this.#index.remove(path);
    await this.#fileSystem.inBackground.remove(path);
  }

  #saveManifest(manifest: ArchiveManifest): Promise<void> {
    this.#manifest = manifest;
    return this.#manifestStore.updateInBackground(() => ({ archiveFloor: manifest }));
  }

  /** Every journal entry up to this log index has been archived or dropped by retention. */
  get throughIndex(): number {
    return Math.max(this.#throughIndex, this.#manifest.throughIndex);
  }

  /** The last sequence number that the archive should contain, or 0 if it is empty. */
  get lastSeq(): number {
    return this.#manifest.lastSeq;
  }

  /** The oldest retained sequence number, even if its file is lost. Undefined for a new archive. */
  get firstSeq(): number | undefined {
    return this.#manifest.lastSeq === 0 ? undefined : this.#manifest.firstSeq;
  }

  /** Ranges that the archive should contain but that are not in any readable file. */
  get missing(): readonly SeqRange[] {
    const firstSeq = Math.max(this.#manifest.firstSeq, this.#expiredBefore);
    return findGaps({ firstSeq, lastSeq: this.lastSeq }, this.#files);
  }

  /** Entries before this one must not be served or restored, although files may still hold them. */
  get expiredBefore(): number {
    return this.#expiredBefore;
  }

  /** Whether a file holds an entry before `seq`. */
  holdsEntriesBefore(seq: number): boolean {
    const paths = [
      ...this.#files.slice(0, 1).map(({ path }) => path),
      ...this.#corruptFiles.keys(),
    ];
    return paths.some(path => parseRange(path).firstSeq < seq);
  }

  get files(): readonly ArchiveFile[] {
    return this.#files;
  }

  get sizeBytes(): number {
    return this.#files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** Names of corrupt files, plus a name pattern for each missing range that has no file. */
  get damagedFiles(): readonly string[] {
    return nameDamagedFiles([...this.#corruptFiles.keys()], this.missing);
  }

  /**
   * Appends ordered batches and marks the log as archived up to `throughIndex`. Skips batches that
   * are already present, since they may have been fetched from another server. With
   * `replacesAll`, empties the archive first.
   */
  add(
    batches: AsyncIterable<ArchivedBatch>,
    throughIndex: number,
    { replacesAll = false } = {},
  ): Promise<void> {
    return this.#enqueue(async () => {
      if (replacesAll) await this.#clear();
      await this.#add(batches, throughIndex);
    });
  }

  async #clear(): Promise<void> {
    for (const path of this.#corruptFiles.keys()) await this.#removeFile(path);
    this.#corruptFiles.clear();
    await this.#removeBefore(Number.POSITIVE_INFINITY);
    this.#throughIndex = 0;
    this.#expiredBefore = 1;
    await this.#saveManifest(computeManifest([], undefined));
  }

  #enqueue(run: () => Promise<void>): Promise<void> {
    return this.#serialize(async () => {
      await this.#flushManifest();
      await run();
    });
  }

  #serialize(run: () => Promise<void>): Promise<void> {
    const task = this.#writeQueue.then(run).catch(async (error: unknown) => {
      await this.#writer.abort().catch(() => undefined);
      throw error;
    });
    this.#writeQueue = task.catch(() => undefined);
    return task;
  }

  /**
   * Saves the manifest again, in case the last save failed on a full disk. Startup tolerates only
   * one archive file that is missing from the manifest; with two, it would discard the older file.
   */
  async #flushManifest(): Promise<void> {
    if (this.lastSeq > 0) await this.#saveManifest(this.#manifest);
  }

  async #add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    let pendingFile: PendingFile | undefined;
    let lastBatch: ArchivedBatch | undefined;
    for await (const batch of skipEntriesBefore(batches, this.lastSeq + 1)) {
      if (lastBatch !== undefined) assertContiguous(batch, lastBatch);
      const isFull = pendingFile !== undefined && pendingFile.frames.sizeBytes > fileMaxBytes;
      // Start a new file only between Raft log entries. A file's name promises that all batches up
      // to its last log index have been archived.
      if (
        isFull &&
        pendingFile !== undefined &&
        lastBatch !== undefined &&
        batch.index > lastBatch.index
      ) {
        await this.#commitAppendedFile(pendingFile, lastBatch, lastBatch.index);
        pendingFile = undefined;
      }
      pendingFile ??= await this.#writer.begin(batch.firstSeq);
      await this.#writer.append(pendingFile, batch);
      lastBatch = batch;
    }
    if (pendingFile !== undefined && lastBatch !== undefined) {
      await this.#commitAppendedFile(pendingFile, lastBatch, throughIndex);
    }
    this.#throughIndex = Math.max(this.#throughIndex, throughIndex);
  }

  /** Protects entries from `fromSeq` on from retention until the returned function is called. */
  hold(fromSeq: number): () => void {
    return this.#retentionHolds.add(fromSeq);
  }

  watchHolds(): () => boolean {
    return this.#retentionHolds.watch();
  }

  /** Records lost journal entries as a gap, so that archiving and log compaction can continue. */
  skip({ lastSeq, throughIndex }: SeqRange & { readonly throughIndex: number }): Promise<void> {
    return this.#enqueue(async () => {
      if (lastSeq > this.lastSeq)
        await this.#saveManifest({ ...this.#manifest, lastSeq, throughIndex });
    });
  }

  async #commitAppendedFile(
    pendingFile: PendingFile,
    lastBatch: ArchivedBatch,
    throughIndex: number,
  ): Promise<void> {
    const { firstSeq, lastSeq } = this.#manifest;
    const newFile = await this.#writer.finish(pendingFile, lastBatch, throughIndex);
    this.#addFile(newFile);
    // A gap means that the peer we fetched from has deleted all older entries, so delete ours too.
    const followsGap = newFile.firstSeq > lastSeq + 1;
    const { lastSeq: newLastSeq } = newFile;
    const newFirstSeq = followsGap ? newFile.firstSeq : firstSeq;
    await this.#saveManifest({
      ...this.#manifest,
      firstSeq: newFirstSeq,
      lastSeq: newLastSeq,
      throughIndex,
    });
    if (followsGap) await this.#removeBefore(newFirstSeq);
  }

  /** Restores a range of entries. Rejects unless it is still missing and the batches cover it exactly. */
  fill(gap: SeqRange, batches: AsyncIterable<ArchivedBatch>): Promise<void> {
    return this.#enqueue(() => this.#fillGap(gap, batches));
  }

  /**
   * Atomically appends a range of journal entries. Does nothing unless the range starts right after
   * the last archived entry.
   */
  extend(
    gap: SeqRange & { readonly throughIndex: number },
    batches: AsyncIterable<ArchivedBatch>,
  ): Promise<void> {
    return this.#enqueue(async () => {
      if (gap.firstSeq !== this.lastSeq + 1) return;
      const { lastSeq, throughIndex } = gap;
      this.#addFile(await this.#writeRangeFile(gap, batches, { throughIndex }));
      await this.#saveManifest({ ...this.#manifest, lastSeq, throughIndex });
    });
  }

  async #writeRangeFile(
    gap: SeqRange,
    batches: AsyncIterable<ArchivedBatch>,
    name: Partial<Pick<ArchiveFile, 'throughIndex' | 'wallMs'>> = {},
  ): Promise<ArchiveFile> {
    const pendingFile = await this.#writer.begin(gap.firstSeq);
    let lastBatch: ArchivedBatch | undefined;
    for await (const batch of skipEntriesBefore(batches, gap.firstSeq)) {
      assertContiguous(batch, lastBatch ?? { ...batch, firstSeq: gap.firstSeq, count: 0 });
      await this.#writer.append(pendingFile, batch);
      lastBatch = batch;
    }
    if (lastBatch === undefined || lastBatch.firstSeq + lastBatch.count - 1 !== gap.lastSeq) {
      throw new Error(
        `journal entries ${gap.firstSeq} to ${gap.lastSeq} were not received completely`,
      );
    }
    const { throughIndex = lastBatch.index, wallMs = lastBatch.wallMs } = name;
    return this.#writer.finish(pendingFile, { ...lastBatch, wallMs }, throughIndex);
  }

  async #fillGap(gap: SeqRange, batches: AsyncIterable<ArchivedBatch>): Promise<void> {
    // Retention or a repair may have run since the caller saw the gap, and files must not overlap.
    const isMissing = findGaps(this.#manifest, this.#files).some(
      ({ firstSeq, lastSeq }) => firstSeq <= gap.firstSeq && gap.lastSeq <= lastSeq,
    );
    if (!isMissing)
      throw new Error(`journal entries ${gap.firstSeq} to ${gap.lastSeq} are no longer missing`);
    const newFile = await this.#writeRangeFile(gap, batches);
    this.#addFile(newFile);
    for (const path of this.#corruptFiles.keys()) {
      const { lastSeq } = parseRange(path);
      if (lastSeq < gap.firstSeq || lastSeq > gap.lastSeq) continue;
      this.#corruptFiles.delete(path);
      if (path !== newFile.path) await this.#removeFile(path);
    }
  }

  /**
   * Yields batches from the one containing `fromSeq` on. Throws a CorruptFileError at a gap. With
   * `limit`, it reads ahead only as far as that many entries need.
   */
  async *read(fromSeq: number, limit?: number): AsyncGenerator<ArchivedBatch> {
    const startSeq = Math.max(fromSeq, this.#manifest.firstSeq);
    // Files are added and replaced during a long read, so each is looked up when it is needed.
    for (let nextSeq = startSeq; nextSeq <= this.lastSeq; ) {
      const file = requireFile(this.#files, nextSeq);
      if (limit === undefined && nextSeq <= file.firstSeq) yield* this.readFile(file);
      else {
        const part = { firstSeq: nextSeq, lastSeq: file.lastSeq };
        const count = Math.max(1, (limit ?? 1) - (nextSeq - startSeq));
        for await (const batches of readChunks(part, count, this.select)) yield* batches;
      }
      nextSeq = file.lastSeq + 1;
    }
  }

  /** Reads about the first `count` selected entries. Throws a CorruptFileError at a gap. */
  readonly select = (selection: BatchSelection, count: number): Promise<BatchChunk> =>
    this.#index.select(selection, count);

  listExtents(seq: number): AsyncGenerator<readonly BatchExtent[]> {
    return this.#index.listExtents(seq);
  }

  /** Yields a file's batches. A corrupt or missing file is recorded, and the read throws. */
  async *readFile(
    file: ArchiveFile,
    fileSystem: Pick<FileSystem, 'openToRead'> = this.#fileSystem,
    onBatch?: BatchListener,
  ): AsyncGenerator<ArchivedBatch> {
    try {
      yield* readArchiveFile(fileSystem, file, onBatch);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (!(error instanceof CorruptFileError) && code !== 'ENOENT') throw error;
      // Retention dropped the file during the read, which is not corruption.
      if (!this.#files.includes(file)) throw error;
      this.#corruptFiles.set(file.path, (error as Error).message);
      this.#unlistFile(file);
      throw new CorruptFileError((error as Error).message);
    }
  }

  /** Marks the entries before `seq` as expired. `drop` deletes them. */
  expireBefore(seq: number): void {
    this.#expiredBefore = Math.max(this.#expiredBefore, seq);
  }

  /**
   * Records that the expired entries are gone, even those that were never archived, and deletes the
   * files that hold no others. Also deletes the files beyond `maxBytes` that end before `keptSeq`.
   * Entries that a reader holds wait for a later call. Needs no free disk space.
   */
  drop(maxBytes?: number, keptSeq = Number.POSITIVE_INFINITY): Promise<void> {
    return this.#serialize(async () => {
      const lowestHeldSeq = this.#retentionHolds.lowest;
      const limit = Math.min(findSizeLimit(this, maxBytes), keptSeq, lowestHeldSeq);
      const fileStart = this.#files.findLast(file => file.firstSeq <= limit)?.firstSeq ?? 1;
      const firstSeq = Math.max(fileStart, Math.min(this.#expiredBefore, lowestHeldSeq));
      if (firstSeq > this.#manifest.firstSeq) await this.#dropBefore(firstSeq);
      await this.#flushManifest();
    });
  }

  async #dropBefore(firstSeq: number): Promise<void> {
    const lastSeq = Math.max(this.lastSeq, firstSeq - 1);
    try {
      // Update the manifest first, so that a crash during removal does not look like data loss.
      await this.#saveManifest({ ...this.#manifest, firstSeq, lastSeq });
    } catch (error) {
      // The removal frees the space that the manifest needs.
      if (!isOutOfSpace(error)) throw error;
    }
    await this.#removeBefore(firstSeq);
  }

  /** If the oldest file starts with dropped entries, replaces it with a copy that lacks them. */
  rewriteOldestFile(): Promise<void> {
    return this.#enqueue(async () => {
      const [file] = this.#files;
      const { firstSeq } = this.#manifest;
      if (file === undefined || file.firstSeq >= firstSeq) return;
      await this.#replace([file], { ...file, firstSeq }, this.readFile(file));
    });
  }

  /** Replaces the file that holds entry `seq` by a copy of its transformed batches. */
  rewrite(seq: number, transform: BatchTransform): Promise<void> {
    return this.#enqueue(async () => {
      if (seq < this.#manifest.firstSeq) return;
      const file = requireFile(this.#files, seq);
      const small = this.#files.find(
        ({ lastSeq, sizeBytes }) => lastSeq === file.firstSeq - 1 && sizeBytes < smallFileBytes,
      );
      const originals = small === undefined ? [file] : [small, file];
      // Their holes stay apart for now, because a transfer of a snapshot may end between them.
      const parts = originals.map(original => transform(this.readFile(original)));
      const copy = { ...file, firstSeq: (small ?? file).firstSeq, wallMs: file.wallMs + 1 };
      await this.#replace(originals, copy, concatenate(parts));
    });
  }

  async #replace(
    originals: readonly ArchiveFile[],
    name: ArchiveFile,
    batches: AsyncIterable<ArchivedBatch>,
  ): Promise<void> {
    const copy = await this.#writeRangeFile(name, batches, name);
    for (const original of originals) this.#unlistFile(original);
    this.#addFile(copy, { isRewritten: true });
    for (const { path } of originals) await this.#removeFile(path);
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
  }

  get purgedTrim(): number {
    return this.#manifest.purgedTrim ?? 0;
  }

  setPurgedTrim(purgedTrim: number): Promise<void> {
    return this.#serialize(() => this.#saveManifest({ ...this.#manifest, purgedTrim }));
  }

  get corruptRanges(): readonly SeqRange[] {
    return [...this.#corruptFiles.keys()].map(parseRange);
  }

  /** Removes files oldest first, so that a crash leaves no gap. */
  async #removeBefore(firstSeq: number): Promise<void> {
    const { syncDirectory } = this.#fileSystem.inBackground;
    for (const path of this.#corruptFiles.keys()) {
      if (parseRange(path).lastSeq >= firstSeq) continue;
      this.#corruptFiles.delete(path);
      await this.#removeFile(path);
    }
    for (let oldestFile = this.#files[0]; oldestFile !== undefined; oldestFile = this.#files[0]) {
      if (oldestFile.lastSeq >= firstSeq) return;
      this.#files.shift();
      this.#index.forget(oldestFile);
      await this.#removeFile(oldestFile.path);
      await syncDirectory(this.#directory);
    }
  }
}

function assertContiguous({ firstSeq }: ArchivedBatch, lastBatch: ArchivedBatch): void {
  const nextSeq = lastBatch.firstSeq + lastBatch.count;
  if (firstSeq !== nextSeq)
    throw new Error(`expected journal entry ${nextSeq}, but found ${firstSeq}`);
}

async function* concatenate<Item>(parts: readonly AsyncIterable<Item>[]): AsyncGenerator<Item> {
  for (const part of parts) yield* part;
}
