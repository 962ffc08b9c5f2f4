import { assert } from '../../common/assert.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry, LogIndex, Position } from '../../consensus/state/types.ts';
import { type FileSystem, isOutOfSpace, type LogFile } from '../fs/file-system.ts';
import { CorruptFileError } from '../fs/frames.ts';
import { RangeReader } from '../fs/range-reader.ts';
import type { FileRange } from '../fs/read-thread-client.ts';
import {
  type LogStore,
  type LogStoreListener,
  type PayloadPart,
  slicePayload,
} from '../log-store.ts';
import { findSegmentCorruption, type LogCorruption } from './check-log.ts';
import { GroupEncoder } from './group-encoder.ts';
import type { LogTail } from './log-tail.ts';
import { WatermarkTracker } from './log-watermark.ts';
import { recordHeaderBytes } from './record.ts';
import { type OpenedFiles, type RecoverOptions, recoverLog } from './recover-log.ts';
import {
  createSegment,
  findEntryOffset,
  findGroupCommitEnd,
  findTruncationPoint,
  preallocateBytes,
  readSegment,
  type Segment,
  truncateSegment,
  writeDurably,
  writeMarker,
} from './segment.ts';

/** Idle time after which the log appends an unsynced marker record with its last durable index. */
const markerDelayMs = 100;
/** Retry interval on a full disk. The log fails if its backlog exceeds `backlogMaxBytes`. */
const diskFullRetryMs = 500;
const backlogMaxBytes = 256 * mebibyte;

export type WriteAheadLogOptions = RecoverOptions & {
  readonly listener: LogStoreListener;
  /** A new segment is started once the current one reaches this size. */
  readonly segmentMaxBytes: number;
};

export type OpenedLog = Omit<OpenedFiles, 'segments' | 'tail'> & {
  readonly log: WriteAheadLog;
};

type DiskTask =
  | { readonly type: 'write'; readonly entries: Entry[]; readonly logGeneration: number }
  | { readonly type: 'seal' }
  | { readonly type: 'truncate'; readonly fromIndex: number; readonly logGeneration: number }
  | { readonly type: 'reset'; readonly baseIndex: number; readonly logGeneration: number };

/**
 * The on-disk Raft log: segment files of checksummed records, written with group commit. One write
 * is in flight at a time; entries appended meanwhile share the next sync. A truncation is made
 * durable before any later entry is written, so removed entries can never reappear.
 */
export class WriteAheadLog implements LogStore {
  readonly #options: WriteAheadLogOptions;
  readonly #segments: Segment[];
  readonly #tail: LogTail;
  readonly #encoder = new GroupEncoder();
  readonly #partReader: RangeReader;
  #durableIndex: number;
  #generation = 0;
  #diskTasks: DiskTask[] = [];
  #activeDrain: Promise<void> | undefined;
  #hasFailed = false;
  #isClosed = false;
  #syncCount = 0;
  /**
   * The snapshot index at which the log was last cleared. Older segments may still await deletion.
   */
  #resetIndex = 0;
  /**
   * Changes on each truncation or reset, so that a corruption scan can detect concurrent removal.
   */
  #removalVersion = 0;
  /** Resolves when all in-flight file reads have finished. */
  #activeReads: Promise<unknown> = Promise.resolve();
  #markerTimer: NodeJS.Timeout | undefined;
  readonly #watermark: WatermarkTracker;

  private constructor(options: WriteAheadLogOptions, segments: Segment[], tail: LogTail) {
    this.#options = options;
    this.#segments = segments;
    this.#tail = tail;
    this.#partReader = new RangeReader(options.fileSystem);
    this.#durableIndex = tail.lastIndex;
    this.#watermark = new WatermarkTracker(options.watermarkStore);
  }

  /** Opens a directory's log, repairs it where possible, and returns the recovered state. */
  static async open(options: WriteAheadLogOptions): Promise<OpenedLog> {
    const openFiles = new Set<LogFile>();
    try {
      const { segments, tail, ...recovery } = await recoverLog(options, openFiles);
      return { log: new WriteAheadLog(options, segments, tail), ...recovery };
    } catch (error) {
      for (const file of openFiles) await file.close();
      throw error;
    }
  }

  get firstIndex(): LogIndex {
    const firstIndex = this.#segments[0]?.firstIndex ?? this.#durableIndex + 1;
    return Math.max(firstIndex, this.#resetIndex + 1) as LogIndex;
  }

  get lastIndex(): LogIndex {
    return this.#tail.lastIndex as LogIndex;
  }

  /** Number of syncs since opening, which shows how well group commit batches appends. */
  get syncCount(): number {
    return this.#syncCount;
  }

  get files(): readonly Readonly<Segment>[] {
    return this.#segments;
  }

  /** Verifies the durable part of every segment and yields those that are corrupt. */
  async *findCorruption(fileSystem: Pick<FileSystem, 'openToRead'>): AsyncGenerator<LogCorruption> {
    const { directoryId } = this.#options;
    for (const segment of [...this.#segments]) {
      const { path, firstIndex, endOffset } = segment;
      const removalVersion = this.#removalVersion;
      const problem = await findSegmentCorruption(fileSystem, {
        path,
        directoryId,
        firstIndex,
        endOffset,
      });
      const segmentIndex = this.#segments.indexOf(segment);
      // Ignore problems caused by a concurrent compaction or truncation.
      if (problem === undefined || segmentIndex < 0 || removalVersion !== this.#removalVersion)
        continue;
      yield { path, why: problem, nextFirstIndex: this.#segments[segmentIndex + 1]?.firstIndex };
    }
  }

  append(entries: readonly Entry[], logGeneration: number): void {
    this.#generation = logGeneration;
    for (const entry of entries) {
      assert(entry.index === this.#tail.lastIndex + 1, 'the log must have no gaps');
      this.#tail.push(entry);
    }
    const lastTask = this.#diskTasks.at(-1);
    if (lastTask?.type === 'write' && lastTask.logGeneration === logGeneration) {
      for (const entry of entries) lastTask.entries.push(entry);
    } else {
      this.#diskTasks.push({ type: 'write', entries: [...entries], logGeneration });
    }
    this.#startDrain();
  }

  truncate(fromIndex: LogIndex, logGeneration: number): void {
    assert(fromIndex >= this.firstIndex, 'a truncation must stay within the log');
    this.#generation = logGeneration;
    this.#tail.truncate(fromIndex);
    this.#diskTasks.push({ type: 'truncate', fromIndex, logGeneration });
    this.#startDrain();
  }

  reset({ index }: Position, logGeneration: number): void {
    this.#generation = logGeneration;
    this.#resetIndex = index;
    this.#tail.reset(index);
    this.#diskTasks.push({ type: 'reset', baseIndex: index, logGeneration });
    this.#startDrain();
  }

  /**
   * Removes segments that end before `index`. Returns the first remaining index, or undefined if
   * nothing was removed. Callers must no longer read at or before the returned index.
   */
  async compact(index: LogIndex): Promise<LogIndex | undefined> {
    const { fileSystem, directory } = this.#options;
    const { remove, syncDirectory } = fileSystem.inBackground;
    const baseIndex = this.#resetIndex;
    const firstIndex = this.#findFirstKeptIndex(index);
    await this.#advanceWatermark(firstIndex);
    if (firstIndex === undefined || this.#findFirstKeptIndex(firstIndex) === undefined)
      return undefined;
    let [oldestSegment, nextSegment] = this.#segments;
    while (
      oldestSegment !== undefined &&
      nextSegment !== undefined &&
      nextSegment.firstIndex <= firstIndex
    ) {
      this.#segments.shift();
      this.#retireSegment(oldestSegment);
      // Remove the oldest first, so that a crash leaves no gap.
      await remove(oldestSegment.path);
      this.#partReader.release(oldestSegment.path);
      await syncDirectory(directory);
      [oldestSegment, nextSegment] = this.#segments;
    }
    // Report no compaction if a snapshot installation has cleared the log in the meantime.
    return baseIndex === this.#resetIndex ? this.firstIndex : undefined;
  }

  /** Returns where the log would start after a compaction, if that would remove a segment. */
  #findFirstKeptIndex(index: number): number | undefined {
    const [oldestSegment, ...others] = this.#segments;
    // Segments from before a reset are already being removed.
    if (this.#isClosed || (oldestSegment?.firstIndex ?? 0) <= this.#resetIndex) return undefined;
    return others.findLast(({ firstIndex }) => firstIndex <= index)?.firstIndex;
  }

  #advanceWatermark(firstIndex?: number): Promise<void> {
    return this.#watermark.advance(() => this.#durableIndex, firstIndex);
  }

  /** Starts a new segment after the entries appended so far, unless the disk is full. */
  seal(): void {
    this.#diskTasks.push({ type: 'seal' });
    this.#startDrain();
  }

  /** Like `compact`, but also removes a segment that ends at `index`. Returns the new base index. */
  async dropThrough(index: LogIndex): Promise<LogIndex | undefined> {
    const firstIndex = await this.compact((index + 1) as LogIndex);
    return firstIndex === undefined ? undefined : (Math.min(firstIndex, index) as LogIndex);
  }

  /** Closes a segment once in-flight reads have finished. */
  #retireSegment(segment: Segment): void {
    this.#activeReads = this.#activeReads.then(() => segment.file.close()).catch(() => undefined);
  }

  async read(range: Parameters<LogStore['read']>[0]): Promise<readonly Entry[]> {
    const cachedEntries = this.#tail.read(range);
    if (cachedEntries !== undefined) return cachedEntries;
    // Return nothing after a close or reset, so that a closed file is not mistaken for corruption.
    if (this.#isClosed || range.fromIndex <= this.#resetIndex) return [];
    const segment = this.#segments.findLast(({ firstIndex }) => firstIndex <= range.fromIndex);
    if (segment === undefined) return [];
    const generation = this.#generation;
    // Stop where the cache begins: the files may still contain entries awaiting truncation.
    const throughIndex = Math.min(range.throughIndex, this.#tail.firstIndex - 1);
    const pendingRead = readSegment(segment, { ...range, throughIndex }).catch((error: Error) => {
      this.#fail(error);
      return [];
    });
    this.#activeReads = Promise.all([this.#activeReads, pendingRead]).then(() => undefined);
    const entries = await pendingRead;
    if (generation !== this.#generation) return [];
    if (entries[0]?.index !== range.fromIndex) {
      this.#fail(new CorruptFileError(`${segment.path} has lost entry ${range.fromIndex}`));
      return [];
    }
    return entries;
  }

  async readParts(parts: readonly PayloadPart[]): Promise<readonly (Uint8Array | undefined)[]> {
    const contents = parts.map(part => slicePayload(this.#tail.entryAt(part.index), part));
    const [ranges, slots]: [FileRange[], number[]] = [[], []];
    for (let slot = 0; slot < parts.length && !this.#isClosed; slot += 1) {
      if (contents[slot] !== undefined) continue;
      const { index, offset, sizeBytes } = parts[slot] as PayloadPart;
      const segment = this.#segments.findLast(({ firstIndex }) => firstIndex <= index);
      if (segment === undefined || index > segment.lastIndex || index <= this.#resetIndex) continue;
      const payloadOffset = findEntryOffset(segment, index) + recordHeaderBytes;
      ranges.push({ path: segment.path, offset: payloadOffset + offset, sizeBytes });
      slots.push(slot);
    }
    const stored = await this.#partReader.read(ranges).catch(() => []);
    for (let at = 0; at < slots.length; at += 1) contents[slots[at] ?? 0] = stored[at];
    return contents;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#markerTimer);
    await this.#activeDrain;
    await this.#activeReads;
    this.#partReader.releaseAll();
    if (!this.#hasFailed) await this.#recordDurableIndex().catch(() => undefined);
    for (const { file } of this.#segments) await file.close();
  }

  /** Closes the log without writing to the data directory, after a start has been refused. */
  abort(): Promise<void> {
    this.#hasFailed = true;
    return this.close();
  }

  /**
   * Persists the last durable index, so that the next startup can detect lost entries. If this
   * write fails, the log itself is still valid.
   */
  async #recordDurableIndex(): Promise<void> {
    await this.#writeMarker();
    await this.#advanceWatermark();
  }

  #startDrain(): void {
    if (this.#activeDrain !== undefined || this.#hasFailed || this.#isClosed) return;
    this.#activeDrain = this.#drain()
      .catch((error: Error) => this.#fail(error))
      .finally(() => {
        this.#activeDrain = undefined;
        // New work may have been queued just after the drain loop ended.
        if (this.#diskTasks.length > 0) this.#startDrain();
        else if (!this.#hasFailed && !this.#isClosed) this.#scheduleMarker();
      });
  }

  #fail(error: Error): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#diskTasks = [];
    // Never retry: a failed fsync marks the pages clean, so a second one would falsely succeed.
    this.#options.listener.failed(error);
  }

  async #drain(): Promise<void> {
    for (let task = this.#diskTasks.shift(); task !== undefined; task = this.#diskTasks.shift()) {
      if (this.#hasFailed) return;
      if (task.type === 'write') await this.#write(task.entries);
      else if (task.type === 'seal') await this.#seal();
      else await this.#remove(task);
      this.#reportDurable();
    }
  }

  get #hasOnlyWrites(): boolean {
    return this.#diskTasks.every(({ type }) => type === 'write' || type === 'seal');
  }

  /** Reports the durable index, unless a queued truncation or reset has made it stale. */
  #reportDurable(): void {
    if (this.#hasFailed) return;
    const index = Math.min(this.#durableIndex, this.#tail.lastIndex) as LogIndex;
    if (this.#hasOnlyWrites && index > 0) this.#options.listener.persisted(this.#generation, index);
  }

  async #write(entries: readonly Entry[]): Promise<void> {
    let groupStartOffset = 0;
    while (groupStartOffset < entries.length && !this.#isClosed) {
      const groupEndOffset = findGroupCommitEnd(entries, groupStartOffset);
      if (!(await this.#tryWriteGroup(entries.slice(groupStartOffset, groupEndOffset)))) continue;
      groupStartOffset = groupEndOffset;
      if (groupStartOffset < entries.length) this.#reportDurable();
    }
  }

  /** Writes and syncs a batch of entries. On a full disk, waits and returns false for a retry. */
  async #tryWriteGroup(entries: readonly Entry[]): Promise<boolean> {
    try {
      // Usually nothing is awaited here, so the disk works while the host applies earlier entries.
      const segment = this.#findOpenSegment() ?? (await this.#rollOver(entries[0]?.index ?? 0));
      await this.#writeGroup(segment, entries);
      return true;
    } catch (error) {
      // The cluster keeps replicating to this server, so bound the backlog held in memory.
      if (!isOutOfSpace(error) || this.#tail.sizeBytes > backlogMaxBytes) throw error;
      await new Promise(resolve => setTimeout(resolve, diskFullRetryMs));
      return false;
    }
  }

  async #writeGroup(segment: Segment, entries: readonly Entry[]): Promise<void> {
    const { bytes, lastCrc } = this.#encoder.encode(segment, entries, this.#durableIndex);
    const startedAtMs = performance.now();
    await writeDurably(segment, bytes);
    this.#syncCount += 1;
    this.#options.listener.synced?.(performance.now() - startedAtMs);
    segment.endOffset += bytes.length;
    segment.lastCrc = lastCrc;
    segment.lastIndex = entries.at(-1)?.index ?? segment.lastIndex;
    segment.filledBytes = Math.max(segment.filledBytes, segment.endOffset);
    this.#durableIndex = segment.lastIndex;
    // Keep the entries cached if a truncation or reset is queued: their indexes may already belong
    // to replacement entries that are not on disk yet.
    if (this.#hasOnlyWrites) this.#tail.release(this.#durableIndex);
  }

  /** Returns the last segment, unless it is full. */
  #findOpenSegment(): Segment | undefined {
    const segment = this.#segments.at(-1);
    return segment && segment.endOffset < this.#options.segmentMaxBytes ? segment : undefined;
  }

  #rollOver(index: number): Promise<Segment> {
    return this.#addSegment(index, Math.min(preallocateBytes, this.#options.segmentMaxBytes));
  }

  async #seal(): Promise<void> {
    const firstIndex = this.#durableIndex + 1;
    if (this.#segments.at(-1)?.firstIndex === firstIndex) return;
    await this.#addSegment(firstIndex, 0).catch((error: unknown) => {
      if (!isOutOfSpace(error)) throw error;
    });
  }

  async #addSegment(firstIndex: number, preallocateBytes: number): Promise<Segment> {
    const { fileSystem, directory, directoryId } = this.#options;
    const options = { firstIndex, directoryId, preallocateBytes };
    const segment = await createSegment(fileSystem, directory, options);
    this.#segments.push(segment);
    this.#recordNewestSegment();
    return segment;
  }

  /** Writes do not wait for this. The watermark may understate the log, also on a full disk. */
  #recordNewestSegment(): void {
    const removalVersion = this.#removalVersion;
    this.#watermark
      .afterRollover(this.#segments, () => removalVersion === this.#removalVersion)
      .catch((error: Error) => isOutOfSpace(error) || this.#fail(error));
  }

  async #remove(task: Exclude<DiskTask, { type: 'write' | 'seal' }>): Promise<void> {
    this.#removalVersion += 1;
    if (task.type === 'truncate') await this.#truncateFiles(task.fromIndex);
    else await this.#clear(task.baseIndex);
    this.#removalVersion += 1;
    // The truncation may have cancelled the record of a segment that it has kept.
    if (this.#segments.length > 0) this.#recordNewestSegment();
  }

  /** Truncates the log on disk, newest segment first, so that a crash leaves a valid prefix. */
  async #truncateFiles(fromIndex: number): Promise<void> {
    this.#watermark.beforeTruncate(fromIndex, this.#segments);
    // Lower the durable index before awaiting. A concurrent compaction could otherwise persist the
    // old value, and the truncated entries would look lost at the next start.
    this.#durableIndex = Math.min(this.#durableIndex, fromIndex - 1);
    await this.#removeFilesFrom(fromIndex);
    const segment = this.#segments.at(-1);
    if (segment !== undefined && segment.lastIndex >= fromIndex) {
      const truncationPoint = await findTruncationPoint(segment, fromIndex);
      if (truncationPoint === undefined)
        throw new Error(`entry ${fromIndex} is not in ${segment.path}`);
      segment.lastCrc = truncationPoint.previousCrc;
      segment.lastIndex = fromIndex - 1;
      await truncateSegment(segment, truncationPoint.offset);
    }
    this.#syncCount += 1;
  }

  /** Removes all segments. The log continues after a snapshot that ends at `baseIndex`. */
  async #clear(baseIndex: number): Promise<void> {
    this.#watermark.beforeClear(baseIndex);
    this.#durableIndex = baseIndex;
    await this.#removeFilesFrom(0);
  }

  async #removeFilesFrom(fromIndex: number): Promise<void> {
    const { fileSystem, directory } = this.#options;
    for (
      let lastSegment = this.#segments.at(-1);
      lastSegment !== undefined;
      lastSegment = this.#segments.at(-1)
    ) {
      if (lastSegment.firstIndex < fromIndex) break;
      // Without its only segment, the log would no longer reach the snapshot and would look lost.
      if (lastSegment.firstIndex === fromIndex && this.#segments.length === 1) break;
      this.#segments.pop();
      await this.#activeReads;
      await lastSegment.file.close();
      await fileSystem.inBackground.remove(lastSegment.path);
      this.#partReader.release(lastSegment.path);
      await fileSystem.inBackground.syncDirectory(directory);
    }
  }

  #scheduleMarker(): void {
    this.#markerTimer?.refresh();
    this.#markerTimer ??= setTimeout(() => {
      if (this.#activeDrain !== undefined || this.#isClosed || this.#hasFailed) return;
      this.#activeDrain = this.#writeMarker()
        .catch((error: Error) => this.#fail(error))
        .finally(() => {
          this.#activeDrain = undefined;
          if (this.#diskTasks.length > 0) this.#startDrain();
        });
    }, markerDelayMs).unref();
  }

  async #writeMarker(): Promise<void> {
    const segment = this.#segments.at(-1);
    const isEmpty = segment === undefined || segment.lastIndex < segment.firstIndex;
    if (!isEmpty) await writeMarker(segment, this.#durableIndex);
  }
}
