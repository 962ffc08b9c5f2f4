import { join } from 'node:path';
import { ReaderHolds } from '../../common/collections/reader-holds.ts';
import type { BatchSelection } from '../../common/journal-filter.ts';
import { type BatchChunk, readChunks } from '../../formats/batch-chunks.ts';
import { type HiddenEntryRemover, type JournalFloor, limitFloor } from '../../formats/deletion.ts';
import {
  type ArchivedBatch,
  type BatchExtent,
  skipEntriesBefore,
} from '../../formats/journal-batch.ts';
import { type FileSystem, isOutOfSpace } from '../fs/file-system.ts';
import type { ArchiveManifest, TrimState } from '../metadata/metadata-document.ts';
import { type ArchiveFile, nameDamagedFiles, parseRange, requireFile } from './archive-file.ts';
import { ArchiveFileSet } from './archive-file-set.ts';
import {
  type ArchiveManifestStore,
  computeManifest,
  createMemoryManifestStore,
  findGaps,
  type SeqRange,
} from './archive-manifest.ts';
import { type ArchiveOptions, defaultArchiveOptions } from './archive-options.ts';
import { ArchiveWriter, temporaryName } from './archive-writer.ts';
import { inWholeLogEntries } from './broken-transfer.ts';

/*
 * Journal batches are copied to archive files before the log is compacted. A file gets its final
 * name once it is durable and is immutable from then on. The name encodes the range it contains.
 */

/** A rewrite absorbs a preceding file below this share of a full one, so that trims leave few files. */
const smallFileShare = 1 / 16;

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
};

/**
 * Stores journal entries compacted out of the log. A manifest records the expected range, so a lost
 * or corrupt file shows up as a gap and its sequence numbers are never reassigned.
 */
export class JournalArchive {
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
  readonly #smallFileBytes: number;
  #expiredBefore = 1;
  /** The highest floor so far, and the highest committed one. */
  #deletableBefore: number;
  #committedBefore: number;
  /** Receives the path of a damaged index file, which the archive then replaces. */
  onDamagedIndex: ((path: string) => void) | undefined;

  /** Opens the archive. It deletes no entry before the first `drop`, because the start may yet be refused. */
  constructor(
    fileSystem: FileSystem,
    directory: string,
    store: ArchiveManifestStore = createMemoryManifestStore(),
    givenOptions: Partial<ArchiveOptions> = {},
  ) {
    const options = { ...defaultArchiveOptions, ...givenOptions };
    this.#writer = new ArchiveWriter(fileSystem, directory, options.fileMaxBytes);
    this.#smallFileBytes = smallFileShare * options.fileMaxBytes;
    fileSystem.remove(join(directory, temporaryName));
    this.#committedBefore = store.archiveFloor?.committedBefore ?? 1;
    this.#deletableBefore = this.#committedBefore;
    this.#fileSet = new ArchiveFileSet(fileSystem, directory, {
      ...options,
      committedBefore: this.#committedBefore,
      takeIndex: file => this.#writer.takeIndex(file),
      onDamagedRun: path => this.onDamagedIndex?.(path),
    });
    this.#manifestStore = store;
    this.#manifest = computeManifest(this.files, store.archiveFloor);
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

  /** Returns the ranges from `firstSeq` on that the archive should contain, but no readable file does. */
  findMissing(firstSeq = Math.max(this.#manifest.firstSeq, this.#expiredBefore)): SeqRange[] {
    return findGaps({ firstSeq, lastSeq: this.lastSeq }, this.files);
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
    const paths = [
      ...this.files.slice(0, 1).map(({ path }) => path),
      ...this.#fileSet.corruptPaths,
    ];
    return paths.some(path => parseRange(path).firstSeq < seq);
  }

  get files(): readonly ArchiveFile[] {
    return this.#fileSet.readable;
  }

  get sizeBytes(): number {
    return this.files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** Names of corrupt files, plus a name pattern for each missing range that has no file. */
  nameDamagedFiles(missing = this.findMissing()): string[] {
    return nameDamagedFiles(this.#fileSet.corruptPaths, missing);
  }

  /**
   * Appends ordered batches and marks the log as archived up to `throughIndex`. Skips batches that
   * are already present, since they may have been fetched from another server.
   */
  add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    return this.#enqueue(() => this.#add(batches, throughIndex));
  }

  /**
   * Like `add`, but keeps the whole log entries before a failure of the source. If the batches begin
   * later, the entries in between are missing unless the floor covers them.
   */
  receive({ batches, throughIndex, lastSeq, floor, replacesAll }: ReceivedJournal): Promise<void> {
    return this.#enqueue(async () => {
      if (replacesAll) await this.#clear();
      await this.#add(
        beforeFirst(inWholeLogEntries(batches), batch =>
          this.#advanceTo(batch?.firstSeq ?? lastSeq + 1, floor),
        ),
        throughIndex,
      );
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
      .then(() => this.#fileSet.resolveDuplicates())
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

  async #add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    const added = skipEntriesBefore(batches, this.lastSeq + 1);
    for await (const file of this.#writer.write(added, { name: { throughIndex } })) {
      this.#fileSet.add(file);
      const { lastSeq } = file;
      await this.#saveManifest({ ...this.#manifest, lastSeq, throughIndex: file.throughIndex });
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

  /**
   * Restores one file from the start of a range, so that a long repair lets other writes pass, and
   * returns its last entry. Rejects unless the range is still missing and the batches cover it exactly.
   */
  async fill(range: SeqRange, batches: AsyncIterable<ArchivedBatch>): Promise<number> {
    let lastSeq = range.lastSeq;
    await this.#enqueue(async () => {
      // Retention or a repair may have run since the caller saw the gap, and files must not overlap.
      if (!this.findMissing(this.#deletedBefore).some(gap => contains(gap, range)))
        throw new Error(
          `journal entries ${range.firstSeq} to ${range.lastSeq} are no longer missing`,
        );
      // A corrupt file stays until all its entries are replaced, and a start would find the overlap.
      const canSplitAt = (seq: number): boolean =>
        !this.corruptRanges.some(file => contains(file, { firstSeq: seq - 1, lastSeq: seq }));
      const missing = skipEntriesBefore(batches, range.firstSeq);
      for await (const file of this.#writer.write(missing, { range, canSplitAt })) {
        await this.#fileSet.addRestored(file);
        lastSeq = file.lastSeq;
        break;
      }
    });
    return lastSeq;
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
    this.#fileSet.index.select(selection, count);

  listExtents(seq: number): AsyncGenerator<readonly BatchExtent[]> {
    return this.#fileSet.index.listExtents(seq);
  }

  /** Yields a file's batches. A corrupt or missing file is recorded, and the read throws. */
  readFile(...args: Parameters<ArchiveFileSet['read']>): AsyncGenerator<ArchivedBatch> {
    return this.#fileSet.read(...args);
  }

  /** Reads a whole file. If it is corrupt, records that and returns the reason. */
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
      await this.#replace([file], { ...file, firstSeq }, this.readFile(file));
    });
  }

  /** Replaces the file that holds entry `seq` by a copy without its hidden entries. */
  rewrite(seq: number, removeHidden: HiddenEntryRemover): Promise<void> {
    return this.#enqueue(async () => {
      if (seq < this.#manifest.firstSeq) return;
      const file = requireFile(this.files, seq);
      const small = this.files.find(
        ({ lastSeq, sizeBytes }) =>
          lastSeq === file.firstSeq - 1 && sizeBytes < this.#smallFileBytes,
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
    const options = { range: name, name, canSplitAt: () => false };
    const kept = skipEntriesBefore(batches, name.firstSeq);
    for await (const copy of this.#writer.write(kept, options))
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

  get corruptRanges(): readonly SeqRange[] {
    return this.#fileSet.corruptPaths.map(parseRange);
  }
}

const contains = (outer: SeqRange, inner: SeqRange): boolean =>
  outer.firstSeq <= inner.firstSeq && inner.lastSeq <= outer.lastSeq;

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
