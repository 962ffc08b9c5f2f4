import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { encodeSegmentHeader, RecordReader, segmentHeaderBytes } from './segment.ts';

/** The durable prefix of a segment at one point in time. */
export type DurableSegment = {
  readonly path: string;
  readonly directoryId: string;
  readonly firstIndex: number;
  /** Appends no longer modify the bytes before this offset. */
  readonly endOffset: number;
};

/** Corruption found in a segment while the server is running. */
export type LogCorruption = {
  readonly path: string;
  readonly why: string;
  /** First index of the next segment, or undefined if this is the newest. */
  readonly nextFirstIndex: number | undefined;
};

/** Verifies a segment's durable prefix. Returns a description of the first problem, if any. */
export async function findSegmentCorruption(
  fileSystem: Pick<FileSystem, 'openToRead'>,
  durableSegment: DurableSegment,
): Promise<string | undefined> {
  try {
    const file = await fileSystem.openToRead(durableSegment.path);
    return await verifyRecords(file, durableSegment).finally(() => file.close());
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return 'the file is missing';
  }
}

async function verifyRecords(
  file: LogFile,
  { directoryId, firstIndex, endOffset }: DurableSegment,
): Promise<string | undefined> {
  const header = Buffer.alloc(segmentHeaderBytes);
  await file.read(header, 0);
  if (!header.equals(encodeSegmentHeader(firstIndex, directoryId))) {
    return 'the header is invalid';
  }
  const reader = new RecordReader({ file, endOffset });
  let expectedIndex = firstIndex;
  let previousCrc = 0;
  for (let offset = segmentHeaderBytes; offset < endOffset;) {
    const record = await reader.at(offset);
    const isExpectedRecord =
      record?.previousCrc === previousCrc &&
      (record.type === 'mark' || record.entry.index === expectedIndex);
    if (record === undefined || !isExpectedRecord) {
      return `invalid record at byte ${offset}, in entry ${expectedIndex}`;
    }
    if (record.type === 'entry') expectedIndex += 1;
    previousCrc = record.crc;
    offset += record.sizeBytes;
  }
  return undefined;
}
