import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { mebibyte } from '../../common/types.ts';
import { type ArchivedBatch, encodeBatchHeader } from '../../formats/journal-batch.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { CorruptFileError, FrameWriter } from '../fs/frames.ts';
import type { ArchiveManifest } from '../metadata/metadata-document.ts';
import { type ArchiveFile, archiveMagic, readArchiveFile } from './archive-file.ts';
import {
  type ArchiveManifestStore,
  computeManifest,
  createMemoryManifestStore,
  findGaps,
  type SeqRange,
} from './archive-manifest.ts';

/*
 * Journal batches are copied to archive files before the log is compacted. A file gets its final
 * name once it is durable and is immutable from then on. The name encodes the range it contains.
 */
const flushThresholdBytes = mebibyte;
const temporaryName = 'entries.new';
const archiveNamePattern = /^entries-(\d+)-(\d+)-(\d+)-(\d+)\.jrn$/;
export const isArchiveName = (name: string): boolean => archiveNamePattern.test(name);
/** A new file is started once the current one exceeds this size. */
const fileMaxBytes = 16 * mebibyte;

/** Retention limits. Undefined means unlimited. */
export type Retention = {
  readonly maxBytes: number | undefined;
  readonly maxAgeMs: number | undefined;
};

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
  readonly #retentionHolds = new Set<{ readonly fromSeq: number }>();
  /** Serializes writes, so that only one file is written at a time. */
  #writeQueue: Promise<void> = Promise.resolve();
  /** The temporary file currently being written. */
  #pendingFile: PendingFile | undefined;

  private constructor(
    fileSystem: FileSystem,
    directory: string,
    files: ArchiveFile[],
    store: ArchiveManifestStore,
  ) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#files = files;
    this.#manifestStore = store;
    this.#manifest = computeManifest(files, store.archiveFloor);
  }

  static async open(
    fileSystem: FileSystem,
    directory: string,
    store: ArchiveManifestStore = createMemoryManifestStore(),
  ): Promise<JournalArchive> {
    fileSystem.remove(join(directory, temporaryName));
    const files: ArchiveFile[] = [];
    for (const name of fileSystem.list(directory)) {
      const [throughIndex, firstSeq, lastSeq, wallMs] = parseFileName(name) ?? [];
      if (throughIndex === undefined || firstSeq === undefined) continue;
      if (lastSeq === undefined || wallMs === undefined) continue;
      const path = join(directory, name);
      const file = await fileSystem.openToRead(path);
      const sizeBytes = await file.sizeBytes().finally(() => file.close());
      files.push({ path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes });
    }
    files.sort((a, b) => a.firstSeq - b.firstSeq);
    const archive = new JournalArchive(fileSystem, directory, files, store);
    if (files.length > 0) archive.#saveManifest(archive.#manifest);
    // Finish any removal that a crash interrupted.
    await archive.#removeBefore(archive.#manifest.firstSeq);
    return archive;
  }

  #saveManifest(manifest: ArchiveManifest): void {
    this.#manifest = manifest;
    if (!isDeepStrictEqual(this.#manifestStore.archiveFloor, manifest)) {
      this.#manifestStore.update({ archiveFloor: manifest });
    }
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
    return this.lastSeq === 0 ? [] : findGaps(this.#manifest, this.#files);
  }

  get files(): readonly ArchiveFile[] {
    return this.#files;
  }

  get sizeBytes(): number {
    return this.#files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** Names of corrupt files, plus a name pattern for each missing range that has no file. */
  get damagedFiles(): readonly string[] {
    const names = [...this.#corruptFiles.keys()].map(path => basename(path));
    const hasFile = ({ firstSeq, lastSeq }: SeqRange): boolean =>
      names.some(name => name.includes(`-${firstSeq}-${lastSeq}-`));
    const rangesWithoutFile = this.missing.filter(range => !hasFile(range));
    return [
      ...names,
      ...rangesWithoutFile.map(({ firstSeq, lastSeq }) => `entries-*-${firstSeq}-${lastSeq}-*.jrn`),
    ];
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
    for (const path of this.#corruptFiles.keys()) await this.#fileSystem.inBackground.remove(path);
    this.#corruptFiles.clear();
    await this.#removeBefore(Number.POSITIVE_INFINITY);
    this.#throughIndex = 0;
    this.#saveManifest(computeManifest([], undefined));
  }

  #enqueue(run: () => Promise<void>): Promise<void> {
    const task = this.#writeQueue
      .then(() => this.#flushManifest())
      .then(run)
      .catch(async (error: unknown) => {
        await this.#abortWrite().catch(() => undefined);
        throw error;
      });
    this.#writeQueue = task.catch(() => undefined);
    return task;
  }

  /**
   * Saves the manifest again, in case the last save failed on a full disk. Startup tolerates only
   * one archive file that is missing from the manifest; with two, it would discard the older file.
   */
  #flushManifest(): void {
    if (this.#files.length > 0) this.#saveManifest(this.#manifest);
  }

  /** Closes and deletes the temporary file after a failed write or an interrupted source. */
  async #abortWrite(): Promise<void> {
    const pendingFile = this.#pendingFile;
    if (pendingFile === undefined) return;
    this.#pendingFile = undefined;
    await pendingFile.file.close();
    await this.#fileSystem.inBackground.remove(pendingFile.path);
  }

  async #add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    let pendingFile: PendingFile | undefined;
    let lastBatch: ArchivedBatch | undefined;
    const { lastSeq } = this;
    for await (const batch of batches) {
      if (batch.firstSeq <= lastSeq) continue;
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
      pendingFile ??= await this.#beginFile(batch.firstSeq);
      pendingFile.frames.add(encodeBatchHeader(batch), batch.data);
      if (pendingFile.frames.bufferedBytes >= flushThresholdBytes) await pendingFile.frames.flush();
      lastBatch = batch;
    }
    if (pendingFile !== undefined && lastBatch !== undefined) {
      await this.#commitAppendedFile(pendingFile, lastBatch, throughIndex);
    }
    this.#throughIndex = Math.max(this.#throughIndex, throughIndex);
  }

  /** Protects entries from `fromSeq` on from retention until the returned function is called. */
  hold(fromSeq: number): () => void {
    const hold = { fromSeq };
    this.#retentionHolds.add(hold);
    return () => {
      this.#retentionHolds.delete(hold);
    };
  }

  /** Records lost journal entries as a gap, so that archiving and log compaction can continue. */
  skip({ lastSeq, throughIndex }: SeqRange & { readonly throughIndex: number }): Promise<void> {
    return this.#enqueue(() => {
      if (lastSeq > this.lastSeq) this.#saveManifest({ ...this.#manifest, lastSeq, throughIndex });
      return Promise.resolve();
    });
  }

  async #commitAppendedFile(
    pendingFile: PendingFile,
    lastBatch: ArchivedBatch,
    throughIndex: number,
  ): Promise<void> {
    const { firstSeq, lastSeq } = this.#manifest;
    const newFile = await this.#finishFile(pendingFile, lastBatch, throughIndex);
    this.#files.push(newFile);
    // A gap means that the peer we fetched from has deleted all older entries, so delete ours too.
    const followsGap = newFile.firstSeq > lastSeq + 1;
    const { lastSeq: newLastSeq } = newFile;
    const newFirstSeq = followsGap ? newFile.firstSeq : firstSeq;
    this.#saveManifest({ firstSeq: newFirstSeq, lastSeq: newLastSeq, throughIndex });
    if (followsGap) await this.#removeBefore(newFirstSeq);
  }

  /** Restores a missing range of journal entries. Rejects unless the batches cover it exactly. */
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
      this.#files.push(await this.#writeRangeFile(gap, batches, throughIndex));
      this.#saveManifest({ ...this.#manifest, lastSeq, throughIndex });
    });
  }

  async #writeRangeFile(
    gap: SeqRange,
    batches: AsyncIterable<ArchivedBatch>,
    throughIndex?: number,
  ): Promise<ArchiveFile> {
    const pendingFile = await this.#beginFile(gap.firstSeq);
    let lastBatch: ArchivedBatch | undefined;
    for await (const batch of batches) {
      assertContiguous(batch, lastBatch ?? { ...batch, firstSeq: gap.firstSeq, count: 0 });
      pendingFile.frames.add(encodeBatchHeader(batch), batch.data);
      if (pendingFile.frames.bufferedBytes >= flushThresholdBytes) await pendingFile.frames.flush();
      lastBatch = batch;
    }
    if (lastBatch === undefined || lastBatch.firstSeq + lastBatch.count - 1 !== gap.lastSeq) {
      throw new Error(
        `journal entries ${gap.firstSeq} to ${gap.lastSeq} were not received completely`,
      );
    }
    return this.#finishFile(pendingFile, lastBatch, throughIndex ?? lastBatch.index);
  }

  async #fillGap(gap: SeqRange, batches: AsyncIterable<ArchivedBatch>): Promise<void> {
    const newFile = await this.#writeRangeFile(gap, batches);
    this.#files = [...this.#files, newFile].sort((a, b) => a.firstSeq - b.firstSeq);
    for (const path of this.#corruptFiles.keys()) {
      const [, firstSeq = 0, lastSeq = 0] = parseFileName(basename(path)) ?? [];
      if (firstSeq < gap.firstSeq || lastSeq > gap.lastSeq) continue;
      this.#corruptFiles.delete(path);
      if (path !== newFile.path) await this.#fileSystem.inBackground.remove(path);
    }
  }

  /** Yields batches from the one containing `fromSeq` on. Throws a CorruptFileError at a gap. */
  async *read(fromSeq: number): AsyncGenerator<ArchivedBatch> {
    let nextSeq = Math.max(fromSeq, this.#manifest.firstSeq);
    for (const file of [...this.#files]) {
      if (file.lastSeq < nextSeq) continue;
      if (file.firstSeq > nextSeq)
        throw new CorruptFileError(`the file with journal entry ${nextSeq} is missing`);
      for await (const batch of this.readFile(file)) {
        const endSeq = batch.firstSeq + batch.count;
        if (endSeq > fromSeq) yield batch;
        nextSeq = Math.max(nextSeq, endSeq);
      }
    }
    if (nextSeq <= this.lastSeq)
      throw new CorruptFileError(`the file with journal entry ${nextSeq} is missing`);
  }

  /** Yields a file's batches. A corrupt or missing file is recorded, and the read throws. */
  async *readFile(
    file: ArchiveFile,
    fileSystem: Pick<FileSystem, 'openToRead'> = this.#fileSystem,
  ): AsyncGenerator<ArchivedBatch> {
    try {
      yield* readArchiveFile(fileSystem, file);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (!(error instanceof CorruptFileError) && code !== 'ENOENT') throw error;
      // Retention dropped the file during the read, which is not corruption.
      if (!this.#files.includes(file)) throw error;
      this.#corruptFiles.set(file.path, (error as Error).message);
      this.#files = this.#files.filter(other => other !== file);
      throw new CorruptFileError((error as Error).message);
    }
  }

  /** Applies the retention limits by removing the oldest files. */
  async drop({ maxBytes, maxAgeMs }: Retention, nowMs: number): Promise<void> {
    const lowestHeldSeq = Math.min(...[...this.#retentionHolds].map(({ fromSeq }) => fromSeq));
    let retainedBytes = this.sizeBytes;
    let firstSeq: number | undefined;
    // Measure file ages from the newest file's timestamp if it is behind our clock. Entry
    // timestamps lag after the leader's machine is suspended, which would expire files too early.
    const asOfMs = Math.min(nowMs, this.#files.at(-1)?.wallMs ?? nowMs);
    // Always keep the newest file, whose name records where the archive ends.
    for (const [index, oldestFile] of this.#files.slice(0, -1).entries()) {
      const isTooLarge = maxBytes !== undefined && retainedBytes > maxBytes;
      const isTooOld = maxAgeMs !== undefined && asOfMs - oldestFile.wallMs > maxAgeMs;
      // A file held by a reader can wait: retention runs again after the next snapshot.
      if ((!isTooLarge && !isTooOld) || oldestFile.lastSeq >= lowestHeldSeq) break;
      retainedBytes -= oldestFile.sizeBytes;
      firstSeq = this.#files[index + 1]?.firstSeq;
    }
    if (firstSeq === undefined) return;
    // Update the manifest first, so that a crash during removal does not look like data loss.
    this.#saveManifest({ ...this.#manifest, firstSeq });
    await this.#removeBefore(firstSeq);
  }

  /** Removes files oldest first, so that a crash leaves no gap. */
  async #removeBefore(firstSeq: number): Promise<void> {
    const { remove, syncDirectory } = this.#fileSystem.inBackground;
    for (let oldestFile = this.#files[0]; oldestFile !== undefined; oldestFile = this.#files[0]) {
      if (oldestFile.lastSeq >= firstSeq) return;
      this.#files.shift();
      await remove(oldestFile.path);
      await syncDirectory(this.#directory);
    }
  }

  async #beginFile(firstSeq: number): Promise<PendingFile> {
    const path = join(this.#directory, temporaryName);
    this.#fileSystem.remove(path);
    const file = await this.#fileSystem.openLogFile(path);
    this.#pendingFile = { path, file, firstSeq, frames: new FrameWriter(file, archiveMagic) };
    return this.#pendingFile;
  }

  async #finishFile(
    pendingFile: PendingFile,
    lastBatch: ArchivedBatch,
    throughIndex: number,
  ): Promise<ArchiveFile> {
    const { file, frames, firstSeq } = pendingFile;
    await frames.flush();
    await file.datasync();
    await file.close();
    const { wallMs } = lastBatch;
    const lastSeq = lastBatch.firstSeq + lastBatch.count - 1;
    const name = `entries-${throughIndex}-${firstSeq}-${lastSeq}-${wallMs}.jrn`;
    const path = join(this.#directory, name);
    await this.#fileSystem.inBackground.rename(pendingFile.path, path);
    this.#pendingFile = undefined;
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    const { sizeBytes } = frames;
    return { path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes };
  }
}

type PendingFile = {
  readonly path: string;
  readonly file: LogFile;
  readonly firstSeq: number;
  readonly frames: FrameWriter;
};

function assertContiguous({ firstSeq }: ArchivedBatch, lastBatch: ArchivedBatch): void {
  const nextSeq = lastBatch.firstSeq + lastBatch.count;
  if (firstSeq !== nextSeq)
    throw new Error(`expected journal entry ${nextSeq}, but found ${firstSeq}`);
}

const parseFileName = (name: string): number[] | undefined =>
  archiveNamePattern.exec(name)?.slice(1).map(Number);
