import { crc32 } from 'node:zlib';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { LogFile } from '../fs/file-system.ts';
import { decodeRecord, type LogRecord } from './record.ts';
import {
  decodeDirectoryId,
  encodeSegmentHeader,
  type Segment,
  segmentFormatVersion,
  segmentHeaderBytes,
  setEntryOffset,
} from './segment.ts';

/** The result of scanning a segment: its valid prefix, and what follows that prefix. */
export type SegmentScan = {
  readonly segment: Segment;
  readonly ending:
    | { readonly type: 'clean' }
    /** The trailing bytes are neither a record nor zeros: a crash tore the last write. */
    | { readonly type: 'torn' }
    /** Creation was interrupted before the header became durable, so the segment has no entries. */
    | { readonly type: 'uninitialized' }
    /** Data that was once durable is invalid. Truncating it would lose acknowledged entries. */
    | { readonly type: 'corrupt'; readonly why: string };
};

type ScanOptions = {
  readonly firstIndex: number;
  readonly directoryId: string;
  /**
   * First index of the next segment. Only the last segment can have a torn entry, because a new
   * segment is created only after all earlier entries are durable.
   */
  readonly nextFirstIndex: number | undefined;
  /**
   * Whether the metadata records this segment as durable, so that its entries may have been
   * acknowledged. Undefined in data from older releases.
   */
  readonly isKnown: boolean | undefined;
  /** Provides a read buffer of exactly this size. Entry payloads are views into it. */
  readonly bufferFor: (sizeBytes: number) => Buffer;
};

/** Reads an entire segment and calls `onEntry` for each valid entry in order. */
export async function scanSegment(
  file: LogFile,
  path: string,
  options: ScanOptions,
  onEntry: (entry: Entry) => void,
): Promise<SegmentScan> {
  const content = options.bufferFor(await file.sizeBytes());
  content.fill(0, await file.read(content, 0));
  const segment = newSegment(file, path, options.firstIndex, content.length);
  if (!hasValidHeader(content, path, options)) {
    const isUninitialized =
      options.nextFirstIndex === undefined && !(options.isKnown ?? hasHeader(content));
    const reason = 'the header is invalid';
    return {
      segment,
      ending: isUninitialized ? { type: 'uninitialized' } : { type: 'corrupt', why: reason },
    };
  }
  for (
    let record = nextRecord(content, segment);
    record !== undefined;
    record = nextRecord(content, segment)
  ) {
    if (record.type === 'entry') {
      setEntryOffset(segment, record.entry.index, record.offset);
      segment.lastIndex = record.entry.index;
      onEntry(record.entry);
    }
    segment.endOffset = record.offset + record.sizeBytes;
    segment.lastCrc = record.crc;
  }
  const writtenContent = trimZeros(content);
  if (writtenContent.length <= segment.endOffset) return { segment, ending: { type: 'clean' } };
  // If no entry is missing, the trailing bytes are an unsynced marker record, which holds no data.
  const hasAllEntries = options.nextFirstIndex === segment.lastIndex + 1;
  if (hasAllEntries) return { segment, ending: { type: 'clean' } };
  const isLastSegment = options.nextFirstIndex === undefined;
  if (isLastSegment && !wasDurable(writtenContent, segment))
    return { segment, ending: { type: 'torn' } };
  const why = `invalid record at byte ${segment.endOffset}, in entry ${segment.lastIndex + 1}`;
  return { segment, ending: { type: 'corrupt', why } };
}

const newSegment = (
  file: LogFile,
  path: string,
  firstIndex: number,
  filledBytes: number,
): Segment => ({
  path,
  file,
  firstIndex,
  lastIndex: firstIndex - 1,
  endOffset: segmentHeaderBytes,
  filledBytes,
  isSynced: false,
  lastCrc: 0,
  entryOffsets: new Uint32Array(0),
});

/**
 * Returns false for a corrupt header. Throws for a segment of another format version or data
 * directory, which must not be repaired.
 */
function hasValidHeader(
  content: Buffer,
  path: string,
  { firstIndex, directoryId }: ScanOptions,
): boolean {
  const header = content.subarray(0, segmentHeaderBytes);
  if (header.equals(encodeSegmentHeader(firstIndex, directoryId))) return true;
  const isHeaderComplete = header.length === segmentHeaderBytes;
  if (!isHeaderComplete || header.readUInt32LE(92) !== crc32(header.subarray(0, 92))) return false;
  const version = header.readUInt32LE(8);
  if (version !== segmentFormatVersion) {
    throw new StartupError(
      `the log file ${path} has format version ${version}, but this release reads version ` +
        `${segmentFormatVersion}; run the release that wrote it`,
    );
  }
  // A segment of this directory under the wrong file name counts as corrupt.
  if (decodeDirectoryId(header) === directoryId) return false;
  throw new StartupError(
    `the log file ${path} belongs to another data directory; restore the original file`,
  );
}

const hasHeader = (content: Buffer): boolean =>
  content.length >= segmentHeaderBytes &&
  content.subarray(0, segmentHeaderBytes).some(byte => byte !== 0);

/** Returns the next record if it is valid and continues the log. */
function nextRecord(content: Buffer, segment: Segment): LogRecord | undefined {
  const record = decodeRecord(content, segment.endOffset);
  if (record === undefined || record.previousCrc !== segment.lastCrc) return undefined;
  const isExpectedRecord = record.type === 'mark' || record.entry.index === segment.lastIndex + 1;
  return isExpectedRecord ? record : undefined;
}

/** Trims trailing zeros a page at a time, because preallocation may far exceed the records. */
function trimZeros(content: Buffer): Buffer {
  let end = content.length;
  while (end > 0 && isZero(content.subarray(Math.max(0, end - zeroPage.length), end))) {
    end = Math.max(0, end - zeroPage.length);
  }
  while (end > 0 && content[end - 1] === 0) end -= 1;
  return content.subarray(0, end);
}

const zeroPage = Buffer.alloc(4096);
const isZero = (bytes: Buffer): boolean => bytes.equals(zeroPage.subarray(0, bytes.length));

/** Returns true if a later record proves that the first invalid entry was once durable. */
function wasDurable(content: Buffer, segment: Segment): boolean {
  const invalidIndex = segment.lastIndex + 1;
  for (let offset = segment.endOffset + 8; offset < content.length; offset += 8) {
    const record = decodeRecord(content, offset);
    if (record !== undefined && record.durableBefore >= invalidIndex) return true;
  }
  return false;
}
