import type { LogIndex, Position } from '../../consensus/state/types.ts';
import type { Retention } from '../../storage/archive/journal-archive.ts';
import type { Clock, CompactableLog } from './environment.ts';
import {
  findJournalGap,
  getJournal,
  type JournalSources,
  readUnarchivedBatches,
} from './journal-reader.ts';

export type CompactorOptions = {
  readonly sources: JournalSources & { readonly log: Pick<CompactableLog, 'compact'> };
  readonly clock: Clock;
  readonly retention: Retention;
  /** Index of the snapshot loaded at startup. */
  readonly snapshotIndex: number;
  readonly compacted: (baseIndex: LogIndex) => void;
};

/**
 * Compacts the log after each snapshot, archiving its journal entries first. The log is retained
 * back to the previous snapshot, so that slightly lagging followers can catch up without one.
 */
export class Compactor {
  readonly #options: CompactorOptions;
  /** Index of the newest snapshot. The next compaction goes up to this index. */
  #snapshotIndex: number;
  /** Serializes compactions. */
  #compactionQueue: Promise<unknown> = Promise.resolve();

  constructor(options: CompactorOptions) {
    this.#options = options;
    this.#snapshotIndex = options.snapshotIndex;
  }

  async snapshotSaved({ index }: Position): Promise<void> {
    const { sources, clock, retention } = this.#options;
    const { archive, state } = sources;
    // Skip lost journal entries, which would block compaction forever. Peers may still have them.
    const journalGap = findJournalGap(sources);
    if (journalGap !== undefined) await archive.skip(journalGap);
    await archive.add(readUnarchivedBatches(sources, index), index);
    await archive.drop(retention, clock.wallNow());
    getJournal(state).places.dropThrough(archive.throughIndex);
    const previousIndex = this.#snapshotIndex as LogIndex;
    this.#snapshotIndex = index;
    await this.#compactBefore(previousIndex);
  }

  /**
   * Compacts the log up to `index` to discard a corrupt segment. Returns false, without compacting,
   * unless both the snapshot and the archive cover that index.
   */
  async dropBefore(index: LogIndex): Promise<boolean> {
    const coveredIndex = Math.min(this.#snapshotIndex, this.#options.sources.archive.throughIndex);
    if (index > coveredIndex) return false;
    await this.#compactBefore(index);
    return true;
  }

  #compactBefore(index: LogIndex): Promise<void> {
    const { sources, compacted } = this.#options;
    const compaction = this.#compactionQueue.then(async () => {
      const baseIndex = await sources.log.compact(index);
      if (baseIndex !== undefined) compacted(baseIndex);
    });
    this.#compactionQueue = compaction.catch(() => undefined);
    return compaction;
  }
}
