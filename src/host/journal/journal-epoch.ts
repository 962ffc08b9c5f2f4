import { murmur3 } from '../../common/codec/murmur3.ts';
import { currentHistory } from '../../machines/journal/histories.ts';
import { countTrims } from '../../machines/journal/retention-state.ts';
import { firstRetainedSeq, getJournalState, type JournalSources } from './journal-reader.ts';

/**
 * Returns a text that changes whenever a trim, an expiry or a restore may have removed entries. While
 * it stays the same, a page that was read earlier is still right.
 */
export function getJournalEpoch(sources: Pick<JournalSources, 'state' | 'archive'>): string {
  const journal = getJournalState(sources.state);
  const firstSeq = Math.max(firstRetainedSeq(sources), journal.expiredBefore);
  const floors = journal.groupFloors.map(({ before }) => before).join();
  return `${currentHistory(journal)}.${firstSeq}.${countTrims(journal)}.${murmur3(floors)[0]}`;
}
