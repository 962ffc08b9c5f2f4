import { assert } from '../../common/assert.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry, LogIndex, Position } from '../../consensus/state/types.ts';
import { isOutOfRoom } from '../fs/disk-space.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { DamagedFile } from '../fs/frames.ts';
import type { LogStore, LogStoreListener } from '../log-store.ts';
import { findLogDamage, type LogDamage } from './check-log.ts';
import { GroupEncoder } from './group-encoder.ts';
import type { LogTail } from './log-tail.ts';
import { LogFloorKeeper } from './log-watermark.ts';
import { type OpenedFiles, type RecoverOptions, recoverLog } from './recover-log.ts';
import {
  createSegment,
  cutAt,
  fillBytes,
  findCut,
  groupEnd,
  readSegment,
  type Segment,
  writeDurably,
  writeMark,
} from './segment.ts';

/** Idle time after which the log writes a durability mark, without syncing it. */
const markDelayMs = 100;
/** Retry interval on a full disk. The log fails if its backlog exceeds `backlogMaxBytes`. */
const roomRetryMs = 500;
const waitingMaxBytes = 256 * mebibyte;

export type WriteAheadLogOptions = RecoverOptions & {
  readonly listener: LogStoreListener;
  /** A new segment is started once the current one reaches this size. */
  readonly segmentMaxBytes: number;
};

export type OpenedLog = Omit<OpenedFiles, 'segments' | 'tail'> & {
  readonly log: WriteAheadLog;
};

type Work =
  | { readonly type: 'write'; readonly entries: Entry[]; readonly logGeneration: number }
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
  #durableIndex: number;
  #generation = 0;
  #work: Work[] = [];
  #running: Promise<void> | undefined;
  #hasFailed = false;
  #isClosed = false;
  #syncCount = 0;
  /** Base index of the latest reset. Older segments may remain until the reset reaches the disk. */
  #resetIndex = 0;
  /** Incremented before and after each truncation or reset, to detect races with a scan. */
  #cutCount = 0;
  /** Resolves when all in-flight file reads have finished. */
  #reading: Promise<unknown> = Promise.resolve();
  #markTimer: NodeJS.Timeout | undefined;
  readonly #floor: LogFloorKeeper;

  private constructor(options: WriteAheadLogOptions, segments: Segment[], tail: LogTail) {
    this.#options = options;
    this.#segments = segments;
    this.#tail = tail;
    this.#durableIndex = tail.lastIndex;
    this.#floor = new LogFloorKeeper(options.floorStore);
  }

  /** Opens a directory's log, repairs it where possible, and returns the recovered state. */
  static async open(options: WriteAheadLogOptions): Promise<OpenedLog> {
    const opened = new Set<LogFile>();
    try {
      const { segments, tail, ...told } = await recoverLog(options, opened);
      return { log: new WriteAheadLog(options, segments, tail), ...told };
    } catch (error) {
      for (const file of opened) await file.close();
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

  get files(): readonly Pick<Segment, 'path' | 'endOffset'>[] {
    return this.#segments;
  }

  /** Verifies the durable part of every segment and yields those that are corrupt. */
  async *findDamage(fileSystem: Pick<FileSystem, 'openToRead'>): AsyncGenerator<LogDamage> {
    const { directoryId } = this.#options;
    for (const segment of [...this.#segments]) {
      const { path, firstIndex, endOffset } = segment;
      const cuts = this.#cutCount;
      const why = await findLogDamage(fileSystem, { path, directoryId, firstIndex, endOffset });
      const place = this.#segments.indexOf(segment);
      // Ignore problems caused by a concurrent compaction or truncation.
      if (why === undefined || place < 0 || cuts !== this.#cutCount) continue;
      yield { path, why, nextFirstIndex: this.#segments[place + 1]?.firstIndex };
    }
  }

  append(entries: readonly Entry[], logGeneration: number): void {
    this.#generation = logGeneration;
    for (const entry of entries) {
      assert(entry.index === this.#tail.lastIndex + 1, 'the log must have no gaps');
      this.#tail.push(entry);
    }
    const last = this.#work.at(-1);
    if (last?.type === 'write' && last.logGeneration === logGeneration) {
      for (const entry of entries) last.entries.push(entry);
    } else {
      this.#work.push({ type: 'write', entries: [...entries], logGeneration });
    }
    this.#start();
  }

  truncate(fromIndex: LogIndex, logGeneration: number): void {
    assert(fromIndex >= this.firstIndex, 'a truncation must stay within the log');
    this.#generation = logGeneration;
    this.#tail.truncate(fromIndex);
    this.#work.push({ type: 'truncate', fromIndex, logGeneration });
    this.#start();
  }

  reset({ index }: Position, logGeneration: number): void {
    this.#generation = logGeneration;
    this.#resetIndex = index;
    this.#tail.reset(index);
    this.#work.push({ type: 'reset', baseIndex: index, logGeneration });
    this.#start();
  }

  /**
   * Removes segments that end before `index`. Returns the first remaining index, or undefined if
   * nothing was removed. Callers must no longer read at or before the returned index.
   */
  async compact(index: LogIndex): Promise<LogIndex | undefined> {
    const { fileSystem, directory } = this.#options;
    const { remove, syncDirectory } = fileSystem.inBackground;
    const baseIndex = this.#resetIndex;
    let [oldest, next] = this.#segments;
    this.#floor.held(this.#durableIndex);
    // Segments from before a reset are already being removed.
    const isOlder = (oldest?.firstIndex ?? 0) <= this.#resetIndex;
    if (isOlder || next === undefined || next.firstIndex > index) return undefined;
    this.#floor.beforeCompaction(
      this.#segments.findLast(({ firstIndex }) => firstIndex <= index)?.firstIndex ?? 0,
    );
    while (oldest !== undefined && next !== undefined && next.firstIndex <= index) {
      this.#segments.shift();
      this.#retire(oldest);
      // Remove the oldest first, so that a crash leaves no gap.
      await remove(oldest.path);
      await syncDirectory(directory);
      [oldest, next] = this.#segments;
    }
    // A concurrent reset has already set a different base.
    return baseIndex === this.#resetIndex ? this.firstIndex : undefined;
  }

  /** Closes a segment once in-flight reads have finished. */
  #retire(segment: Segment): void {
    this.#reading = this.#reading.then(() => segment.file.close()).catch(() => undefined);
  }

  async read(range: {
    fromIndex: LogIndex;
    throughIndex: LogIndex;
    maxBytes: number;
  }): Promise<readonly Entry[]> {
    const inMemory = this.#tail.read(range);
    if (inMemory !== undefined) return inMemory;
    // Return nothing after a close or reset, so that a closed file is not mistaken for corruption.
    if (this.#isClosed || range.fromIndex <= this.#resetIndex) return [];
    const segment = this.#segments.findLast(({ firstIndex }) => firstIndex <= range.fromIndex);
    if (segment === undefined) return [];
    const generation = this.#generation;
    // Stop where the cache begins: the files may still contain entries awaiting truncation.
    const throughIndex = Math.min(range.throughIndex, this.#tail.firstIndex - 1);
    const reading = readSegment(segment, { ...range, throughIndex }).catch((error: Error) => {
      this.#fail(error);
      return { entries: [], endOffset: 0 };
    });
    this.#reading = Promise.all([this.#reading, reading]).then(() => undefined);
    const { entries, endOffset } = await reading;
    if (generation !== this.#generation) return [];
    if (entries[0]?.index !== range.fromIndex) {
      this.#fail(new DamagedFile(`${segment.path} has lost entry ${range.fromIndex}`));
      return [];
    }
    segment.readEnd = { index: range.fromIndex + entries.length, offset: endOffset };
    return entries;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#markTimer);
    await this.#running;
    await this.#reading;
    if (!this.#hasFailed) await this.#settleDown().catch(() => undefined);
    for (const { file } of this.#segments) await file.close();
  }

  /** Records the durable index for the next start. A failure only weakens loss detection. */
  async #settleDown(): Promise<void> {
    await this.#writeMark();
    this.#floor.held(this.#durableIndex);
  }

  #start(): void {
    if (this.#running !== undefined || this.#hasFailed || this.#isClosed) return;
    clearTimeout(this.#markTimer);
    this.#running = this.#drain()
      .catch((error: Error) => this.#fail(error))
      .finally(() => {
        this.#running = undefined;
        // New work may have been queued just after the drain loop ended.
        if (this.#work.length > 0) this.#start();
        else if (!this.#hasFailed && !this.#isClosed) this.#scheduleMark();
      });
  }

  #fail(error: Error): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#work = [];
    // Never retry: a failed fsync marks the pages clean, so a second one would falsely succeed.
    this.#options.listener.failed(error);
  }

  async #drain(): Promise<void> {
    for (let work = this.#work.shift(); work !== undefined; work = this.#work.shift()) {
      if (this.#hasFailed) return;
      if (work.type === 'write') await this.#write(work.entries);
      else await this.#remove(work);
      this.#report();
    }
  }

  get #isSettled(): boolean {
    return this.#work.every(({ type }) => type === 'write');
  }

  /** Reports the durable index, unless a queued truncation or reset has made it stale. */
  #report(): void {
    if (this.#hasFailed) return;
    const index = Math.min(this.#durableIndex, this.#tail.lastIndex) as LogIndex;
    if (this.#isSettled && index > 0) this.#options.listener.persisted(this.#generation, index);
  }

  async #write(entries: readonly Entry[]): Promise<void> {
    let from = 0;
    while (from < entries.length && !this.#isClosed) {
      const through = groupEnd(entries, from);
      if (!(await this.#tryGroup(entries.slice(from, through)))) continue;
      from = through;
      if (from < entries.length) this.#report();
    }
  }

  /** Writes one group. If the disk is full, waits and returns false so that the caller retries. */
  async #tryGroup(entries: readonly Entry[]): Promise<boolean> {
    try {
      const segment = await this.#segmentFor(entries[0]?.index ?? 0);
      await this.#writeGroup(segment, entries);
      return true;
    } catch (error) {
      // The cluster keeps replicating to this server, so bound the backlog held in memory.
      if (!isOutOfRoom(error) || this.#tail.sizeBytes > waitingMaxBytes) throw error;
      await new Promise(resolve => setTimeout(resolve, roomRetryMs));
      return false;
    }
  }

  async #writeGroup(segment: Segment, entries: readonly Entry[]): Promise<void> {
    const { bytes, lastCrc } = this.#encoder.encode(segment, entries, this.#durableIndex);
    await writeDurably(segment, bytes);
    this.#syncCount += 1;
    segment.endOffset += bytes.length;
    segment.lastCrc = lastCrc;
    segment.lastIndex = entries.at(-1)?.index ?? segment.lastIndex;
    segment.filledBytes = Math.max(segment.filledBytes, segment.endOffset);
    this.#durableIndex = segment.lastIndex;
    // With a removal queued, these indexes may belong to newer entries that are not on disk yet.
    if (this.#isSettled) this.#tail.release(this.#durableIndex);
  }

  /** Returns the current segment, or a new one if it is full and therefore already durable. */
  async #segmentFor(index: number): Promise<Segment> {
    const current = this.#segments.at(-1);
    if (current !== undefined && current.endOffset < this.#options.segmentMaxBytes) return current;
    const { fileSystem, directory, directoryId, segmentMaxBytes } = this.#options;
    const segment = await createSegment(fileSystem, directory, {
      firstIndex: index,
      directoryId,
      fillBytes: Math.min(fillBytes, segmentMaxBytes),
    });
    try {
      this.#floor.rolled([...this.#segments, segment]);
    } catch (error) {
      await segment.file.close();
      fileSystem.remove(segment.path);
      throw error;
    }
    this.#segments.push(segment);
    return segment;
  }

  async #remove(work: Exclude<Work, { type: 'write' }>): Promise<void> {
    this.#cutCount += 1;
    if (work.type === 'truncate') await this.#cut(work.fromIndex);
    else await this.#clear(work.baseIndex);
    this.#cutCount += 1;
  }

  /** Truncates the log on disk, newest segment first, so that a crash leaves a valid prefix. */
  async #cut(fromIndex: number): Promise<void> {
    this.#floor.beforeCut(fromIndex, this.#segments);
    // Lower this before awaiting, because a concurrent compaction raises the watermark to it.
    this.#durableIndex = Math.min(this.#durableIndex, fromIndex - 1);
    await this.#removeFilesFrom(fromIndex);
    const segment = this.#segments.at(-1);
    if (segment !== undefined && segment.lastIndex >= fromIndex) {
      const cut = await findCut(segment, fromIndex);
      if (cut === undefined) throw new Error(`entry ${fromIndex} is not in ${segment.path}`);
      segment.lastCrc = cut.previousCrc;
      segment.lastIndex = fromIndex - 1;
      await cutAt(segment, cut.offset);
    }
    this.#syncCount += 1;
  }

  /** Removes all segments. The log continues after a snapshot that ends at `baseIndex`. */
  async #clear(baseIndex: number): Promise<void> {
    this.#floor.beforeClear(baseIndex);
    this.#durableIndex = baseIndex;
    await this.#removeFilesFrom(0);
  }

  async #removeFilesFrom(fromIndex: number): Promise<void> {
    const { fileSystem, directory } = this.#options;
    for (let last = this.#segments.at(-1); last !== undefined; last = this.#segments.at(-1)) {
      if (last.firstIndex < fromIndex) break;
      this.#segments.pop();
      await this.#reading;
      await last.file.close();
      await fileSystem.inBackground.remove(last.path);
      await fileSystem.inBackground.syncDirectory(directory);
    }
  }

  #scheduleMark(): void {
    this.#markTimer = setTimeout(() => {
      if (this.#running !== undefined || this.#isClosed || this.#hasFailed) return;
      this.#running = this.#writeMark()
        .catch((error: Error) => this.#fail(error))
        .finally(() => {
          this.#running = undefined;
          if (this.#work.length > 0) this.#start();
        });
    }, markDelayMs);
    this.#markTimer.unref();
  }

  async #writeMark(): Promise<void> {
    const segment = this.#segments.at(-1);
    const isEmpty = segment === undefined || segment.lastIndex < segment.firstIndex;
    if (!isEmpty) await writeMark(segment, this.#durableIndex);
  }
}
