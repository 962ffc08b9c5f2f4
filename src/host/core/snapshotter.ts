import { assert } from '../../common/assert.ts';
import type { Entry, LogIndex, Position } from '../../consensus/state/types.ts';
import { captureState } from '../../machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Clock, SavedSnapshot, SnapshotStore } from './environment.ts';
import { isOldData } from './upgrading.ts';

export type SnapshotterOptions = {
  readonly store: Pick<SnapshotStore, 'save'>;
  readonly clock: Clock;
  /** Bytes of log between snapshots. The size of the last snapshot is used if it is larger. */
  readonly intervalBytes: number;
  /** Size of the snapshot loaded at startup. */
  readonly lastSizeBytes: number;
  /** Index of the snapshot loaded at startup. */
  readonly lastIndex: number;
  /** Called after each snapshot. The next one does not start until the promise settles. */
  readonly onSaved: (
    position: Position,
    savedSnapshot: SavedSnapshot,
    durationMs: number,
    keepsLog: boolean,
  ) => Promise<void>;
  /** Called when a snapshot starts, and when it has ended together with its compaction. */
  readonly onSaving?: (isSaving: boolean) => void;
  readonly onFailure: (error: Error) => void;
  /** Resolves when the half-applied entry has ended. */
  readonly waitForEntry: () => Promise<void>;
};

/**
 * Takes snapshots, at the latest when the log has grown by its limit. `SnapshotScheduler` normally
 * starts them earlier. The state is captured synchronously and written in the background.
 */
export class Snapshotter {
  readonly #options: SnapshotterOptions;
  #bytesSinceCompaction = 0;
  #isSnapshotForced = false;
  #lastSizeBytes: number;
  /** Index of the newest snapshot on disk. */
  #lastIndex: number;
  #isPaused = false;
  #activeSave: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: SnapshotterOptions) {
    this.#options = options;
    this.#lastSizeBytes = options.lastSizeBytes;
    this.#lastIndex = options.lastIndex;
  }

  /** Takes a snapshot at the next applied entry, regardless of the size of the log. */
  requestSnapshot(): void {
    this.#isSnapshotForced = true;
  }

  /** Counts an applied entry, and starts a snapshot of the resulting `state` if one is due. */
  onApplied(state: ReplicatedState, entry: Entry): void {
    this.#bytesSinceCompaction += entry.payload.length;
    // A snapshot follows the upgrade, so that no restart needs the code that old entries run.
    if (isOldData(state)) {
      this.#isSnapshotForced = true;
      return;
    }
    if (this.#isSnapshotForced || this.logShare >= 1)
      this.startIfIdle(state, { term: entry.term, index: entry.index });
  }

  /** The log's growth since the last compaction, as a fraction of its limit. */
  get logShare(): number {
    return this.#bytesSinceCompaction / Math.max(this.#options.intervalBytes, this.#lastSizeBytes);
  }

  /** Starts a snapshot of `state`, which is at `position`, if none is in progress. */
  startIfIdle(state: ReplicatedState, position: Position, { keepsLog = false } = {}): void {
    if (this.#isBusy(state) || this.#isPaused || this.#isStopped) return;
    // State in the format of 0.1 cannot be captured.
    if (state.legacy === undefined) void this.#startSave(state, position, keepsLog);
  }

  /** Records that a peer's snapshot has become the newest one. */
  onInstalled({ index }: Position): void {
    this.#lastIndex = Math.max(this.#lastIndex, index);
  }

  /**
   * Takes a snapshot of `state` now, unless the newest one covers the applied entry `index`. Rejects
   * if no such snapshot results.
   */
  async cover(
    index: number,
    state: ReplicatedState,
    positionAt: (index: LogIndex) => Position,
  ): Promise<void> {
    while (this.#isBusy(state)) await (this.#activeSave ?? this.#options.waitForEntry());
    if (this.#lastIndex >= index) return;
    this.startIfIdle(state, positionAt(state.appliedIndex as LogIndex));
    await this.#activeSave;
    if (this.#lastIndex < index) throw new Error('this server could not save a snapshot');
  }

  /** Takes a snapshot of `state` now, even if the newest one is as recent. Rejects if that fails. */
  async takeSnapshot(
    state: ReplicatedState,
    positionAt: (index: LogIndex) => Position,
  ): Promise<void> {
    while (this.#isBusy(state)) await (this.#activeSave ?? this.#options.waitForEntry());
    if (this.#isPaused) throw new Error('this server is being repaired');
    if (!this.#isStopped) await this.#startSave(state, positionAt(state.appliedIndex as LogIndex));
    if (this.#isStopped) throw new Error('the server is shutting down');
  }

  /** Waits for the snapshot in progress, then runs `task` and starts no snapshot until it ends. */
  async whilePaused(task: () => Promise<void>): Promise<void> {
    this.#isPaused = true;
    try {
      await this.#activeSave;
      await task();
    } finally {
      this.#isPaused = false;
    }
  }

  /** Abandons any snapshot in progress. Its temporary file never becomes a snapshot. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#activeSave;
  }

  #isBusy({ isMidEntry }: ReplicatedState): boolean {
    return this.#activeSave !== undefined || isMidEntry;
  }

  #startSave(state: ReplicatedState, position: Position, keepsLog = false): Promise<void> {
    if (!keepsLog) this.#bytesSinceCompaction = 0;
    this.#isSnapshotForced = false;
    const save = this.#save(state, position, keepsLog);
    this.#activeSave = save.catch(this.#options.onFailure).finally(() => {
      this.#activeSave = undefined;
      this.#options.onSaving?.(false);
    });
    this.#options.onSaving?.(true);
    return save;
  }

  async #save(state: ReplicatedState, position: Position, keepsLog: boolean): Promise<void> {
    const { store, clock, onSaved } = this.#options;
    assert(
      position.index === state.appliedIndex && !state.isMidEntry,
      'a snapshot must hold the whole state of its position',
    );
    const startedAt = clock.monotonicNow();
    const savedSnapshot = await store.save(position, captureState(state), () => this.#isStopped);
    if (savedSnapshot === undefined) return;
    this.#lastSizeBytes = savedSnapshot.sizeBytes;
    this.#lastIndex = Math.max(this.#lastIndex, position.index);
    await onSaved(position, savedSnapshot, clock.monotonicNow() - startedAt, keepsLog);
  }
}
