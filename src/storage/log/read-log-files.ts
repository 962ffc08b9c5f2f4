import { join } from 'node:path';
import { noPosition } from '../../consensus/state/position.ts';
import type { Entry, LogIndex, Term } from '../../consensus/state/types.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import type { LogWatermark } from '../metadata/metadata-document.ts';
import { reachesSnapshot, type SnapshotInfo } from './log-base.ts';
import { LogTail } from './log-tail.ts';
import { recordBytes } from './record.ts';
import { scanSegment } from './scan-segment.ts';
import {
  groupCommitMaxBytes,
  parseSegmentName,
  type Segment,
  segmentName,
  truncateSegment,
} from './segment.ts';

export type ReadOptions = {
  readonly directory: string;
  readonly directoryId: string;
  readonly fileSystem: FileSystem;
  readonly tailMaxBytes: number;
  /** The directory's newest snapshot. The log may start right after it. */
  readonly snapshot?: SnapshotInfo;
};

/** The result of scanning a log's segment files. */
export type LogFiles = {
  /** The usable, contiguous part of the log. */
  readonly segments: Segment[];
  readonly tail: LogTail;
  readonly runs: readonly { readonly term: Term; readonly firstIndex: LogIndex }[];
  /** Old segments that are followed by a gap. The snapshot covers both, so they can be deleted. */
  readonly obsolete: readonly string[];
  /** Segments that are corrupt from the start or that follow lost entries. */
  readonly unusable: readonly string[];
  /** The first log corruption that affects entries which are not in the snapshot. */
  readonly corruption: SegmentProblem | undefined;
  /** A problem that is harmless because the snapshot covers the affected entries. */
  readonly repaired: SegmentProblem | undefined;
};
export type SegmentProblem = { readonly path: string; readonly why: string };

/** Headroom for the read buffer, since full segments vary slightly in size. */
const bufferHeadroomFactor = 1.1;

/** Reads all segments in order, truncates a torn write and checks that no durable entry is lost. */
export async function readLogFiles(
  options: ReadOptions,
  watermark: LogWatermark | undefined,
  openFiles: Set<LogFile>,
): Promise<LogFiles> {
  const scanner = new LogScanner(options, watermark, openFiles);
  await scanner.readAll();
  scanner.checkWatermark();
  await scanner.makeDurable();
  return scanner;
}

class LogScanner implements LogFiles {
  segments: Segment[] = [];
  tail: LogTail;
  runs: { term: Term; firstIndex: LogIndex }[] = [];
  readonly obsolete: string[] = [];
  readonly unusable: string[] = [];
  corruption: SegmentProblem | undefined;
  repaired: SegmentProblem | undefined;
  readonly #options: ReadOptions;
  readonly #watermark: LogWatermark | undefined;
  /** Files that the caller must close if opening the log fails. */
  readonly #openFiles: Set<LogFile>;
  readonly #segmentFirstIndexes: readonly number[];
  readonly #snapshotIndex: number;
  #lastEntryBytes = 0;
  #readBuffer: Buffer = Buffer.alloc(0);

  constructor(options: ReadOptions, watermark: LogWatermark | undefined, openFiles: Set<LogFile>) {
    this.#options = options;
    this.#watermark = watermark;
    this.#openFiles = openFiles;
    this.tail = new LogTail(0, options.tailMaxBytes);
    this.#snapshotIndex = options.snapshot?.position.index ?? 0;
    this.#segmentFirstIndexes = options.fileSystem
      .list(options.directory)
      .flatMap(name => parseSegmentName(name) ?? [])
      .sort((a, b) => a - b);
  }

  async readAll(): Promise<void> {
    for (const firstIndex of this.#segmentFirstIndexes) {
      const path = this.#segmentPath(firstIndex);
      const expectedIndex = this.tail.lastIndex + 1;
      if (firstIndex !== expectedIndex && firstIndex <= this.#snapshotIndex + 1) {
        await this.#restartAt(firstIndex);
      }
      if (firstIndex === this.tail.lastIndex + 1) await this.#readSegment(firstIndex, path);
      else {
        const reason = `entries ${expectedIndex} to ${firstIndex - 1} are missing before it`;
        this.corruption ??= { path, why: reason };
        this.unusable.push(path);
      }
    }
    this.#readBuffer = Buffer.alloc(0);
  }

  #segmentPath(firstIndex: number): string {
    return join(this.#options.directory, segmentName(firstIndex));
  }

  /** Restarts the scan at `firstIndex`. The snapshot covers any problem in earlier segments. */
  async #restartAt(firstIndex: number): Promise<void> {
    for (const segment of this.segments) {
      await this.#close(segment.file);
      this.obsolete.push(segment.path);
    }
    this.obsolete.push(...this.unusable.splice(0));
    const missingFileProblem = {
      path: this.#segmentPath(this.#watermark?.firstIndex ?? 0),
      why: 'the file is missing',
    };
    const wasExpected = this.#watermark !== undefined && this.#watermark.firstIndex < firstIndex;
    this.repaired ??= this.corruption ?? (wasExpected ? missingFileProblem : undefined);
    this.segments = [];
    this.runs = [];
    this.corruption = undefined;
    this.tail = new LogTail(firstIndex - 1, this.#options.tailMaxBytes);
  }

  async #readSegment(firstIndex: number, path: string): Promise<void> {
    const { fileSystem, directory, directoryId } = this.#options;
    const file = await fileSystem.openLogFile(path);
    this.#openFiles.add(file);
    const nextFirstIndex =
      this.#segmentFirstIndexes[this.#segmentFirstIndexes.indexOf(firstIndex) + 1];
    const isKnownDurable = this.#watermark && firstIndex <= this.#watermark.newestFirstIndex;
    const getReadBuffer = (sizeBytes: number): Buffer => this.#getReadBuffer(sizeBytes);
    const scanOptions = {
      firstIndex,
      directoryId,
      nextFirstIndex,
      isKnown: isKnownDurable,
      bufferFor: getReadBuffer,
    };
    const { segment, ending } = await scanSegment(file, path, scanOptions, entry =>
      this.#addEntry(entry),
    );
    this.tail.copyFrom(firstIndex);
    if (ending.type === 'corrupt') this.corruption = { path, why: ending.why };
    if (ending.type === 'torn') await truncateSegment(segment, segment.endOffset);
    if (ending.type === 'uninitialized') {
      await this.#close(file);
      fileSystem.remove(path);
      fileSystem.syncDirectory(directory);
    } else if (ending.type === 'corrupt' && segment.lastIndex < firstIndex) {
      await this.#close(file);
      this.unusable.push(path);
    } else {
      this.segments.push(segment);
    }
  }

  /**
   * Reuses one buffer for all segments. Its memory is shared, because 64 MiB of ordinary buffers
   * make V8 collect the whole heap, which already holds the snapshot's state.
   */
  #getReadBuffer(sizeBytes: number): Buffer {
    if (sizeBytes > this.#readBuffer.length)
      this.#readBuffer = Buffer.from(
        new SharedArrayBuffer(Math.ceil(bufferHeadroomFactor * sizeBytes)),
      );
    return this.#readBuffer.subarray(0, sizeBytes);
  }

  async #close(file: LogFile): Promise<void> {
    this.#openFiles.delete(file);
    await file.close();
  }

  #addEntry(entry: Entry): void {
    this.#lastEntryBytes = recordBytes(entry);
    if (entry.term !== this.runs.at(-1)?.term) {
      this.runs.push({ term: entry.term, firstIndex: entry.index });
    }
    this.tail.push(entry);
  }

  /**
   * Checks that the log contains the range recorded in the metadata. Without this check, a zeroed
   * tail or a missing segment would pass for a valid, shorter log.
   */
  checkWatermark(): void {
    const isSnapshotFetched = this.#options.snapshot?.isFetched === true;
    const lastIndex = Math.max(this.tail.lastIndex, isSnapshotFetched ? this.#snapshotIndex : 0);
    const { newestFirstIndex = 0, durableIndex = 0 } = this.#watermark ?? {};
    const path = this.segments.at(-1)?.path ?? this.#options.directory;
    if (newestFirstIndex > 0 && !this.#segmentFirstIndexes.includes(newestFirstIndex)) {
      this.corruption ??= { path: this.#segmentPath(newestFirstIndex), why: 'the file is missing' };
    } else if (lastIndex < durableIndex) {
      const reason = `the log ends at entry ${lastIndex}, but entry ${durableIndex} was durable`;
      this.corruption ??= { path, why: reason };
    } else if (!isSnapshotFetched && !this.#reachesSnapshot()) {
      const reason = `the log lacks entry ${this.#snapshotIndex}, the last entry of the snapshot`;
      this.corruption ??= { path, why: reason };
    }
  }

  #reachesSnapshot(): boolean {
    const firstIndex = this.segments[0]?.firstIndex as LogIndex | undefined;
    const lastIndex = this.tail.lastIndex as LogIndex;
    const position = this.#options.snapshot?.position ?? noPosition;
    return reachesSnapshot({ runs: this.runs, firstIndex, lastIndex }, position);
  }

  /**
   * Rewrites the end of the segment, in case the previous process exited after a failed fsync. The
   * kernel then marks unwritten pages clean, so another fsync alone would falsely succeed. Only the
   * last group commit can be affected.
   */
  async #rewriteTail({ file, endOffset }: Segment): Promise<void> {
    const bytes = Buffer.alloc(
      Math.min(endOffset, Math.max(groupCommitMaxBytes, this.#lastEntryBytes)),
    );
    const offset = endOffset - bytes.length;
    const bytesRead = await file.read(bytes, offset);
    await file.write(bytes.subarray(0, bytesRead), offset);
  }

  /**
   * Syncs the recovered log. After a process crash, its newest entries may exist only in the page
   * cache and must not be acknowledged yet.
   */
  async makeDurable(): Promise<void> {
    const { fileSystem, directory } = this.#options;
    const newestSegment = this.segments.at(-1);
    if (newestSegment === undefined) return;
    await this.#rewriteTail(newestSegment);
    await newestSegment.file.datasync();
    fileSystem.syncDirectory(directory);
  }
}
