/* This module encodes what both disk and wire carry: journal batches, and `backup-items.ts`. */

import { joinJsonArray, readStoredBatch } from '../common/codec/stored-json.ts';

const batchHeaderBytes = 40;

/** Journal entries that were appended together. `data` holds them as a JSON array. */
export type ArchivedBatch = {
  /** Index of the Raft log entry that carried the batch. */
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
  readonly firstSeq: number;
  readonly count: number;
  readonly data: Uint8Array;
};

/** Encodes the fixed-size header that precedes a batch's data in a file. */
export function encodeBatchHeader({ index, term, wallMs, firstSeq, count }: ArchivedBatch): Buffer {
  const header = Buffer.allocUnsafe(batchHeaderBytes);
  header.writeDoubleLE(index, 0);
  header.writeDoubleLE(term, 8);
  header.writeDoubleLE(wallMs, 16);
  header.writeDoubleLE(firstSeq, 24);
  header.writeDoubleLE(count, 32);
  return header;
}

export const decodeBatch = (frame: Buffer): ArchivedBatch => ({
  index: frame.readDoubleLE(0),
  term: frame.readDoubleLE(8),
  wallMs: frame.readDoubleLE(16),
  firstSeq: frame.readDoubleLE(24),
  count: frame.readDoubleLE(32),
  data: frame.subarray(batchHeaderBytes),
});

/** Removes the entries before `seq` from a batch that contains `seq` or starts after it. */
export function sliceBatch(batch: ArchivedBatch, seq: number): ArchivedBatch {
  const droppedCount = seq - batch.firstSeq;
  if (droppedCount <= 0) return batch;
  const data = Buffer.from(joinJsonArray(readStoredBatch(batch.data).slice(droppedCount)));
  return { ...batch, firstSeq: seq, count: batch.count - droppedCount, data };
}

/** Yields the batches without the entries before `seq`. */
export async function* skipEntriesBefore(
  batches: AsyncIterable<ArchivedBatch>,
  seq: number,
): AsyncGenerator<ArchivedBatch> {
  for await (const batch of batches) {
    if (batch.firstSeq + batch.count > seq) yield sliceBatch(batch, seq);
  }
}
