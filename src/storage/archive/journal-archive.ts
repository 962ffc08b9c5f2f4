import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { mebibyte } from '../../common/types.ts';
import { type ArchivedBatch, headerOf } from '../../formats/journal-batch.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { DamagedFile, FrameWriter } from '../fs/frames.ts';
import type { ArchiveFloor } from '../metadata/metadata-document.ts';
import { type ArchiveFile, archiveMagic, batchesIn } from './archive-file.ts';
import {
  type ArchiveFloorStore,
  floorOf,
  forgetfulFloor,
  gapsIn,
  type SeqRange,
} from './archive-manifest.ts';

/*
 * Journal batches are copied to archive files before the log is compacted. A file gets its final
 * name once it is durable and is immutable from then on. The name encodes the range it contains.
 */
const writeBytes = mebibyte;
const temporaryName = 'entries.new';
const namePattern = /^entries-(\d+)-(\d+)-(\d+)-(\d+)\.jrn$/;
export const isArchiveName = (name: string): boolean => namePattern.test(name);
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
  readonly #store: ArchiveFloorStore;
  /** The files not known to be corrupt, in sequence order. */
  #files: ArchiveFile[];
  #floor: ArchiveFloor;
  /** Maps the path of each corrupt file to its error message. */
  readonly #damaged = new Map<string, string>();
  /** May exceed the index in the newest file's name, if later log entries carried no batches. */
  #throughIndex = 0;
  /** Start positions of active readers. Retention drops nothing at or after them. */
  readonly #holds = new Set<{ readonly fromSeq: number }>();
  /** Serializes writes, so that only one file is written at a time. */
  #adding: Promise<void> = Promise.resolve();
  /** The temporary file currently being written. */
  #writing: Writing | undefined;

  private constructor(
    fileSystem: FileSystem,
    directory: string,
    files: ArchiveFile[],
    store: ArchiveFloorStore,
  ) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#files = files;
    this.#store = store;
    this.#floor = floorOf(files, store.archiveFloor);
  }

  static async open(
    fileSystem: FileSystem,
    directory: string,
    store: ArchiveFloorStore = forgetfulFloor(),
  ): Promise<JournalArchive> {
    fileSystem.remove(join(directory, temporaryName));
    const files: ArchiveFile[] = [];
    for (const name of fileSystem.list(directory)) {
      const [throughIndex, firstSeq, lastSeq, wallMs] = numbersOf(name) ?? [];
      if (throughIndex === undefined || firstSeq === undefined) continue;
      if (lastSeq === undefined || wallMs === undefined) continue;
      const path = join(directory, name);
      const file = await fileSystem.openToRead(path);
      const sizeBytes = await file.sizeBytes().finally(() => file.close());
      files.push({ path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes });
    }
    files.sort((a, b) => a.firstSeq - b.firstSeq);
    const archive = new JournalArchive(fileSystem, directory, files, store);
    if (files.length > 0) archive.#keep(archive.#floor);
    // Finish any removal that a crash interrupted.
    await archive.#removeBefore(archive.#floor.firstSeq);
    return archive;
  }

  #keep(floor: ArchiveFloor): void {
    this.#floor = floor;
    if (!isDeepStrictEqual(this.#store.archiveFloor, floor)) {
      this.#store.update({ archiveFloor: floor });
    }
  }

  /** Every journal entry up to this log index has been archived or dropped by retention. */
  get throughIndex(): number {
    return Math.max(this.#throughIndex, this.#floor.throughIndex);
  }

  /** The last sequence number that the archive should contain, or 0 if it is empty. */
  get lastSeq(): number {
    return this.#floor.lastSeq;
  }

  /** The oldest retained sequence number, even if its file is lost. Undefined for a new archive. */
  get firstSeq(): number | undefined {
    return this.#floor.lastSeq === 0 ? undefined : this.#floor.firstSeq;
  }

  /** Ranges that the archive should contain but that are not in any readable file. */
  get missing(): readonly SeqRange[] {
    return this.lastSeq === 0 ? [] : gapsIn(this.#floor, this.#files);
  }

  get files(): readonly ArchiveFile[] {
    return this.#files;
  }

  get sizeBytes(): number {
    return this.#files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** Names of corrupt files, plus a name pattern for each missing range that has no file. */
  get damagedFiles(): readonly string[] {
    const names = [...this.#damaged.keys()].map(path => basename(path));
    const isNamed = ({ firstSeq, lastSeq }: SeqRange): boolean =>
      names.some(name => name.includes(`-${firstSeq}-${lastSeq}-`));
    const nameless = this.missing.filter(range => !isNamed(range));
    return [
      ...names,
      ...nameless.map(({ firstSeq, lastSeq }) => `entries-*-${firstSeq}-${lastSeq}-*.jrn`),
    ];
  }

  /**
   * Appends ordered batches and marks the log as archived up to `throughIndex`. Skips batches that
   * are already present, since they may have been fetched from another server.
   */
  add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    return this.#inTurn(() => this.#add(batches, throughIndex));
  }

  #inTurn(run: () => Promise<void>): Promise<void> {
    const adding = this.#adding
      .then(() => this.#noteFiles())
      .then(run)
      .catch(async (error: unknown) => {
        await this.#giveUp().catch(() => undefined);
        throw error;
      });
    this.#adding = adding.catch(() => undefined);
    return adding;
  }

  /**
   * Retries a manifest update that failed on a full disk. Recovery tolerates one unrecorded file,
   * but with two it would discard the older.
   */
  #noteFiles(): void {
    if (this.#files.length > 0) this.#keep(this.#floor);
  }

  /** Closes and deletes the temporary file after a failed write or an interrupted source. */
  async #giveUp(): Promise<void> {
    const writing = this.#writing;
    if (writing === undefined) return;
    this.#writing = undefined;
    await writing.file.close();
    await this.#fileSystem.inBackground.remove(writing.path);
  }

  async #add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    let writing: Writing | undefined;
    let last: ArchivedBatch | undefined;
    const { lastSeq } = this;
    for await (const batch of batches) {
      if (batch.firstSeq <= lastSeq) continue;
      if (last !== undefined) demandNext(batch, last);
      const isFull = writing !== undefined && writing.frames.sizeBytes > fileMaxBytes;
      // Roll over only between log entries, because the file name claims its last entry is
      // complete.
      if (isFull && writing !== undefined && last !== undefined && batch.index > last.index) {
        await this.#finishNext(writing, last, last.index);
        writing = undefined;
      }
      writing ??= await this.#begin(batch.firstSeq);
      writing.frames.add(headerOf(batch), batch.data);
      if (writing.frames.waitingBytes >= writeBytes) await writing.frames.flush();
      last = batch;
    }
    if (writing !== undefined && last !== undefined) {
      await this.#finishNext(writing, last, throughIndex);
    }
    this.#throughIndex = Math.max(this.#throughIndex, throughIndex);
  }

  /** Protects entries from `fromSeq` on from retention until the returned function is called. */
  hold(fromSeq: number): () => void {
    const hold = { fromSeq };
    this.#holds.add(hold);
    return () => {
      this.#holds.delete(hold);
    };
  }

  /**
   * Advances past lost entries. They are recorded as missing, so the log can still be compacted.
   */
  skip({ lastSeq, throughIndex }: SeqRange & { readonly throughIndex: number }): Promise<void> {
    return this.#inTurn(() => {
      if (lastSeq > this.lastSeq) this.#keep({ ...this.#floor, lastSeq, throughIndex });
      return Promise.resolve();
    });
  }

  async #finishNext(writing: Writing, last: ArchivedBatch, throughIndex: number): Promise<void> {
    const { firstSeq, lastSeq } = this.#floor;
    const added = await this.#finish(writing, last, throughIndex);
    this.#files.push(added);
    // A gap means that the source server dropped everything before this file, so do the same.
    const isApart = added.firstSeq > lastSeq + 1;
    const { lastSeq: newLastSeq } = added;
    const newFirstSeq = isApart ? added.firstSeq : firstSeq;
    this.#keep({ firstSeq: newFirstSeq, lastSeq: newLastSeq, throughIndex });
    if (isApart) await this.#removeBefore(newFirstSeq);
  }

  /** Repairs one gap. Rejects unless the batches cover it exactly. */
  fill(gap: SeqRange, batches: AsyncIterable<ArchivedBatch>): Promise<void> {
    return this.#inTurn(() => this.#fill(gap, batches));
  }

  /** Atomically appends the range that follows the archive, unless it has been added meanwhile. */
  extend(
    gap: SeqRange & { readonly throughIndex: number },
    batches: AsyncIterable<ArchivedBatch>,
  ): Promise<void> {
    return this.#inTurn(async () => {
      if (gap.firstSeq !== this.lastSeq + 1) return;
      const { lastSeq, throughIndex } = gap;
      this.#files.push(await this.#writeAll(gap, batches, throughIndex));
      this.#keep({ ...this.#floor, lastSeq, throughIndex });
    });
  }

  async #writeAll(
    gap: SeqRange,
    batches: AsyncIterable<ArchivedBatch>,
    throughIndex?: number,
  ): Promise<ArchiveFile> {
    const writing = await this.#begin(gap.firstSeq);
    let last: ArchivedBatch | undefined;
    for await (const batch of batches) {
      demandNext(batch, last ?? { ...batch, firstSeq: gap.firstSeq, count: 0 });
      writing.frames.add(headerOf(batch), batch.data);
      if (writing.frames.waitingBytes >= writeBytes) await writing.frames.flush();
      last = batch;
    }
    if (last === undefined || last.firstSeq + last.count - 1 !== gap.lastSeq) {
      throw new Error(
        `journal entries ${gap.firstSeq} to ${gap.lastSeq} were not received completely`,
      );
    }
    return this.#finish(writing, last, throughIndex ?? last.index);
  }

  async #fill(gap: SeqRange, batches: AsyncIterable<ArchivedBatch>): Promise<void> {
    const added = await this.#writeAll(gap, batches);
    this.#files = [...this.#files, added].sort((a, b) => a.firstSeq - b.firstSeq);
    for (const path of this.#damaged.keys()) {
      const [, firstSeq = 0, lastSeq = 0] = numbersOf(basename(path)) ?? [];
      if (firstSeq < gap.firstSeq || lastSeq > gap.lastSeq) continue;
      this.#damaged.delete(path);
      if (path !== added.path) await this.#fileSystem.inBackground.remove(path);
    }
  }

  /** Yields batches from the one containing `fromSeq` on. Throws a CorruptFileError at a gap. */
  async *read(fromSeq: number): AsyncGenerator<ArchivedBatch> {
    let next = Math.max(fromSeq, this.#floor.firstSeq);
    for (const file of [...this.#files]) {
      if (file.lastSeq < next) continue;
      if (file.firstSeq > next)
        throw new DamagedFile(`the file with journal entry ${next} is missing`);
      for await (const batch of this.readFile(file)) {
        const end = batch.firstSeq + batch.count;
        if (end > fromSeq) yield batch;
        next = Math.max(next, end);
      }
    }
    if (next <= this.lastSeq)
      throw new DamagedFile(`the file with journal entry ${next} is missing`);
  }

  /** Yields a file's batches. A corrupt or missing file is recorded, and the read throws. */
  async *readFile(
    file: ArchiveFile,
    fileSystem: Pick<FileSystem, 'openToRead'> = this.#fileSystem,
  ): AsyncGenerator<ArchivedBatch> {
    try {
      yield* batchesIn(fileSystem, file);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (!(error instanceof DamagedFile) && code !== 'ENOENT') throw error;
      // Retention dropped the file during the read, which is not corruption.
      if (!this.#files.includes(file)) throw error;
      this.#damaged.set(file.path, (error as Error).message);
      this.#files = this.#files.filter(one => one !== file);
      throw new DamagedFile((error as Error).message);
    }
  }

  /** Applies the retention limits by removing the oldest files. */
  async drop({ maxBytes, maxAgeMs }: Retention, nowMs: number): Promise<void> {
    const heldSeq = Math.min(...[...this.#holds].map(({ fromSeq }) => fromSeq));
    let bytes = this.sizeBytes;
    let firstSeq: number | undefined;
    // Timestamps lag after the leader's machine was suspended, so measure age from the newest one.
    const asOfMs = Math.min(nowMs, this.#files.at(-1)?.wallMs ?? nowMs);
    // Always keep the newest file, whose name records where the archive ends.
    for (const [place, oldest] of this.#files.slice(0, -1).entries()) {
      const isTooMuch = maxBytes !== undefined && bytes > maxBytes;
      const isTooOld = maxAgeMs !== undefined && asOfMs - oldest.wallMs > maxAgeMs;
      // A file held by a reader can wait: retention runs again after the next snapshot.
      if ((!isTooMuch && !isTooOld) || oldest.lastSeq >= heldSeq) break;
      bytes -= oldest.sizeBytes;
      firstSeq = this.#files[place + 1]?.firstSeq;
    }
    if (firstSeq === undefined) return;
    // Update the manifest first, so that a crash during removal does not look like data loss.
    this.#keep({ ...this.#floor, firstSeq });
    await this.#removeBefore(firstSeq);
  }

  /** Removes files oldest first, so that a crash leaves no gap. */
  async #removeBefore(firstSeq: number): Promise<void> {
    const { remove, syncDirectory } = this.#fileSystem.inBackground;
    for (let oldest = this.#files[0]; oldest !== undefined; oldest = this.#files[0]) {
      if (oldest.lastSeq >= firstSeq) return;
      this.#files.shift();
      await remove(oldest.path);
      await syncDirectory(this.#directory);
    }
  }

  async #begin(firstSeq: number): Promise<Writing> {
    const path = join(this.#directory, temporaryName);
    this.#fileSystem.remove(path);
    const file = await this.#fileSystem.openLogFile(path);
    this.#writing = { path, file, firstSeq, frames: new FrameWriter(file, archiveMagic) };
    return this.#writing;
  }

  async #finish(writing: Writing, last: ArchivedBatch, throughIndex: number): Promise<ArchiveFile> {
    const { file, frames, firstSeq } = writing;
    await frames.flush();
    await file.datasync();
    await file.close();
    const { wallMs } = last;
    const lastSeq = last.firstSeq + last.count - 1;
    const name = `entries-${throughIndex}-${firstSeq}-${lastSeq}-${wallMs}.jrn`;
    const path = join(this.#directory, name);
    await this.#fileSystem.inBackground.rename(writing.path, path);
    this.#writing = undefined;
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    const { sizeBytes } = frames;
    return { path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes };
  }
}

type Writing = {
  readonly path: string;
  readonly file: LogFile;
  readonly firstSeq: number;
  readonly frames: FrameWriter;
};

function demandNext({ firstSeq }: ArchivedBatch, last: ArchivedBatch): void {
  const next = last.firstSeq + last.count;
  if (firstSeq !== next) throw new Error(`expected journal entry ${next}, but found ${firstSeq}`);
}

const numbersOf = (name: string): number[] | undefined =>
  namePattern.exec(name)?.slice(1).map(Number);
