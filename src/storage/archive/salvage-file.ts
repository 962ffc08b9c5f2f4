import { crc32 } from 'node:zlib';
import { type ArchivedBatch, decodeBatch, holeFrameBytes } from '../../formats/journal-batch.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { frameHeaderBytes, openFrame } from '../fs/frames.ts';
import { type ArchiveFile, archiveMagic } from './archive-file.ts';

/** An unreadable sector spoils one read of this size. */
const pageBytes = 4096;
/** The offsets of a batch's first sequence number and of its count, within its frame. */
const [seqOffset, countOffset] = [frameHeaderBytes + 24, frameHeaderBytes + 32];

/**
 * Yields the batches of a damaged archive file whose checksums are correct, in order. A checksum
 * continues the previous one, so a frame is lost too if nothing is left of its predecessor's.
 */
export async function* salvageArchiveFile(
  fileSystem: Pick<FileSystem, 'openToRead'>,
  file: ArchiveFile,
): AsyncGenerator<ArchivedBatch> {
  const bytes = await readIntactPages(fileSystem, file);
  /** Where the last frame that has not been verified starts, and the checksum before it. */
  let [start, crc] = [archiveMagic.length, 0];
  let nextSeq = file.firstSeq;
  for (let offset = start; offset + holeFrameBytes <= bytes.length;) {
    if (!resemblesFrame(bytes, offset, nextSeq, file.lastSeq)) {
      offset += 1;
      continue;
    }
    // The damage is either in the previous frame's checksum, or elsewhere in that frame.
    const seeds =
      offset === start
        ? [crc]
        : [
            bytes.readUInt32LE(start + 4),
            crc32(bytes.subarray(start + frameHeaderBytes, offset), crc),
          ];
    const frame = bytes.subarray(offset, offset + frameHeaderBytes + bytes.readUInt32LE(offset));
    const payload = seeds.map(seed => openFrame(frame, seed)).find(Boolean);
    if (payload === undefined) {
      [start, crc] = [offset, seeds[0] ?? 0];
      offset += 1;
      continue;
    }
    const batch = decodeBatch(payload);
    yield batch;
    nextSeq = batch.firstSeq + batch.count;
    offset += frame.length;
    [start, crc] = [offset, frame.readUInt32LE(4)];
  }
}

/** A damaged length hides the next frame, so this test finds it. Few other offsets pass. */
function resemblesFrame(bytes: Buffer, offset: number, seqMin: number, seqMax: number): boolean {
  const firstSeq = bytes.readDoubleLE(offset + seqOffset);
  const count = bytes.readDoubleLE(offset + countOffset);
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
async function readIntactPages(
  fileSystem: Pick<FileSystem, 'openToRead'>,
  { path, sizeBytes }: ArchiveFile,
): Promise<Buffer> {
  const bytes = Buffer.alloc(sizeBytes);
  const file = await fileSystem.openToRead(path);
  try {
    for (let offset = 0; offset < sizeBytes; offset += pageBytes)
      await file.read(bytes.subarray(offset, offset + pageBytes), offset).catch(error => {
        if (error.code !== 'EIO') throw error;
      });
  } finally {
    await file.close();
  }
  return bytes;
}
