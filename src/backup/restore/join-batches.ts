import { asBuffer } from '../../common/codec/byte-string.ts';
import type { BackupItem } from '../../formats/backup-items.ts';
import { type ArchivedBatch, sliceBatch, toHole } from '../../formats/journal-batch.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { type Interval, toSeqRange } from '../target/catalog.ts';

/** Stands in for a lost journal entry, so that readers notice the loss. */
export const placeholder = '{"lost":true}';
const batchMaxEntries = 10_000;

/** Yields each entry from `firstSeq` on once, and fills the `unread` ranges that follow a batch. */
export async function* joinBatches(
  batches: AsyncIterable<ArchivedBatch>,
  firstSeq: number,
  unread: readonly Interval[],
  journal: JournalState,
): AsyncGenerator<ArchivedBatch> {
  const ranges = new Map(unread.map(range => [range.first, range]));
  let nextSeq = firstSeq;
  for await (const batch of batches) {
    if (batch.firstSeq + batch.count <= nextSeq) continue;
    yield sliceBatch(batch, nextSeq);
    nextSeq = batch.firstSeq + batch.count;
    const range = ranges.get(nextSeq);
    if (range === undefined) continue;
    yield* fill(range, batch, journal);
    nextSeq = range.last + 1;
  }
}

/** Whether a batch stands in for lost entries, as in a file from `restore --allow-journal-loss`. */
export const holdsPlaceholders = ({ stream, data }: ArchivedBatch): boolean =>
  stream === undefined &&
  asBuffer(data).toString('latin1', 1, 1 + placeholder.length) === placeholder;

/** Yields the batches as the items of a backup, with the ascending `gaps` in their places. */
export async function* addGaps(
  batches: AsyncIterable<ArchivedBatch>,
  gaps: readonly Interval[],
): AsyncGenerator<BackupItem> {
  const reason = 'the target lacks them';
  const rest = gaps.map(gap => ({ type: 'gap', ...toSeqRange(gap), reason }) as const);
  for await (const batch of batches) {
    while ((rest[0]?.firstSeq ?? Infinity) < batch.firstSeq) yield* rest.splice(0, 1);
    yield { type: 'batch', batch };
  }
  yield* rest;
}

/** Returns the parts of a range that no restore has skipped. */
export function listUsed({ skipped }: JournalState, range: Interval): Interval[] {
  const starts = [range.first, ...skipped.map(({ last }) => Math.max(range.first, last + 1))];
  return starts
    .map((first, at) => ({
      first,
      last: Math.min(range.last, (skipped[at]?.first ?? Infinity) - 1),
    }))
    .filter(({ first, last }) => first <= last);
}

/** Yields placeholders for the lost entries of a range, and holes for its skipped numbers. */
function* fill(
  range: Interval,
  previous: ArchivedBatch,
  journal: JournalState,
): Generator<ArchivedBatch> {
  let nextSeq = range.first;
  for (const { first, last } of listUsed(journal, range)) {
    if (nextSeq < first) yield toHole(previous, nextSeq, first);
    for (nextSeq = first; nextSeq <= last;) {
      const count = Math.min(batchMaxEntries, last - nextSeq + 1);
      const data = Buffer.from(`[${Array(count).fill(placeholder).join()}]`);
      yield { ...previous, firstSeq: nextSeq, count, data, stream: undefined, trace: undefined };
      nextSeq += count;
    }
  }
  if (nextSeq <= range.last) yield toHole(previous, nextSeq, range.last + 1);
}
