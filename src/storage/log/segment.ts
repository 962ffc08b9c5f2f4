import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { firstWhere } from '../../common/collections/binary-search.ts';
import { endOfFit } from '../../common/collections/take-by-size.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { isOutOfRoom } from '../fs/disk-space.ts';
import { FailedSync, type FileSystem, type LogFile, syncOnce } from '../fs/file-system.ts';
import {
  decodeRecord,
  encodeMark,
  type LogRecord,
  recordBytes,
  recordBytesAt,
  recordHeaderBytes,
} from './record.ts';

/*
 * A segment file: a header of 96 bytes, records, and zeros that were written in advance (a write
 * into them need not change the file's size, which makes its fdatasync a third cheaper).
 */
export const segmentHeaderBytes = 96;
const segmentMagic = 'GRAFTLOG';
export const segmentFormatVersion = 1;
/** An entry's place is noted once per this many bytes, and found by reading on from there. */
const checkpointBytes = 64 * 1024;
/** One write to the disk; what is appended beyond goes with the next. */
export const groupMaxBytes = 8 * mebibyte;
/** Zeros written ahead of the log at a time. */
export const fillBytes = mebibyte;
/** Ahead of larger groups the zeros would cost more than they save: all is written twice. */
const filledGroupMaxBytes = 64 * 1024;
const zeros = Buffer.alloc(fillBytes);
/** At a time. */
const readBytes = 256 * 1024;
const readMaxBytes = mebibyte;

export type SegmentMark = { readonly index: number; readonly offset: number };

/** One file of the log, with what is known of its content. */
export type Segment = {
  readonly path: string;
  readonly file: LogFile;
  readonly firstIndex: number;
  lastIndex: number;
  /** Where the next record goes. */
  endOffset: number;
  /** Up to here the file is filled with records or zeros. */
  filledBytes: number;
  /** Everything written so far is on the disk. */
  isSynced: boolean;
  lastCrc: number;
  readonly checkpoints: SegmentMark[];
  /** Where the last reading ended: the next one mostly goes on there. */
  readEnd?: SegmentMark | undefined;
};

export const segmentName = (firstIndex: number): string =>
  `log-${String(firstIndex).padStart(16, '0')}.wal`;

/** First index by file name; undefined for a file that is no segment. */
export function firstIndexOf(name: string): number | undefined {
  const digits = /^log-(\d{16})\.wal$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function encodeSegmentHeader(firstIndex: number, directoryId: string): Buffer {
  const header = Buffer.alloc(segmentHeaderBytes);
  header.write(segmentMagic, 0, 'latin1');
  header.writeUInt32LE(segmentFormatVersion, 8);
  header.writeDoubleLE(firstIndex, 16);
  header.write(directoryId.slice(0, 64), 24, 'latin1');
  header.writeUInt32LE(crc32(header.subarray(0, 92)), 92);
  return header;
}

/** Whose file it is, as its header says; nothing is checked. */
export async function directoryIdIn(file: LogFile): Promise<string> {
  const header = Buffer.alloc(segmentHeaderBytes);
  await file.read(header, 0);
  return ownerOf(header);
}

/** The data directory that a header names. */
export const ownerOf = (header: Buffer): string =>
  header.toString('latin1', 24, 88).replaceAll('\0', '');

/** Makes a new segment durable, name included, before anything relies on it. */
export async function createSegment(
  fileSystem: FileSystem,
  directory: string,
  options: { firstIndex: number; directoryId: string; fillBytes: number },
): Promise<Segment> {
  const { firstIndex, directoryId, fillBytes } = options;
  const path = join(directory, segmentName(firstIndex));
  const file = await fileSystem.openLogFile(path);
  const start = Buffer.alloc(segmentHeaderBytes + fillBytes);
  encodeSegmentHeader(firstIndex, directoryId).copy(start);
  try {
    await file.write(start, 0);
    await file.datasync();
  } catch (error) {
    // It never began; the next try makes it anew.
    await file.close();
    fileSystem.remove(path);
    throw error;
  }
  await fileSystem.inBackground.syncDirectory(directory);
  return {
    path,
    file,
    firstIndex,
    lastIndex: firstIndex - 1,
    endOffset: segmentHeaderBytes,
    filledBytes: start.length,
    isSynced: true,
    lastCrc: 0,
    checkpoints: [],
  };
}

export function noteCheckpoint(segment: Segment, index: number, offset: number): void {
  const last = segment.checkpoints.at(-1);
  if (last !== undefined && offset - last.offset < checkpointBytes) return;
  segment.checkpoints.push({ index, offset });
}

/**
 * Entries of the segment from `fromIndex` on, read from the disk, up to what is unsound, and where
 * the next one follows.
 */
export async function readSegment(
  segment: Segment,
  range: { fromIndex: number; throughIndex: number; maxBytes: number },
): Promise<{ readonly entries: readonly Entry[]; readonly endOffset: number }> {
  const entries: Entry[] = [];
  // With the header of the record that is too much.
  const chunkBytes = Math.min(range.maxBytes, readMaxBytes) + recordHeaderBytes;
  const reader = new RecordReader(segment, chunkBytes);
  let offset = startOf(segment, range.fromIndex);
  let bytes = 0;
  while (offset < segment.endOffset) {
    if (entries.length > 0 && bytes + reader.sizeAt(offset) > range.maxBytes) break;
    const record = await reader.at(offset);
    if (record === undefined) break;
    if (record.type === 'entry' && record.entry.index >= range.fromIndex) {
      if (record.entry.index > range.throughIndex) break;
      bytes += record.sizeBytes;
      entries.push(record.entry);
    }
    offset += record.sizeBytes;
  }
  return { entries, endOffset: offset };
}

/** Reads records one after the other, many of them at a time. */
export class RecordReader {
  readonly #segment: Pick<Segment, 'file' | 'endOffset'>;
  readonly #chunkBytes: number;
  #chunk = Buffer.alloc(0);
  #chunkAt = 0;

  constructor(segment: Pick<Segment, 'file' | 'endOffset'>, chunkBytes = readBytes) {
    this.#segment = segment;
    this.#chunkBytes = chunkBytes;
  }

  /** What the record takes, as far as its header has been read already; else nothing. */
  sizeAt(offset: number): number {
    return recordBytesAt(this.#chunk, offset - this.#chunkAt) ?? 0;
  }

  /** The record at an offset; undefined where there is no whole and sound one. */
  async at(offset: number): Promise<LogRecord | undefined> {
    if (this.#missingAt(offset) > 0) await this.#read(offset, this.#chunkBytes);
    // Only now does the header of a large one say how much there is to read.
    const missing = this.#missingAt(offset);
    if (missing > 0) await this.#read(offset, this.#chunk.length + missing);
    return decodeRecord(this.#chunk, offset - this.#chunkAt);
  }

  /** How many bytes the record reaches beyond the chunk. */
  #missingAt(offset: number): number {
    const place = offset - this.#chunkAt;
    const need = recordBytesAt(this.#chunk, place) ?? recordHeaderBytes;
    return place + need - this.#chunk.length;
  }

  async #read(offset: number, wantedBytes: number): Promise<void> {
    const { endOffset, file } = this.#segment;
    const chunk = Buffer.allocUnsafeSlow(Math.min(wantedBytes, endOffset - offset));
    const count = await file.read(chunk, offset);
    // Behind that the memory may hold records of an earlier reading.
    this.#chunk = chunk.subarray(0, count);
    this.#chunkAt = offset;
  }
}

/** The offset of a record at or before the one with the index. */
export function startOf(segment: Segment, index: number): number {
  const { checkpoints, readEnd } = segment;
  if (readEnd?.index === index) return readEnd.offset;
  const beyond = firstWhere(
    0,
    checkpoints.length,
    place => (checkpoints[place]?.index ?? 0) > index,
  );
  return checkpoints[beyond - 1]?.offset ?? segmentHeaderBytes;
}

/** The exact place of an entry, and the crc of the record before it, to cut the file there. */
export async function findCut(
  segment: Segment,
  fromIndex: number,
): Promise<{ offset: number; previousCrc: number } | undefined> {
  let offset = startOf(segment, fromIndex);
  while (offset < segment.endOffset) {
    const header = Buffer.alloc(48);
    await segment.file.read(header, offset);
    const need = recordBytesAt(header, 0);
    if (need === undefined) return undefined;
    const whole = Buffer.alloc(Math.min(need, segment.endOffset - offset));
    await segment.file.read(whole, offset);
    const record = decodeRecord(whole, 0);
    if (record === undefined) return undefined;
    if (record.type === 'entry' && record.entry.index === fromIndex) {
      return { offset, previousCrc: record.previousCrc };
    }
    offset += record.sizeBytes;
  }
  return undefined;
}

/**
 * Writes records at the end of the segment; when it resolves, they and all before them are on the
 * disk. After an error that `isOutOfRoom` it may be called again; after a FailedSync never.
 */
export async function writeDurably(segment: Segment, bytes: Uint8Array): Promise<void> {
  const isFilled = segment.endOffset + bytes.length <= segment.filledBytes;
  // Behind a mark that is not on the disk, a power cut would leave the records out of reach.
  const mayWriteThrough = segment.isSynced && isFilled;
  segment.isSynced = false;
  if (!(mayWriteThrough && (await tryWriteThrough(segment, bytes)))) {
    await fillAhead(segment, bytes.length);
    await segment.file.write(bytes, segment.endOffset);
    await syncOnce(segment.file);
  }
  segment.isSynced = true;
}

/**
 * One trip to the thread pool instead of two. False when there is no room, which a file system that
 * copies on write may say even here. Nothing else was waiting for the disk, so to write the same
 * bytes again makes up for all that the failure has lost.
 */
async function tryWriteThrough({ file, endOffset }: Segment, bytes: Uint8Array): Promise<boolean> {
  try {
    await file.writeThrough(bytes, endOffset);
    return true;
  } catch (error) {
    if (isOutOfRoom(error)) return false;
    throw new FailedSync(error as Error);
  }
}

/** Keeps zeros ahead of the log, so that most writes do not change the size of the file. */
async function fillAhead(segment: Segment, sizeBytes: number): Promise<void> {
  const neededBytes = segment.endOffset + sizeBytes;
  if (neededBytes <= segment.filledBytes || sizeBytes > filledGroupMaxBytes) return;
  await segment.file.write(zeros, neededBytes);
  segment.filledBytes = neededBytes + fillBytes;
}

/** Notes how far the log is durable, if there is room: the next record would say it, too. */
export async function writeMark(segment: Segment, durableBefore: number): Promise<void> {
  const buffer = Buffer.alloc(recordHeaderBytes);
  const crc = encodeMark(buffer, 0, { previousCrc: segment.lastCrc, durableBefore });
  segment.isSynced = false;
  try {
    await segment.file.write(buffer, segment.endOffset);
  } catch (error) {
    if (isOutOfRoom(error)) return;
    throw error;
  }
  segment.endOffset += buffer.length;
  segment.filledBytes = Math.max(segment.filledBytes, segment.endOffset);
  segment.lastCrc = crc;
}

export async function cutAt(segment: Segment, offset: number): Promise<void> {
  await segment.file.truncate(offset);
  await segment.file.datasync();
  segment.endOffset = offset;
  segment.filledBytes = offset;
  const kept = segment.checkpoints.filter(checkpoint => checkpoint.offset < offset);
  segment.checkpoints.splice(0, segment.checkpoints.length, ...kept);
  segment.readEnd = undefined;
}

/** How many of the entries fit into one write. */
export const groupEnd = (entries: readonly Entry[], from: number): number =>
  endOfFit(entries, from, groupMaxBytes, recordBytes);
