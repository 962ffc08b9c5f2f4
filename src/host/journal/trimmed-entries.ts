import type { StreamFilter } from '../../common/journal-filter.ts';
import {
  type ArchivedBatch,
  isHole,
  joinHoles,
  sliceBatch,
  toHole,
} from '../../formats/journal-batch.ts';
import { findGroupFloor, findLowestGroupFloor } from '../../machines/journal/groups.ts';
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

/** Returns what trims have left of a batch, if anything. */
export function withoutTrimmed(
  journal: JournalState,
  batch: ArchivedBatch,
): ArchivedBatch | undefined {
  const seq = findEntryStart(journal, batch.stream);
  return isHole(batch) || seq >= batch.firstSeq + batch.count ? undefined : sliceBatch(batch, seq);
}

/** Replaces trimmed entries by holes. It leaves the entries alone that are newer than `journal`. */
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
    const rest = withoutTrimmed(journal, batch);
    if (rest !== batch)
      yield toHole(batch, batch.firstSeq, rest?.firstSeq ?? batch.firstSeq + batch.count);
    if (rest !== undefined) yield rest;
  }
}
