import type { StreamFilter } from '../../common/journal-filter.ts';
import {
  type ArchivedBatch,
  isHole,
  joinHoles,
  sliceBatch,
  sliceBatchThrough,
  toHole,
} from '../../formats/journal-batch.ts';
import { findGroupFloor, findLowestGroupFloor } from '../../machines/journal/groups.ts';
import { withoutLost } from '../../machines/journal/lost-ranges.ts';
import { hasHoles } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { findStreamStart } from '../../machines/journal/trims.ts';

/*
 * The replicated state decides which entries are trimmed, whatever the files still hold. Every path
 * that takes batches out of a server or a backup passes them through here.
 */

/** Returns the number before which the entries of a filter's streams are hidden. */
export function firstVisibleSeq(journal: JournalState, filter: StreamFilter): number {
  const { stream, prefix } = filter;
  if (stream !== undefined) return findEntryStart(journal, stream);
  if (prefix === undefined || !hasHoles(journal)) return 1;
  return Math.max(
    findStreamStart(journal, filter),
    findLowestGroupFloor(journal.groupFloors, prefix),
  );
}

/** Returns the number before which the entries of a stream, or those without one, are hidden. */
export function findEntryStart(journal: JournalState, stream: string | undefined): number {
  if (!hasHoles(journal)) return 1;
  const start = stream === undefined ? 1 : findStreamStart(journal, { stream });
  return Math.max(start, findGroupFloor(journal.groupFloors, stream));
}

/** Returns what trims have left of a batch, if anything. It disregards lost ranges. */
export function withoutTrimmed(
  journal: JournalState,
  batch: ArchivedBatch,
): ArchivedBatch | undefined {
  const seq = findEntryStart(journal, batch.stream);
  return isHole(batch) || seq >= batch.firstSeq + batch.count ? undefined : sliceBatch(batch, seq);
}

/** Returns the parts of a batch that are neither trimmed nor lost, in ascending order. */
export function listVisibleParts(journal: JournalState, batch: ArchivedBatch): ArchivedBatch[] {
  const rest = withoutTrimmed(journal, batch);
  if (rest === undefined) return [];
  if (journal.lostRanges.length === 0) return [rest];
  const range = { firstSeq: rest.firstSeq, lastSeq: rest.firstSeq + rest.count - 1 };
  return withoutLost(journal, range).map(({ firstSeq, lastSeq }) =>
    sliceBatchThrough(sliceBatch(rest, firstSeq), lastSeq),
  );
}

/** Replaces trimmed and lost entries by holes. It leaves the entries alone that are newer than `journal`. */
export const hideTrimmed = (
  journal: JournalState,
  batches: AsyncIterable<ArchivedBatch>,
): AsyncIterable<ArchivedBatch> => (hasHoles(journal) ? replaceByHoles(journal, batches) : batches);

/** Like `hideTrimmed`, in the compact form that suits a file. */
export const removeTrimmed = (
  journal: JournalState,
  batches: AsyncIterable<ArchivedBatch>,
): AsyncIterable<ArchivedBatch> =>
  hasHoles(journal) ? joinHoles(replaceByHoles(journal, batches)) : batches;

async function* replaceByHoles(
  journal: JournalState,
  batches: AsyncIterable<ArchivedBatch>,
): AsyncGenerator<ArchivedBatch> {
  for await (const batch of batches) {
    let seq = batch.firstSeq;
    for (const part of listVisibleParts(journal, batch)) {
      if (part.firstSeq > seq) yield toHole(batch, seq, part.firstSeq);
      yield part;
      seq = part.firstSeq + part.count;
    }
    if (seq < batch.firstSeq + batch.count) yield toHole(batch, seq, batch.firstSeq + batch.count);
  }
}
