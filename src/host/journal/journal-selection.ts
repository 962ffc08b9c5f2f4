import {
  type BatchSelection,
  continueAfter,
  isFiltered,
  withRange,
} from '../../common/journal-filter.ts';
import { type BatchChunk, countSelected, readChunks } from '../../formats/batch-chunks.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { isInitialState } from '../../machines/runtime/replicated-state.ts';
import { createHoleGuard } from './holes-state.ts';
import {
  findCommittedStart,
  firstRetainedSeq,
  getJournal,
  getJournalState,
  type JournalSources,
  requireMoved,
} from './journal-reader.ts';
import { selectFromLog } from './log-selection.ts';
import { firstVisibleSeq, listVisibleParts } from './trimmed-entries.ts';

/** Returns the oldest sequence number from which this server can serve a filter completely. */
export const firstSelectableSeq = (
  sources: Pick<JournalSources, 'state' | 'archive'>,
  { stream }: Pick<BatchSelection, 'stream'>,
): number =>
  // A leader that retains less than this server may have removed the stream from the table.
  Math.max(
    // The empty state is served without a level, and a download may have filled the archive already.
    isInitialState(sources.state) ? findCommittedStart(sources) : firstRetainedSeq(sources),
    stream === undefined ? 1 : getJournalState(sources.state).forgottenBefore,
  );

/** Limits the selection of streams to the range of their visible entries. */
export function narrowToStream(
  { state }: JournalSources,
  selection: BatchSelection,
): BatchSelection {
  const { stream, lastSeq } = selection;
  const firstSeq = Math.max(selection.firstSeq, firstVisibleSeq(getJournalState(state), selection));
  if (stream === undefined) return withRange(selection, firstSeq, lastSeq);
  const { first = 1, last = 0 } = getJournalState(state).streams.get(stream) ?? {};
  return withRange(selection, Math.max(firstSeq, first), Math.min(lastSeq, last));
}

/** More batches than this are read without asking whether their streams are wanted. */
const testedBatchesMax = 256;

/**
 * Returns false if the tables in memory prove that the selection is empty, or that it has no stream
 * that `isWanted`.
 */
export function maySelectAny(
  sources: JournalSources,
  selection: BatchSelection,
  isWanted?: (stream: string | undefined) => boolean,
): boolean {
  if (!isFiltered(selection) && isWanted === undefined) return true;
  if (selection.firstSeq < firstSelectableSeq(sources, selection)) return true;
  const range = narrowToStream(sources, selection);
  if (range.firstSeq > range.lastSeq) return false;
  const { places } = getJournal(sources.state);
  if (!places.covers(range.firstSeq)) return true;
  if (isWanted === undefined) return places.select(range, 1).length > 0;
  const found = places.select(range, testedBatchesMax + 1);
  // A place from a snapshot has no size, and no label.
  return (
    found.length > testedBatchesMax ||
    found.some(place => place.sizeBytes === 0 || isWanted(place.stream))
  );
}

/**
 * Yields the selected batches from the archive and the log, in chunks and without trimmed entries.
 * The caller expects to take `limit` entries. Throws UnreadableJournalError rather than skipping a
 * range that it cannot read.
 */
export async function* selectBatches(
  sources: JournalSources,
  selection: BatchSelection,
  limit = 1,
): AsyncGenerator<readonly ArchivedBatch[]> {
  const journal = getJournalState(sources.state);
  const requireExplained = createHoleGuard(sources);
  const releaseHold = sources.archive.hold(selection.firstSeq);
  try {
    const read = async (rest: BatchSelection, count: number): Promise<BatchChunk> => {
      const chunk = await readChunk(sources, rest, count);
      // The index leaves holes out, so any part of the range may have been one.
      requireExplained(rest.firstSeq);
      return chunk;
    };
    for await (const stored of readChunks(selection, limit, read)) {
      const batches: ArchivedBatch[] = [];
      for (const batch of stored) {
        const parts = listVisibleParts(journal, batch);
        for (const part of selection.isDescending ? parts.reverse() : parts)
          if (countSelected(selection, part) > 0) batches.push(part);
      }
      yield batches;
    }
  } finally {
    releaseHold();
  }
}

/** Returns the number of the first retained entry of a selection, in the selection's order. */
export async function findEntry(
  sources: JournalSources,
  selection: BatchSelection,
): Promise<number | undefined> {
  const firstSeq = Math.max(selection.firstSeq, firstRetainedSeq(sources));
  const range = narrowToStream(sources, { ...selection, firstSeq });
  for await (const [batch] of selectBatches(sources, range)) {
    if (batch === undefined) continue;
    return range.isDescending
      ? Math.min(range.lastSeq, batch.firstSeq + batch.count - 1)
      : Math.max(range.firstSeq, batch.firstSeq);
  }
  return undefined;
}

/** Reads from the store that holds the start of the selection. */
async function readChunk(
  sources: JournalSources,
  selection: BatchSelection,
  count: number,
): Promise<BatchChunk> {
  const { firstSeq, lastSeq, isDescending } = selection;
  const [startSeq, archivedSeq] = [isDescending ? lastSeq : firstSeq, sources.archive.lastSeq];
  const isArchived = startSeq <= archivedSeq;
  const part = isArchived
    ? withRange(selection, firstSeq, Math.min(lastSeq, archivedSeq))
    : withRange(selection, Math.max(firstSeq, archivedSeq + 1), lastSeq);
  try {
    const { batches, rest } = await (isArchived
      ? sources.archive.select(part, count)
      : selectFromLog(sources, part, count));
    const read = { firstSeq: rest.lastSeq + 1, lastSeq: rest.firstSeq - 1 };
    return { batches, rest: continueAfter(selection, read) };
  } catch (error) {
    requireMoved(error, startSeq);
    return readChunk(sources, selection, count);
  }
}
