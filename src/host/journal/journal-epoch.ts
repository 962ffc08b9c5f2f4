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
  return `${currentHistory(journal)}.${firstSeq}.${countTrims(journal)}`;
}
