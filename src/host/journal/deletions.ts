import type { HiddenEntryRemover, JournalFloor } from '../../formats/deletion.ts';
import type { BatchTransform } from '../../formats/journal-batch.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import {
  findCommittedStart,
  firstUntrimmedSeq,
  getJournal,
  getJournalState,
  type JournalSources,
} from './journal-reader.ts';
import { recordsExpiry } from './start-levels.ts';
import { removeTrimmed } from './trimmed-entries.ts';

/* An entry is deleted only if a committed state hides it. Every permission to delete begins here. */

const toFloor = (before: number, isCommitted = true) => ({ before, isCommitted }) as JournalFloor;

/** Covers the entries that every server must delete. */
export const getTrimFloor = (state: ReplicatedState): JournalFloor =>
  toFloor(firstUntrimmedSeq(state));

/** Also covers the entries that have expired, which a server with looser limits may keep. */
export const getCommittedFloor = (sources: Pick<JournalSources, 'state' | 'archive'>) =>
  toFloor(findCommittedStart(sources));

/** Accepts the committed floor that a peer has sent with its snapshot. */
export function getReceivedFloor(snapshot: ReplicatedState, peerFloor: number): JournalFloor {
  // The peer may have dropped any of its entries without a record.
  if (!recordsExpiry(snapshot)) return toFloor(getJournal(snapshot).lastSeq + 1, false);
  const { firstSeq, expiredBefore } = getJournalState(snapshot);
  return toFloor(Math.max(firstSeq, expiredBefore, peerFloor));
}

/** `pace` can slow the batches down. */
export const createRemover = (journal: JournalState, pace: BatchTransform): HiddenEntryRemover =>
  (batches => removeTrimmed(journal, pace(batches))) as HiddenEntryRemover;
