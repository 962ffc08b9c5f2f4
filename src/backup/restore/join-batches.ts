import { type ArchivedBatch, sliceBatch } from '../../formats/journal-batch.ts';
import type { Interval } from '../target/catalog.ts';

/** Stands in for a lost journal entry, because a journal's sequence numbers are consecutive. */
export const placeholder = '{"lost":true}';
const batchMaxEntries = 10_000;

/** Yields each entry from `firstSeq` on once, with placeholders for the `lost` ones. */
export async function* joinBatches(
  batches: AsyncIterable<ArchivedBatch>,
  firstSeq: number,
  lost: readonly Interval[],
): AsyncGenerator<ArchivedBatch> {
  const lostThrough = new Map(lost.map(({ first, last }) => [first, last]));
  let nextSeq = firstSeq;
  for await (const batch of batches) {
    if (batch.firstSeq + batch.count <= nextSeq) continue;
    yield sliceBatch(batch, nextSeq);
    nextSeq = batch.firstSeq + batch.count;
    for (const last = lostThrough.get(nextSeq) ?? 0; nextSeq <= last; ) {
      const count = Math.min(batchMaxEntries, last - nextSeq + 1);
      const data = Buffer.from(`[${Array(count).fill(placeholder).join()}]`);
      yield { ...batch, firstSeq: nextSeq, count, data, stream: undefined, trace: undefined };
      nextSeq += count;
    }
  }
}
