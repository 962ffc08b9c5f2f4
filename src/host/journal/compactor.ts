import { assert } from '../../common/assert.ts';
import type { LogIndex, Position } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { CompactableLog } from '../core/environment.ts';
import { getTrimFloor } from './deletions.ts';
import { nameHoles, nameTrimState } from './holes-state.ts';
import {
  findJournalGap,
  getJournal,
  getJournalState,
  type JournalSources,
  readUnarchivedBatches,
} from './journal-reader.ts';
import { removeTrimmed } from './trimmed-entries.ts';

export type CompactorOptions = {
  readonly sources: JournalSources & {
    readonly log: Pick<CompactableLog, 'compact' | 'dropThrough'>;
  };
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
  /** Index of the newest snapshot. */
  #snapshotIndex: number;
  /** The next compaction goes up to this index. */
  #retainedIndex: number;
  /** The trims of a peer, until this server has applied as much. */
  #peerState: ReplicatedState | undefined;
  /** Serializes compactions. */
  #compactionQueue: Promise<unknown> = Promise.resolve();

  constructor(options: CompactorOptions) {
    this.#options = options;
    options.sources.archive.adoptLevel(options.sources.state.level);
    this.#snapshotIndex = options.snapshotIndex;
    this.#retainedIndex = options.snapshotIndex;
  }

  /** Keeps the entries that a peer's committed state hides out of the archive. */
  adoptTrims(peerState: ReplicatedState): void {
    this.#peerState = peerState;
  }

  /** With `keepsLog`, it only archives, and the snapshot does not count as the previous one. */
  async snapshotSaved({ index }: Position, keepsLog = false): Promise<void> {
    const { sources } = this.#options;
    const { archive, state } = sources;
    archive.adoptLevel(state.level);
    // Drop first, so that trimmed and expired entries are not copied to the archive.
    archive.expireBefore(getTrimFloor(state));
    await archive.drop();
    // Skip lost journal entries, which would block compaction forever. Peers may still have them.
    const journalGap = findJournalGap(sources);
    if (journalGap !== undefined) await archive.skip(journalGap);
    const batches = readUnarchivedBatches(sources, index);
    // A backup that began before a trim still needs its entries. A purge removes them later.
    const isUnread = archive.watchHolds();
    await archive.add(isUnread() ? this.#removeTrimmed(batches) : batches, index);
    await archive.drop();
    const { places, lastSeq } = getJournal(state);
    const [unarchived] = places.fromSeq(archive.lastSeq + 1);
    assert(
      archive.lastSeq >= lastSeq || (unarchived?.index ?? Infinity) > archive.throughIndex,
      'the archive must hold every batch up to its log index',
    );
    places.dropThrough(archive.throughIndex);
    this.#snapshotIndex = index;
    if (keepsLog) return;
    const previousIndex = this.#retainedIndex as LogIndex;
    this.#retainedIndex = index;
    await this.#compactBefore(previousIndex);
  }

  /**
   * Compacts the log up to `index` to discard a corrupt segment. Returns false, without compacting,
   * unless both the snapshot and the archive cover that index.
   */
  async dropBefore(index: LogIndex): Promise<boolean> {
    const coveredIndex = this.#coveredIndex;
    if (index > coveredIndex) return false;
    await this.#compactBefore(index);
    return true;
  }

  /** Compacts the log up to the newest snapshot, keeping nothing for lagging followers. */
  dropCoveredLog(): Promise<void> {
    return this.#enqueue(() => this.#options.sources.log.dropThrough(this.#coveredIndex));
  }

  /** Applies the newest trims that this server knows. */
  #removeTrimmed(batches: AsyncIterable<ArchivedBatch>): AsyncIterable<ArchivedBatch> {
    const { state, archive } = this.#options.sources;
    if ((this.#peerState?.appliedIndex ?? 0) <= state.appliedIndex) this.#peerState = undefined;
    const maker = this.#peerState ?? state;
    return nameHoles(archive, nameTrimState(maker), removeTrimmed(getJournalState(maker), batches));
  }

  get #coveredIndex(): LogIndex {
    return Math.min(this.#snapshotIndex, this.#options.sources.archive.throughIndex) as LogIndex;
  }

  #compactBefore(index: LogIndex): Promise<void> {
    assert(index <= this.#coveredIndex, 'a snapshot and the archive must cover the log that goes');
    return this.#enqueue(() => this.#options.sources.log.compact(index));
  }

  #enqueue(compact: () => Promise<LogIndex | undefined>): Promise<void> {
    const { compacted } = this.#options;
    const compaction = this.#compactionQueue.then(async () => {
      const baseIndex = await compact();
      if (baseIndex !== undefined) compacted(baseIndex);
    });
    this.#compactionQueue = compaction.catch(() => undefined);
    return compaction;
  }
}
