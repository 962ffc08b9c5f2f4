import { findJournalGap, getJournal } from '../../../src/host/journal/journal-reader.ts';
import { journalSlot } from '../../../src/machines/journal/state.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';

/**
 * Checks that a journal gap covers exactly the lost entries and ends one log index before the next
 * journal entry. If that index counted as archived too, compaction could discard the only copy of
 * its journal entries.
 */
export function checkGap(): string | undefined {
  const state = createReplicatedState();
  const { places } = getJournal(state);
  const location = { item: 0, isOfFailure: false };
  places.add({ first: 1, index: 5, ...location });
  places.add({ first: 3, index: 9, ...location });
  (state.states[journalSlot.name] as { lastSeq: number }).lastSeq = 4;
  const gapFrom = (firstIndex: number) =>
    findJournalGap({
      state,
      log: { firstIndex },
      archive: { lastSeq: 0, expiredBefore: 1 },
    } as never);
  const actual = [5, 6, 9, 10].map(firstIndex => JSON.stringify(gapFrom(firstIndex)));
  const expected = [
    undefined,
    { firstSeq: 1, lastSeq: 2, throughIndex: 8 },
    { firstSeq: 1, lastSeq: 2, throughIndex: 8 },
    { firstSeq: 1, lastSeq: 4, throughIndex: 9 },
  ].map(gap => JSON.stringify(gap));
  return actual.join() === expected.join()
    ? undefined
    : `the gaps are ${actual.join()}, expected ${expected.join()}`;
}
