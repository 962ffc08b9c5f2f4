import { type ArchivedBatch, joinHoles, takeEntriesThrough } from '../../formats/journal-batch.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Archive } from '../core/environment.ts';
import { getReceivedFloor } from './deletions.ts';
import {
  findCommittedStart,
  firstRetainedSeq,
  getJournal,
  getJournalState,
  type JournalSources,
  readBatches,
} from './journal-reader.ts';
import { readAvailableBatches } from './scan-journal.ts';
import { hasCommittedStart } from './start-levels.ts';
import { removeTrimmed } from './trimmed-entries.ts';

/* How the journal gets into another archive, apart from the transport. */

/** The journal that follows a snapshot on its way to a peer. Call `release` at the end. */
export type JournalOffer = {
  readonly fromSeq: number;
  /** A committed state hides the entries before this one. It can be later than the snapshot. */
  readonly floor: number;
  /** Yields the batches up to the snapshot's log index, without those that this server lacks. */
  read(throughIndex: number): AsyncIterable<ArchivedBatch>;
  release(): void;
};

/** Holds the retained entries after `afterSeq` for a peer. */
export function offerJournal(sources: JournalSources, afterSeq: number): JournalOffer {
  const fromSeq = Math.max(afterSeq + 1, firstRetainedSeq(sources));
  return {
    fromSeq,
    floor: findCommittedStart(sources),
    async *read(throughIndex) {
      // Below that level, the peer would take a gap at the start for an expiry.
      const read = hasCommittedStart(sources.state) ? readAvailableBatches : readBatches;
      for await (const batch of read(sources, fromSeq)) {
        if (batch.index > throughIndex) return;
        yield batch;
      }
    },
    // This also stops a purge, which could join a hole within the snapshot with one after it.
    release: sources.archive.hold(fromSeq),
  };
}

/** Yields what this server has of the entries that a peer lacks. Their range can end within a batch. */
export function readForRepair(sources: JournalSources, fromSeq: number, throughSeq: number) {
  const endSeq = Math.max(throughSeq, getJournal(sources.state).lastSeq);
  return takeEntriesThrough(readAvailableBatches(sources, fromSeq, endSeq), throughSeq);
}

/** Stores the journal that came with a peer's snapshot. */
export async function storeOfferedJournal(
  archive: Archive,
  offer: {
    readonly state: ReplicatedState;
    readonly throughIndex: number;
    readonly floor: number;
    readonly batches: AsyncIterable<ArchivedBatch>;
    readonly replacesAll: boolean;
  },
): Promise<void> {
  const { state, batches, floor } = offer;
  archive.adoptLevel(state.level);
  await archive.receive({
    ...offer,
    mayHaveGaps: true,
    batches: joinHoles(batches),
    lastSeq: getJournal(state).lastSeq,
    floor: getReceivedFloor(state, floor),
  });
  await archive.drop();
}

/** Fills the empty archive of a new history, after `restore` or `recover`. */
export async function beginJournal(
  archive: Archive,
  state: ReplicatedState,
  batches: AsyncIterable<ArchivedBatch>,
  throughIndex: number,
  { mayHaveGaps = false } = {},
): Promise<void> {
  const { lastSeq } = getJournal(state);
  archive.adoptLevel(state.level);
  await archive.receive({
    mayHaveGaps,
    batches: removeTrimmed(getJournalState(state), batches),
    throughIndex,
    lastSeq,
    floor: getReceivedFloor(state, 1),
  });
  // New entries would get numbers that count as archived, so no read or compaction would see them.
  if (archive.lastSeq !== lastSeq)
    throw new Error(`the journal ends at entry ${archive.lastSeq}, but its state at ${lastSeq}`);
}
