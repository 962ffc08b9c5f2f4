import { type SeqRanges, subtractRanges } from '../../common/seq-range.ts';
import type { BackupItem } from '../../formats/backup-items.ts';
import { type ArchivedBatch, sliceBatch, toHole } from '../../formats/journal-batch.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { toSeqRange } from '../target/catalog.ts';

/** The ranges of a point's journal for which the target has no batch. */
export type UnreadRanges = {
  /** The entries that the point may show. */
  readonly gaps: SeqRanges;
  /** The numbers that a restore has skipped, or an operator has declared lost. */
  readonly holes: SeqRanges;
};

/** Yields each entry from `firstSeq` on once. */
export async function* joinBatches(
  batches: AsyncIterable<ArchivedBatch>,
  firstSeq: number,
): AsyncGenerator<ArchivedBatch> {
  let nextSeq = firstSeq;
  for await (const batch of batches) {
    if (batch.firstSeq + batch.count <= nextSeq) continue;
    yield sliceBatch(batch, nextSeq);
    nextSeq = batch.firstSeq + batch.count;
  }
}

export function classifyUnread(journal: JournalState, unread: SeqRanges): UnreadRanges {
  const used = subtractRanges(unread, journal.skipped.map(toSeqRange));
  const gaps = subtractRanges(used, journal.lostRanges);
  return { gaps, holes: subtractRanges(unread, gaps) };
}

/**
 * Yields the batches as the items of a backup, with the unread ranges in their places. A hole gets
 * the position of the next batch, or `end`. With an earlier time, the gap before it could expire early.
 */
export async function* addUnread(
  batches: AsyncIterable<ArchivedBatch>,
  { gaps, holes }: UnreadRanges,
  end: Pick<ArchivedBatch, 'index' | 'term' | 'wallMs'>,
): AsyncGenerator<BackupItem> {
  const holeSet = new Set(holes);
  const pending = [...gaps, ...holes].sort((a, b) => b.firstSeq - a.firstSeq);
  function* takeBefore(seq: number, position: typeof end): Generator<BackupItem> {
    for (let range = pending.at(-1); range && range.firstSeq < seq; range = pending.at(-1)) {
      pending.pop();
      yield holeSet.has(range)
        ? { type: 'batch', batch: toHole(position, range.firstSeq, range.lastSeq + 1) }
        : { type: 'gap', ...range, reason: 'the target lacks them' };
    }
  }
  for await (const batch of batches) {
    yield* takeBefore(batch.firstSeq, batch);
    yield { type: 'batch', batch };
  }
  yield* takeBefore(Infinity, end);
}
