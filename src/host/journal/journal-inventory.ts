import { type SeqRanges, subtractRanges } from '../../common/seq-range.ts';
import {
  findJournalGap,
  firstRetainedSeq,
  getJournal,
  getJournalState,
  type JournalSources,
} from './journal-reader.ts';

type Sources = Pick<JournalSources, 'state' | 'log' | 'archive'>;

/** The journal entries of one server. Damage that no read has met yet counts as readable. */
export type JournalInventory = {
  readonly readable: SeqRanges;
  /** The last entry of the archive. The later ones are in the log, which consensus protects. */
  readonly archivedSeq: number;
};

export function takeInventory(sources: Sources): JournalInventory {
  const { state, archive } = sources;
  const lastSeq = Math.max(getJournal(state).lastSeq, archive.lastSeq);
  const retained = [{ firstSeq: firstRetainedSeq(sources), lastSeq }];
  const needed = subtractRanges(retained, getJournalState(state).lostRanges);
  return {
    readable: subtractRanges(needed, listMissingEntries(sources)),
    archivedSeq: archive.lastSeq,
  };
}

/** Returns the entries that this server should have, but cannot read. */
export function listMissingEntries(sources: Sources): SeqRanges {
  const unarchived = findJournalGap(sources);
  const gaps = sources.archive.findMissing(firstRetainedSeq(sources));
  return subtractRanges(
    unarchived === undefined ? gaps : [...gaps, unarchived],
    getJournalState(sources.state).lostRanges,
  );
}

/** If this server has dropped entry `seq` or is known to lack it, returns the end of that range. */
export function findGapEnd(sources: Sources, seq: number): number | undefined {
  const startSeq = Math.max(firstRetainedSeq(sources), sources.archive.firstSeq ?? 1);
  return [{ firstSeq: 1, lastSeq: startSeq - 1 }, ...listMissingEntries(sources)].find(
    gap => gap.firstSeq <= seq && seq <= gap.lastSeq,
  )?.lastSeq;
}
