import { zstdDecompressSync } from 'node:zlib';
import { type ArchivedBatch, decodeBatch } from '../../formats/journal-batch.ts';

/* Reads the format of archive files without the shipped readers, which the simulator checks. */

const [magicBytes, frameHeaderBytes, blockHeaderBytes, lengthBytes] = [8, 8, 40, 4];

/** Returns the batches of the frames that are the same in `present` as they were `written`. */
export function listIntactBatches(written: Buffer, present: Buffer): ArchivedBatch[] {
  const batches: ArchivedBatch[] = [];
  let damagedCount = 0;
  for (let end = magicBytes; end < written.length;) {
    const start = end;
    end = start + frameHeaderBytes + written.readUInt32LE(start);
    const payload = written.subarray(start + frameHeaderBytes, end);
    const isBlock = payload.readDoubleLE(0) < 0;
    const isIntact = written.compare(present, start, end, start, end) === 0;
    // After two damaged frames, nothing may be left of the checksum that a plain one continues.
    if (isIntact && isBlock) batches.push(...splitBlock(payload));
    else if (isIntact && damagedCount < 2) batches.push(decodeBatch(payload));
    damagedCount = isIntact ? 0 : damagedCount + 1;
  }
  return batches;
}

function* splitBlock(payload: Buffer): Generator<ArchivedBatch> {
  const content = zstdDecompressSync(payload.subarray(blockHeaderBytes));
  for (let end = 0; end < content.length;) {
    const start = end + lengthBytes;
    end = start + content.readUInt32LE(end);
    yield decodeBatch(content, start, end);
  }
}
