import { crc32 } from 'node:zlib';
import type { SeqRange } from '../../common/seq-range.ts';
import { type ArchivedBatch, decodeBatch, holeFrameBytes } from '../../formats/journal-batch.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import {
  CorruptFileError,
  type FramePosition,
  FrameReader,
  frameHeaderBytes,
  openFrame,
} from '../fs/frames.ts';
import { type ArchiveFile, archiveMagic } from './archive-file.ts';
import type { ArchiveOptions } from './archive-options.ts';
import { decompressBlock, isBlock, readCount, readFirstSeq, readPreviousCrc } from './block.ts';
import type { Compression } from './compression.ts';

/** An unreadable sector spoils one read of this size. */
const pageBytes = 4096;
/** The event loop can run after this much is read, searched or decoded. */
const stepBytes = 64 * pageBytes;

export type ReadableFiles = Pick<FileSystem, 'openToRead'>;

/** A frame of an archive file whose checksum is correct. */
export type ArchiveFrame = SeqRange & {
  readonly position: FramePosition;
  readonly payload: Buffer;
};

function toFrame(payload: Buffer, position: FramePosition): ArchiveFrame {
  const firstSeq = readFirstSeq(payload);
  return { firstSeq, lastSeq: firstSeq + readCount(payload) - 1, position, payload };
}

export type DecodedFrame = ArchiveFrame & { readonly batches: readonly ArchivedBatch[] };

const decodeFrame = ({ payload }: ArchiveFrame, compression: Compression) =>
  isBlock(payload) ? decompressBlock(payload, compression) : [decodeBatch(payload)];

/** Yields frames with their batches, a step at a time. Throws a CorruptFileError at a wrong block. */
export async function* decodeFrames(
  { path }: ArchiveFile,
  frames: readonly ArchiveFrame[],
  compression: Compression,
): AsyncGenerator<readonly DecodedFrame[]> {
  let [step, decodedBytes]: [DecodedFrame[], number] = [[], 0];
  for (const frame of frames) {
    const { firstSeq, lastSeq, position, payload } = frame;
    const batches = await decodeFrame(frame, compression);
    if (batches === undefined)
      throw new CorruptFileError(`${path} has a wrong block in place of journal entry ${firstSeq}`);
    step.push({ firstSeq, lastSeq, position, payload, batches });
    for (const { data } of batches) decodedBytes += holeFrameBytes + data.length;
    if (decodedBytes < stepBytes) continue;
    yield step;
    [step, decodedBytes] = [[], 0];
  }
  if (step.length > 0) yield step;
}

/** Reads a new file back. Throws a CorruptFileError unless its frames end where and as its writer's did. */
export async function verifyWritten(
  fileSystem: ReadableFiles,
  path: string,
  end: FramePosition,
): Promise<void> {
  const file = await fileSystem.openToRead(path);
  try {
    const reader = new FrameReader(file, path);
    await reader.readMagic(archiveMagic, 'journal archive file');
    while (await reader.next()) while (reader.nextBuffered());
    const { offset, crc } = reader.position;
    if (offset !== end.offset || crc !== end.crc)
      throw new CorruptFileError(`${path} does not hold what was just written to it`);
  } finally {
    await file.close();
  }
}

/** Yields a file's frames, read by read. Throws a CorruptFileError unless they cover its range. */
export async function* readFrames(
  fileSystem: ReadableFiles,
  { path, firstSeq, lastSeq }: ArchiveFile,
): AsyncGenerator<readonly ArchiveFrame[]> {
  const file = await fileSystem.openToRead(path);
  try {
    const reader = new FrameReader(file, path);
    await reader.readMagic(archiveMagic, 'journal archive file');
    let [nextSeq, position] = [firstSeq, reader.position];
    for (let payload = await reader.next(); payload; payload = await reader.next()) {
      const frames: ArchiveFrame[] = [];
      for (; payload !== undefined; payload = reader.nextBuffered()) {
        // The checksum of a run of zeros is correct at the start of a file.
        const frame = payload.length > 0 ? toFrame(payload, position) : undefined;
        if (frame?.firstSeq !== nextSeq)
          throw new CorruptFileError(`${path} lacks journal entry ${nextSeq}`);
        frames.push(frame);
        [nextSeq, position] = [frame.lastSeq + 1, reader.position];
      }
      yield frames;
    }
    // Only this check detects a truncation that falls exactly between two frames.
    if (nextSeq !== lastSeq + 1) throw new CorruptFileError(`${path} is truncated`);
  } finally {
    await file.close();
  }
}

/**
 * Returns the intact frames of a damaged file, in order. A checksum continues the previous one, so a
 * plain frame is lost too if nothing is left of its predecessor's.
 */
export async function salvageFrames(
  fileSystem: ReadableFiles,
  file: ArchiveFile,
  { timers, compression }: Pick<ArchiveOptions, 'timers' | 'compression'>,
): Promise<ArchiveFrame[]> {
  const bytes = await readIntactPages(fileSystem, file);
  const frames: ArchiveFrame[] = [];
  /** The last frame that has not been verified. */
  let start: FramePosition = { offset: archiveMagic.length, crc: 0 };
  let [nextSeq, stepEnd] = [file.firstSeq, stepBytes];
  for (let { offset } = start; offset + holeFrameBytes <= bytes.length;) {
    if (offset >= stepEnd) {
      await timers.yieldToEventLoop();
      stepEnd = offset + stepBytes;
    }
    if (!resemblesFrame(bytes, offset, nextSeq, file.lastSeq)) {
      offset += 1;
      continue;
    }
    const whole = bytes.subarray(offset, offset + frameHeaderBytes + bytes.readUInt32LE(offset));
    const seeds = listSeeds(bytes, offset, start);
    const crc = isConfirmedHole(bytes, offset, nextSeq, file)
      ? start.crc
      : seeds.find(seed => openFrame(whole, seed));
    if (crc === undefined) {
      start = { offset, crc: seeds[0] ?? 0 };
      offset += 1;
      continue;
    }
    const frame = toFrame(whole.subarray(frameHeaderBytes), { offset, crc });
    if (await decodeFrame(frame, compression)) frames.push(frame);
    nextSeq = frame.lastSeq + 1;
    offset += whole.length;
    start = { offset, crc: whole.readUInt32LE(4) };
  }
  return frames;
}

/** Release 0.10.0 could give the frame of a hole the checksum 0. */
export const isUncheckedHole = (bytes: Buffer, offset = 0): boolean =>
  bytes.readUInt32LE(offset) === holeFrameBytes - frameHeaderBytes &&
  bytes.readUInt32LE(offset + 4) === 0;

/** Such a hole counts if its neighbours leave exactly its entries out. */
function isConfirmedHole(
  bytes: Buffer,
  offset: number,
  nextSeq: number,
  { lastSeq }: SeqRange,
): boolean {
  const [start, end] = [offset + frameHeaderBytes, offset + holeFrameBytes];
  if (!isUncheckedHole(bytes, offset) || readFirstSeq(bytes, start) !== nextSeq) return false;
  const isLast = end + holeFrameBytes > bytes.length;
  const endSeq = isLast ? lastSeq + 1 : readFirstSeq(bytes, end + frameHeaderBytes);
  return nextSeq + readCount(bytes, start) === endSeq;
}

/** Lists the checksums that the frame at `offset` may continue. */
function listSeeds(bytes: Buffer, offset: number, previous: FramePosition): number[] {
  if (isBlock(bytes, offset + frameHeaderBytes))
    return [readPreviousCrc(bytes, offset + frameHeaderBytes)];
  if (offset === previous.offset) return [previous.crc];
  // The damage is either in the previous frame's checksum, or elsewhere in that frame.
  return [
    bytes.readUInt32LE(previous.offset + 4),
    crc32(bytes.subarray(previous.offset + frameHeaderBytes, offset), previous.crc),
  ];
}

/** A damaged length hides the next frame, so this test finds it. Few other offsets pass. */
function resemblesFrame(bytes: Buffer, offset: number, seqMin: number, seqMax: number): boolean {
  const firstSeq = readFirstSeq(bytes, offset + frameHeaderBytes);
  const count = readCount(bytes, offset + frameHeaderBytes);
  return (
    Number.isInteger(firstSeq) &&
    Number.isInteger(count) &&
    firstSeq >= seqMin &&
    count >= 1 &&
    firstSeq + count - 1 <= seqMax &&
    bytes.readUInt32LE(offset) >= holeFrameBytes - frameHeaderBytes &&
    offset + frameHeaderBytes + bytes.readUInt32LE(offset) <= bytes.length
  );
}

/** Returns a file's content, with zeros in place of the pages that the disk cannot read. */
async function readIntactPages(fileSystem: ReadableFiles, { path }: ArchiveFile): Promise<Buffer> {
  const file = await fileSystem.openToRead(path);
  try {
    const bytes = Buffer.alloc(await file.sizeBytes());
    for (let start = 0; start < bytes.length; start += stepBytes) {
      const step = bytes.subarray(start, start + stepBytes);
      if (await tryRead(file, step, start)) continue;
      for (let at = 0; at < step.length; at += pageBytes)
        await tryRead(file, step.subarray(at, at + pageBytes), start + at);
    }
    return bytes;
  } finally {
    await file.close();
  }
}

const tryRead = (file: LogFile, buffer: Buffer, offset: number): Promise<boolean> =>
  file.read(buffer, offset).then(
    bytesRead => bytesRead === buffer.length,
    (error: NodeJS.ErrnoException) => (error.code === 'EIO' ? false : Promise.reject(error)),
  );
