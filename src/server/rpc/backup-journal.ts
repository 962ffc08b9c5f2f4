import type { SeqRange } from '../../common/seq-range.ts';
import type { BackupItem } from '../../formats/backup-items.ts';
import {
  type ArchivedBatch,
  isHole,
  sliceBatch,
  takeEntriesThrough,
} from '../../formats/journal-batch.ts';
import { createHoleGuard, getTrimMark } from '../../host/journal/holes-state.ts';
import { findGapEnd } from '../../host/journal/journal-inventory.ts';
import {
  getJournal,
  getJournalState,
  type JournalSources,
  readBatches,
  UnreadableJournalError,
} from '../../host/journal/journal-reader.ts';
import type { JournalState } from '../../machines/journal/state.ts';

export type JournalRequest = SeqRange & {
  /** The state whose trims appear as holes. */
  readonly journal: JournalState;
  /** The mark of the backup's state, or empty if that is `journal`. */
  readonly trimMark: string;
};

/**
 * Yields this server's part of a backup's journal, with a gap for each range that it cannot supply.
 * Throws UnreadableJournalError if it does not know where such a range ends.
 */
export async function* readJournalItems(
  sources: JournalSources,
  request: JournalRequest,
): AsyncGenerator<BackupItem> {
  const { lastSeq, journal } = request;
  const checkHole = createHoleCheck(sources, request.trimMark);
  // The range can end within a batch.
  const endSeq = Math.max(lastSeq, getJournal(sources.state).lastSeq);
  let retriedSeq = 0;
  for (let { firstSeq } = request; firstSeq <= lastSeq;) {
    try {
      const batches = readBatches(sources, firstSeq, endSeq, { journal });
      for await (const batch of takeEntriesThrough(batches, lastSeq)) {
        yield { type: 'batch', batch: checkHole(sliceBatch(batch, firstSeq)) };
        firstSeq = batch.firstSeq + batch.count;
      }
    } catch (error) {
      if (!(error instanceof UnreadableJournalError)) throw error;
      const gapEnd = findGapEnd(sources, firstSeq);
      if (gapEnd !== undefined) {
        yield { type: 'gap', firstSeq, lastSeq: Math.min(gapEnd, lastSeq), reason: error.message };
        firstSeq = gapEnd + 1;
      } else if (retriedSeq === firstSeq) throw error;
      // A repair may have replaced the damaged entries during the read.
      else retriedSeq = firstSeq;
    }
  }
}

/** Fails the call at a hole whose entries the backup's state may show. A trim is no gap. */
function createHoleCheck(sources: JournalSources, trimMark: string) {
  const requireExplained = createHoleGuard(sources);
  return (batch: ArchivedBatch): ArchivedBatch => {
    if (!isHole(batch)) return batch;
    const { firstSeq } = batch;
    if (trimMark && trimMark !== getTrimMark(getJournalState(sources.state)))
      throw new Error(`journal entry ${firstSeq} may have been trimmed after the backup began`);
    try {
      requireExplained(firstSeq);
      return batch;
    } catch (cause) {
      throw new Error((cause as Error).message, { cause });
    }
  };
}
