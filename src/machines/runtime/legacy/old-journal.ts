import { PositionTable } from '../../journal/position-table.ts';
import { BoundedMap } from './bounded-map.ts';
import type { LegacyBatchLocation } from './old-result.ts';

/** A starting point for scans: the log entry at `index` begins with journal entry `first`. */
export type LegacyCheckpoint = { readonly first: number; readonly index: number };

/** The data in a legacy snapshot from which the positions of journal entries are recomputed. */
export type LegacyScanHints = {
  readonly checkpoints: LegacyCheckpoint[];
  /** Log indexes of rejected or duplicate batches, in ascending order. */
  readonly withoutEffect: number[];
  /** Log indexes of transactions that appended in their failure branch, in ascending order. */
  readonly failureTaken: number[];
};

/** The journal state of version 0.1. Its numbering carries over to the current journal. */
export type LegacyJournal = {
  readonly rememberedMax: number;
  lastSeq: number;
  /**
   * Log positions of the unarchived journal entries that follow the snapshot. Earlier positions are
   * recomputed from the scan hints in `counting`.
   */
  places: PositionTable;
  /**
   * Recent batches by ID. A reused ID replaces its older batch, as in 0.1 snapshots; `BatchTable`
   * is not used because it would keep both.
   */
  readonly byBatchId: BoundedMap<LegacyBatchLocation>;
  readonly counting: LegacyScanHints;
};

export const createLegacyJournal = (indexedBatchesMax: number): LegacyJournal => ({
  rememberedMax: indexedBatchesMax,
  lastSeq: 0,
  places: new PositionTable(),
  byBatchId: new BoundedMap(),
  counting: { checkpoints: [], withoutEffect: [], failureTaken: [] },
});

export function appendToLegacyJournal(
  journal: LegacyJournal,
  batch: { readonly batchId: string; readonly count: number },
  entry: { readonly term: number; readonly index: number },
  isFailureBranch: boolean,
): LegacyBatchLocation {
  const firstSeq = journal.lastSeq + 1;
  const lastSeq = journal.lastSeq + batch.count;
  const { term, index } = entry;
  const batchLocation = { batchId: batch.batchId, first: firstSeq, last: lastSeq, term, index };
  journal.places.add({ first: firstSeq, index, item: 0, isOfFailure: isFailureBranch });
  journal.lastSeq = lastSeq;
  journal.byBatchId.set(batch.batchId, batchLocation);
  if (journal.byBatchId.size > journal.rememberedMax) journal.byBatchId.deleteOldest();
  return batchLocation;
}
