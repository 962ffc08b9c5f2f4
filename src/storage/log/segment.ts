import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry } from '../../consensus/state/types.ts';
import {
  type FileSystem,
  FsyncError,
  isOutOfSpace,
  type LogFile,
  syncWithoutRetry,
} from '../fs/file-system.ts';
import {
  decodeRecord,
  encodeMarker,
  type LogRecord,
  recordBytes,
  recordBytesAt,
  recordHeaderBytes,
} from './record.ts';

/*
 * A segment file consists of a 96-byte header, records, and preallocated zeros. Overwriting the
 * zeros does not change the file size, which makes fdatasync about a third cheaper.
 */
export const segmentHeaderBytes = 96;
const segmentMagic = 'GRAFTLOG';
export const segmentFormatVersion = 1;
/** Maximum size of one group commit. Further entries go into the next write. */
export const groupCommitMaxBytes = 8 * mebibyte;
/** Number of zero bytes preallocated at a time. */
export const preallocateBytes = mebibyte;
/** Writes above this size skip preallocation: writing zeros first would cost more than it saves. */
const preallocateGroupMaxBytes = 64 * 1024;
const preallocationZeros = Buffer.alloc(preallocateBytes);
/** Default size of one read. */
const defaultReadBytes = 256 * 1024;
const readMaxBytes = mebibyte;

/** An open log segment and its in-memory bookkeeping. */
export type Segment = {
  readonly path: string;
  readonly file: LogFile;
  readonly firstIndex: number;
  lastIndex: number;
  /** Offset at which the next record is written. */
  endOffset: number;
  /** Size of the file, including preallocated zeros. */
  filledBytes: number;
  /** Whether everything written so far is durable. */
  isSynced: boolean;
  lastCrc: number;
  /** The offset of each entry's record, from `firstIndex` to `lastIndex`. */
  entryOffsets: Uint32Array;
};

export const segmentName = (firstIndex: number): string =>
  `log-${String(firstIndex).padStart(16, '0')}.wal`;

/** Returns the first index encoded in a segment's name, or undefined for any other file. */
export function parseSegmentName(name: string): number | undefined {
  const indexDigits = /^log-(\d{16})\.wal$/.exec(name)?.[1];
  return indexDigits === undefined ? undefined : Number(indexDigits);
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

/** Reads the data directory ID from a segment's header without validating the header. */
export async function readDirectoryId(file: LogFile): Promise<string> {
  const header = Buffer.alloc(segmentHeaderBytes);
  await file.read(header, 0);
  return decodeDirectoryId(header);
}

export const decodeDirectoryId = (header: Buffer): string =>
  header.toString('latin1', 24, 88).replaceAll('\0', '');

/** Creates a segment and makes both the file and its directory entry durable. */
export async function createSegment(
  fileSystem: FileSystem,
  directory: string,
  options: { firstIndex: number; directoryId: string; preallocateBytes: number },
): Promise<Segment> {
  const { firstIndex, directoryId, preallocateBytes } = options;
  const path = join(directory, segmentName(firstIndex));
  const file = await fileSystem.openLogFile(path);
  const initialContent = Buffer.alloc(segmentHeaderBytes + preallocateBytes);
  encodeSegmentHeader(firstIndex, directoryId).copy(initialContent);
  try {
    await file.write(initialContent, 0);
    await file.datasync();
  } catch (error) {
    // Nothing depends on the file yet, so remove it and let the next attempt start over.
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
    filledBytes: initialContent.length,
    isSynced: true,
    lastCrc: 0,
    entryOffsets: new Uint32Array(0),
  };
}

export function setEntryOffset(segment: Segment, index: number, offset: number): void {
  const slot = index - segment.firstIndex;
  if (slot >= segment.entryOffsets.length) {
    const grown = new Uint32Array(2 * slot + 256);
    grown.set(segment.entryOffsets);
    segment.entryOffsets = grown;
  }
  segment.entryOffsets[slot] = offset;
}

/** Returns the offset of an entry's record, or the nearer end of the segment if it lacks the entry. */
export const findEntryOffset = (segment: Segment, index: number): number =>
  index > segment.lastIndex
    ? segment.endOffset
    : (segment.entryOffsets[index - segment.firstIndex] ?? segmentHeaderBytes);

/** Reads entries from `fromIndex` onward, stopping early at an invalid record. */
export async function readSegment(
  segment: Segment,
  range: { fromIndex: number; throughIndex: number; maxBytes: number; buffer?: Buffer | undefined },
): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  const endOffset = findEntryOffset(segment, range.throughIndex + 1);
  let offset = findEntryOffset(segment, range.fromIndex);
  // Read one extra header, to learn the size of the record that exceeds the limit.
  const chunkBytes = Math.min(range.maxBytes, readMaxBytes, endOffset - offset) + recordHeaderBytes;
  const reader = new RecordReader(segment, chunkBytes, range.buffer);
  let bytes = 0;
  while (offset < Math.min(endOffset, segment.endOffset)) {
    if (entries.length > 0 && bytes + reader.sizeAt(offset) > range.maxBytes) break;
    const record = await reader.at(offset);
    if (record === undefined) break;
    if (record.type === 'entry') {
      bytes += record.sizeBytes;
      entries.push(record.entry);
    }
    offset += record.sizeBytes;
  }
  return entries;
}

/** A buffered reader for sequential access to records. */
export class RecordReader {
  readonly #segment: Pick<Segment, 'file' | 'endOffset'>;
  readonly #chunkBytes: number;
  /** Serves only one read, because the records of a chunk stay in use after the next is read. */
  #spareBuffer: Buffer | undefined;
  #chunk: Buffer = Buffer.alloc(0);
  #chunkFileOffset = 0;

  constructor(
    segment: Pick<Segment, 'file' | 'endOffset'>,
    chunkBytes = defaultReadBytes,
    buffer?: Buffer,
  ) {
    this.#spareBuffer = buffer;
    this.#segment = segment;
    this.#chunkBytes = chunkBytes;
  }

  /** Returns the record's size if its header is already buffered, or else 0. */
  sizeAt(offset: number): number {
    return recordBytesAt(this.#chunk, offset - this.#chunkFileOffset) ?? 0;
  }

  /** Reads the record at an offset. Returns undefined if it is incomplete or corrupt. */
  async at(offset: number): Promise<LogRecord | undefined> {
    if (this.#missingBytesAt(offset) > 0) await this.#read(offset, this.#chunkBytes);
    // The header is buffered now, and may show that a large record needs a second read.
    const missingBytes = this.#missingBytesAt(offset);
    if (missingBytes > 0) await this.#read(offset, this.#chunk.length + missingBytes);
    return decodeRecord(this.#chunk, offset - this.#chunkFileOffset);
  }

  /** Returns the number of bytes by which the record extends past the buffered chunk. */
  #missingBytesAt(offset: number): number {
    const chunkOffset = offset - this.#chunkFileOffset;
    const sizeBytes = recordBytesAt(this.#chunk, chunkOffset) ?? recordHeaderBytes;
    return chunkOffset + sizeBytes - this.#chunk.length;
  }

  async #read(offset: number, sizeBytes: number): Promise<void> {
    const { endOffset, file } = this.#segment;
    const length = Math.min(sizeBytes, endOffset - offset);
    const spare = this.#spareBuffer?.subarray(0, length);
    this.#spareBuffer = undefined;
    const chunk = spare?.length === length ? spare : Buffer.allocUnsafeSlow(length);
    const bytesRead = await file.read(chunk, offset);
    // The rest of the buffer is uninitialized and may contain records from an earlier read.
    this.#chunk = chunk.subarray(0, bytesRead);
    this.#chunkFileOffset = offset;
  }
}

/** Finds an entry's exact offset and the preceding record's CRC, for truncating the file there. */
export async function findTruncationPoint(
  segment: Segment,
  fromIndex: number,
): Promise<{ offset: number; previousCrc: number } | undefined> {
  const offset = findEntryOffset(segment, fromIndex);
  const record = await new RecordReader(segment).at(offset);
  const isEntry = record?.type === 'entry' && record.entry.index === fromIndex;
  return isEntry ? { offset, previousCrc: record.previousCrc } : undefined;
}

/**
 * Appends records and resolves once they and all earlier records are durable. The call may be
 * retried after an out-of-space error, but never after an FsyncError.
 */
export async function writeDurably(segment: Segment, bytes: Uint8Array): Promise<void> {
  const isPreallocated = segment.endOffset + bytes.length <= segment.filledBytes;
  // An O_DSYNC write syncs only its own bytes, so use it only if the rest of the file is durable.
  // Otherwise a power failure could leave a hole that hides the new records from recovery.
  const mayWriteThrough = segment.isSynced && isPreallocated;
  segment.isSynced = false;
  if (!(mayWriteThrough && (await tryWriteThrough(segment, bytes)))) {
    await preallocate(segment, bytes.length);
    await segment.file.write(bytes, segment.endOffset);
    await syncWithoutRetry(segment.file);
  }
  segment.isSynced = true;
}

/**
 * Writes and syncs in one thread pool call instead of two. Returns false if out of space, which a
 * copy-on-write file system can report even for preallocated bytes. Retrying is safe: no other
 * write was pending, so rewriting these bytes restores everything that the failure lost.
 */
async function tryWriteThrough({ file, endOffset }: Segment, bytes: Uint8Array): Promise<boolean> {
  try {
    await file.writeThrough(bytes, endOffset);
    return true;
  } catch (error) {
    if (isOutOfSpace(error)) return false;
    throw new FsyncError(error as Error);
  }
}

/** Preallocates zeros after the log, so that most writes do not change the file size. */
async function preallocate(segment: Segment, sizeBytes: number): Promise<void> {
  const neededBytes = segment.endOffset + sizeBytes;
  if (neededBytes <= segment.filledBytes || sizeBytes > preallocateGroupMaxBytes) return;
  await segment.file.write(preallocationZeros, neededBytes);
  segment.filledBytes = neededBytes + preallocateBytes;
}

/**
 * Appends a marker record with the last durable index. Skips it if the disk is full, which is safe
 * because the next entry's record also carries that index.
 */
export async function writeMarker(segment: Segment, durableBefore: number): Promise<void> {
  const buffer = Buffer.alloc(recordHeaderBytes);
  const crc = encodeMarker(buffer, 0, { previousCrc: segment.lastCrc, durableBefore });
  segment.isSynced = false;
  try {
    await segment.file.write(buffer, segment.endOffset);
  } catch (error) {
    if (isOutOfSpace(error)) return;
    throw error;
  }
  segment.endOffset += buffer.length;
  segment.filledBytes = Math.max(segment.filledBytes, segment.endOffset);
  segment.lastCrc = crc;
}

export async function truncateSegment(segment: Segment, offset: number): Promise<void> {
  await segment.file.truncate(offset);
  await segment.file.datasync();
  segment.endOffset = offset;
  segment.filledBytes = offset;
}

/** Returns the exclusive end of the entries, starting at `from`, that fit in one group commit. */
export const findGroupCommitEnd = (entries: readonly Entry[], from: number): number =>
  findBatchEnd(entries, from, groupCommitMaxBytes, recordBytes);
