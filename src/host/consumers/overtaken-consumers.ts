import { isOvertaken } from '../../machines/journal/overtaking.ts';
import type { Consumer } from '../../machines/journal/state.ts';
import { getJournalState, type JournalSources } from '../journal/journal-reader.ts';
import { firstSelectableSeq } from '../journal/journal-selection.ts';

/** Whether a consumer may lack an entry, given what this server retains. */
export const isOvertakenHere = (
  sources: Pick<JournalSources, 'state' | 'archive'>,
  consumer: Consumer,
): boolean =>
  isOvertaken(getJournalState(sources.state), consumer, firstSelectableSeq(sources, consumer));
