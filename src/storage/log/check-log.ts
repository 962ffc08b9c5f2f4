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
  durable: DurableSegment,
): Promise<string | undefined> {
  try {
    const file = await fileSystem.openToRead(durable.path);
    return await verifyRecords(file, durable).finally(() => file.close());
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
  let index = firstIndex;
  let previousCrc = 0;
  for (let offset = segmentHeaderBytes; offset < endOffset; ) {
    const record = await reader.at(offset);
    const isNext =
      record?.previousCrc === previousCrc &&
      (record.type === 'mark' || record.entry.index === index);
    if (record === undefined || !isNext) {
      return `invalid record at byte ${offset}, in entry ${index}`;
    }
    if (record.type === 'entry') index += 1;
    previousCrc = record.crc;
    offset += record.sizeBytes;
  }
  return undefined;
}
