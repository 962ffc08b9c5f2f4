import { join } from 'node:path';
import { assert } from '../../common/assert.ts';
import { ReaderHolds } from '../../common/collections/reader-holds.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { BatchSelection } from '../../common/journal-filter.ts';
import { findGaps, type SeqRange } from '../../common/seq-range.ts';
import { type BatchChunk, readChunks } from '../../formats/batch-chunks.ts';
import { type HiddenEntryRemover, type JournalFloor, limitFloor } from '../../formats/deletion.ts';
import {
  type ArchivedBatch,
  type BatchExtent,
  skipEntriesBefore,
} from '../../formats/journal-batch.ts';
import { type FileSystem, isOutOfSpace } from '../fs/file-system.ts';
import { requireFreeSpace } from '../fs/free-space.ts';
import type { ArchiveManifest, TrimState } from '../metadata/metadata-document.ts';
import { type ArchiveFile, nameDamagedFiles, requireFile } from './archive-file.ts';
import { ArchiveFileSet } from './archive-file-set.ts';
import {
  type ArchiveManifestStore,
  computeManifest,
  createMemoryManifestStore,
} from './archive-manifest.ts';
import { ArchiveMender } from './archive-mender.ts';
import { type ArchiveOptions, defaultArchiveOptions } from './archive-options.ts';
import { ArchiveWriter, temporaryName, type WriteOptions } from './archive-writer.ts';
import { inWholeLogEntries } from './broken-transfer.ts';

/*
 * Journal batches are copied to archive files before the log is compacted. A file gets its final
 * name once it is durable and verified, and is then immutable. The name encodes the range it contains.
 */

/** A rewrite absorbs a preceding file below this share of a full one, so that trims leave few files. */
const smallFileShare = 1 / 16;

/** Learns of the problems that the archive overcomes by itself. */
export type ArchiveListener = {
  /** The archive replaces that index file. */
  readonly indexDamaged?: (path: string) => void;
  /** A new file has plain frames in place of some blocks. */
  readonly compressionFailed?: (error: Error) => void;
};

/** Entries from a peer, a backup or another directory. */
export type ReceivedJournal = {
  readonly batches: AsyncIterable<ArchivedBatch>;
  /** The log index and the last entry of the state that they belong to. */
  readonly throughIndex: number;
  readonly lastSeq: number;
  /** Permits the deletion of older entries, if the batches do not continue them. */
  readonly floor: JournalFloor;
  /** Whether to empty the archive first, because a diverged server cannot trust it. */
  readonly replacesAll?: boolean;
  /** Whether the source leaves out the entries that it lacks. They are then missing here too. */
  readonly mayHaveGaps?: boolean;
};

/**
 * Stores journal entries compacted out of the log. A manifest records the expected range, so a lost
 * file or a damaged frame shows up as a gap and its sequence numbers are never reassigned.
 */
export class JournalArchive {
  readonly mender: ArchiveMender;
  /** The size of a full file without compression. */
  readonly fileMaxBytes: number;
  readonly #manifestStore: ArchiveManifestStore;
  readonly #fileSet: ArchiveFileSet;
  #manifest: ArchiveManifest;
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
  #expiredBefore = 1;
  /** The highest floor so far, and the highest committed one. */
  #deletableBefore: number;
  #committedBefore: number;
  listener: ArchiveListener = {};

  /** Opens the archive. It deletes no entry before the first `drop`, because the start may yet be refused. */
  constructor(
    fileSystem: FileSystem,
    directory: string,
    store: ArchiveManifestStore = createMemoryManifestStore(),
    givenOptions: Partial<ArchiveOptions> = {},
  ) {
    const options = { ...defaultArchiveOptions, ...givenOptions };
    this.#writer = new ArchiveWriter(fileSystem, directory, {
      ...options,
      onCompressionFailed: error => this.listener.compressionFailed?.(error),
    });
    this.fileMaxBytes = options.fileMaxBytes;
    fileSystem.remove(join(directory, temporaryName));
    this.#committedBefore = store.archiveFloor?.committedBefore ?? 1;
    this.#deletableBefore = this.#committedBefore;
    this.#fileSet = new ArchiveFileSet(fileSystem, directory, {
      ...options,
      committedBefore: this.#committedBefore,
      takeIndex: file => this.#writer.takeIndex(file),
      onDamagedRun: path => this.listener.indexDamaged?.(path),
    });
    this.#manifestStore = store;
    this.#manifest = computeManifest(this.files, store.archiveFloor);
    this.mender = new ArchiveMender({
      fileSet: this.#fileSet,
      writer: this.#writer,
      enqueue: run => this.#enqueue(run),
      requireRoom(bytes) {
        // A few frames may take the reserve, because a purge cannot free a damaged file.
        if (bytes > smallFileShare * options.fileMaxBytes)
          requireFreeSpace(fileSystem, directory, { bytes, reserveBytes: options.getKeptBytes() });
      },
      getBounds: () => ({
        firstSeq: this.#deletedBefore,
        lastSeq: this.lastSeq,
        throughIndex: this.throughIndex,
      }),
    });
  }

  /** Takes the feature level of a committed state, which decides the format of new files. */
  adoptLevel(level: number): void {
    this.#writer.compresses ||= level >= featureLevels.compressedArchive;
  }

  /**
   * Indexes the present and all later files in the background, instead of at their first read.
   * Resolves once no such work is due, and never rejects.
   */
  indexAhead(): Promise<void> {
    return this.#fileSet.index.maintain();
  }

  close(): Promise<void> {
    return this.#fileSet.index.close();
  }

  #saveManifest(manifest: ArchiveManifest): Promise<void> {
    assert(manifest.firstSeq <= manifest.lastSeq + 1, 'the archive must not start beyond its end');
    assert(
      manifest.lastSeq >= (this.files.at(-1)?.lastSeq ?? 0),
      'the manifest must cover every archive file',
    );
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

  /** Returns the ranges from `firstSeq` on that the archive should contain, but cannot read. */
  findMissing(firstSeq = Math.max(this.#manifest.firstSeq, this.#expiredBefore)): SeqRange[] {
    return findGaps({ firstSeq, lastSeq: this.lastSeq }, this.listReadable());
  }

  /** Lists the ranges that the files hold, apart from their known damage. */
  listReadable(): readonly SeqRange[] {
    return this.#fileSet.listReadable();
  }

  /** Entries before this one must not be served or restored, although files may still hold them. */
  get expiredBefore(): number {
    return this.#expiredBefore;
  }

  /** A committed state hides the entries before this one. After a restart, the applied state may not yet. */
  get committedBefore(): number {
    return this.#committedBefore;
  }

  /** Whether a file holds an entry before `seq`. */
  holdsEntriesBefore(seq: number): boolean {
    return [...this.files.slice(0, 1), ...this.#fileSet.spares].some(file => file.firstSeq < seq);
  }

  /** The files in sequence order, including the damaged ones. */
  get files(): readonly ArchiveFile[] {
    return this.#fileSet.listed;
  }

  isDamaged(file: ArchiveFile): boolean {
    return this.#fileSet.findDamage(file) !== undefined;
  }

  get sizeBytes(): number {
    return this.files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** Names of damaged files, plus a name pattern for each missing range that has no file. */
  nameDamagedFiles(missing = this.findMissing()): string[] {
    return nameDamagedFiles(this.#fileSet.damaged, missing);
  }

  /**
   * Appends ordered batches and marks the log as archived up to `throughIndex`. Skips batches that
   * are already present, since they may have been fetched from another server.
   */
  add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    return this.#enqueue(() => this.#add(batches, { throughIndex }));
  }

  /**
   * Like `add`, but keeps the whole log entries before a failure of the source. If the batches begin
   * later, the entries in between are missing unless the floor covers them.
   */
  receive(journal: ReceivedJournal): Promise<void> {
    const { batches, throughIndex, lastSeq, floor, replacesAll, mayHaveGaps } = journal;
    return this.#enqueue(async () => {
      if (replacesAll) await this.#clear();
      await this.#add(
        beforeFirst(inWholeLogEntries(batches), batch =>
          this.#advanceTo(batch?.firstSeq ?? lastSeq + 1, floor),
        ),
        { throughIndex, mayHaveGaps },
      );
      if (mayHaveGaps) await this.#skip({ lastSeq, throughIndex });
    });
  }

  async #advanceTo(seq: number, floor: JournalFloor): Promise<void> {
    if (Math.min(seq, floor.before) > this.lastSeq + 1) {
      this.expireBefore(limitFloor(floor, seq));
      await this.#drop();
    }
    // An empty archive has nothing to delete, and adopts the start of its source.
    if (seq > this.lastSeq + 1 && this.lastSeq < this.#manifest.firstSeq)
      await this.#saveStart(seq);
  }

  async #clear(): Promise<void> {
    await this.#fileSet.removeBefore(Number.POSITIVE_INFINITY);
    this.#throughIndex = 0;
    this.#expiredBefore = 1;
    this.#deletableBefore = 1;
    this.#committedBefore = 1;
    await this.#saveManifest(computeManifest([], undefined));
  }

  #enqueue(run: () => Promise<void>): Promise<void> {
    return this.#serialize(async () => {
      await this.#flushManifest();
      await run();
    });
  }

  #serialize(run: () => Promise<void>): Promise<void> {
    const task = this.#writeQueue
      .then(() => this.#fileSet.removeSpares(Math.max(this.#committedBefore, this.#deletedBefore)))
      .then(run)
      .catch(async (error: unknown) => {
        await this.#writer.abort().catch(() => undefined);
        throw error;
      });
    this.#writeQueue = task.catch(() => undefined);
    return task;
  }

  /** Saves the manifest again, in case the last save failed on a full disk. */
  async #flushManifest(): Promise<void> {
    if (this.lastSeq > 0) await this.#saveManifest(this.#manifest);
  }

  async #add(
    batches: AsyncIterable<ArchivedBatch>,
    options: WriteOptions & { readonly throughIndex: number },
  ): Promise<void> {
    const added = skipEntriesBefore(batches, this.lastSeq + 1);
    for await (const file of this.#writer.write(added, options)) {
      assert(file.firstSeq > this.lastSeq, 'a new archive file must follow all archived entries');
      this.#fileSet.add(file);
      const { lastSeq } = file;
      await this.#saveManifest({ ...this.#manifest, lastSeq, throughIndex: file.throughIndex });
    }
    this.#throughIndex = Math.max(this.#throughIndex, options.throughIndex);
  }

  /** Protects entries from `fromSeq` on from retention until the returned function is called. */
  hold(fromSeq: number): () => void {
    return this.#retentionHolds.add(fromSeq);
  }

  watchHolds(): () => boolean {
    return this.#retentionHolds.watch();
  }

  /** Records lost journal entries as a gap, so that archiving and log compaction can continue. */
  skip(gap: SeqRange & { readonly throughIndex: number }): Promise<void> {
    return this.#enqueue(() => this.#skip(gap));
  }

  async #skip({ lastSeq, throughIndex }: Pick<ArchiveFile, 'lastSeq' | 'throughIndex'>) {
    if (lastSeq > this.lastSeq)
      await this.#saveManifest({ ...this.#manifest, lastSeq, throughIndex });
  }

  /** Takes back the uncommitted drops from `seq` on, as far as the files hold their entries. */
  async reviveFrom(seq: number): Promise<void> {
    if (seq >= Math.max(this.#manifest.firstSeq, this.#deletableBefore)) return;
    await this.#serialize(async () => {
      const lowestSeq = Math.max(seq, this.#committedBefore);
      this.#deletableBefore = Math.min(this.#deletableBefore, lowestSeq);
      this.#expiredBefore = Math.min(this.#expiredBefore, lowestSeq);
      const firstSeq = Math.max(lowestSeq, this.files[0]?.firstSeq ?? Infinity);
      if (firstSeq < this.#manifest.firstSeq) await this.#saveStart(firstSeq);
    });
  }

  /**
   * Yields batches from the one containing `fromSeq` on. Throws a CorruptFileError at a gap. With
   * `limit`, it reads ahead only as far as that many entries need.
   */
  async *read(fromSeq: number, limit?: number): AsyncGenerator<ArchivedBatch> {
    const startSeq = Math.max(fromSeq, this.#manifest.firstSeq);
    // Files are added and replaced during a long read, so each is looked up when it is needed.
    for (let nextSeq = startSeq; nextSeq <= this.lastSeq;) {
      const file = requireFile(this.files, nextSeq);
      const isWhole = limit === undefined && nextSeq <= file.firstSeq && !this.isDamaged(file);
      if (isWhole) yield* this.readFile(file);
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
    this.#fileSet.index.select(selection, count);

  listExtents(seq: number): AsyncGenerator<readonly BatchExtent[]> {
    return this.#fileSet.index.listExtents(seq);
  }

  /** Yields a file's batches. Throws a CorruptFileError at a damaged range. */
  readFile(...args: Parameters<ArchiveFileSet['read']>): AsyncGenerator<ArchivedBatch> {
    return this.#fileSet.read(...args);
  }

  /** Reads a whole file. If it is damaged, records that and returns the reason. */
  verifyFile(...args: Parameters<ArchiveFileSet['verify']>): Promise<string | undefined> {
    return this.#fileSet.verify(...args);
  }

  /** Marks the entries before a floor as expired. `drop` deletes them. */
  expireBefore(floor: JournalFloor): void {
    this.#adopt(floor);
    this.#expiredBefore = Math.max(this.#expiredBefore, floor.before);
  }

  #adopt({ before, isCommitted }: JournalFloor): void {
    this.#deletableBefore = Math.max(this.#deletableBefore, before);
    if (isCommitted) this.#committedBefore = Math.max(this.#committedBefore, before);
  }

  /** Files may lose the entries before this one. The manifest's start alone is no permission. */
  get #deletedBefore(): number {
    return Math.min(this.#manifest.firstSeq, this.#deletableBefore);
  }

  /**
   * Records that the expired entries are gone, even those that were never archived, and deletes the
   * files that hold no others. Also deletes the whole files before `floor`. Entries that a reader
   * holds wait for a later call. Needs no free disk space.
   */
  drop(floor?: JournalFloor): Promise<void> {
    return this.#serialize(() => this.#drop(floor));
  }

  async #drop(floor?: JournalFloor): Promise<void> {
    if (floor !== undefined) this.#adopt(floor);
    const lowestHeldSeq = this.#retentionHolds.lowest;
    const limit = Math.min(floor?.before ?? 1, lowestHeldSeq);
    const fileStart = this.files.findLast(file => file.firstSeq <= limit)?.firstSeq ?? 1;
    const firstSeq = Math.max(fileStart, Math.min(this.#expiredBefore, lowestHeldSeq));
    assert(firstSeq <= this.#deletableBefore, 'the archive must drop no entry above its floor');
    try {
      // Update the manifest first, so that a crash during removal does not look like data loss.
      if (firstSeq > this.#manifest.firstSeq) await this.#saveStart(firstSeq);
    } catch (error) {
      // The removal frees the space that the manifest needs.
      if (!isOutOfSpace(error)) throw error;
    }
    await this.#fileSet.removeBefore(this.#deletedBefore);
    await this.#flushManifest();
  }

  #saveStart(firstSeq: number): Promise<void> {
    const lastSeq = Math.max(this.lastSeq, firstSeq - 1);
    const committedBefore = Math.min(this.#committedBefore, firstSeq);
    return this.#saveManifest({ ...this.#manifest, firstSeq, lastSeq, committedBefore });
  }

  /** If the oldest file starts with dropped entries, replaces it with a copy that lacks them. */
  rewriteOldestFile(): Promise<void> {
    return this.#enqueue(async () => {
      const [file] = this.files;
      const firstSeq = this.#deletedBefore;
      if (file === undefined || file.firstSeq >= firstSeq) return;
      await this.#replace([file], { ...file, firstSeq }, this.readFile(file, firstSeq));
    });
  }

  /** Replaces the file that holds entry `seq` by a copy without its hidden entries. */
  rewrite(seq: number, removeHidden: HiddenEntryRemover): Promise<void> {
    return this.#enqueue(async () => {
      if (seq < this.#manifest.firstSeq) return;
      const file = requireFile(this.files, seq);
      const small = this.files.find(
        other =>
          other.lastSeq === file.firstSeq - 1 &&
          other.plainBytes < smallFileShare * this.fileMaxBytes &&
          !this.isDamaged(other),
      );
      const originals = small === undefined ? [file] : [small, file];
      // Their holes stay apart for now, because a transfer of a snapshot may end between them.
      const parts = originals.map(original => removeHidden(this.readFile(original)));
      const copy = { ...file, firstSeq: (small ?? file).firstSeq, wallMs: file.wallMs + 1 };
      await this.#replace(originals, copy, concatenate(parts));
    });
  }

  async #replace(
    originals: readonly ArchiveFile[],
    name: ArchiveFile,
    batches: AsyncIterable<ArchivedBatch>,
  ): Promise<void> {
    const kept = skipEntriesBefore(batches, name.firstSeq);
    for await (const copy of this.#writer.write(kept, { name }))
      await this.#fileSet.replace(originals, copy);
  }

  get purgedTrim(): number {
    return this.#manifest.purgedTrim ?? 0;
  }

  setPurgedTrim(purgedTrim: number): Promise<void> {
    return this.#serialize(() => this.#saveManifest({ ...this.#manifest, purgedTrim }));
  }

  /** The latest state whose trims the files reflect. It can be later than the server's own. */
  get holesState(): TrimState | undefined {
    return this.#manifest.holesState;
  }

  /** Must resolve before a hole of `state` is written. The source of a running write may call it. */
  raiseHolesState(state: TrimState): Promise<void> {
    const known = this.holesState ?? state;
    const isLater = state.index > known.index && state.trimMark !== known.trimMark;
    // An unchanged manifest is saved too, in case its last save failed.
    return this.#saveManifest({ ...this.#manifest, holesState: isLater ? state : known });
  }

  /** The files whose hidden entries cannot be deleted until a repair has completed them. */
  get corruptRanges(): readonly SeqRange[] {
    return [...this.#fileSet.damaged, ...this.#fileSet.spares];
  }
}

/** Runs `prepare` before the first item, or without an item if there is none. */
async function* beforeFirst<Item>(
  items: AsyncIterable<Item>,
  prepare: (first?: Item) => Promise<void>,
): AsyncGenerator<Item> {
  let isPrepared = false;
  for await (const item of items) {
    if (!isPrepared) await prepare(item);
    isPrepared = true;
    yield item;
  }
  if (!isPrepared) await prepare();
}

async function* concatenate<Item>(parts: readonly AsyncIterable<Item>[]): AsyncGenerator<Item> {
  for (const part of parts) yield* part;
}
