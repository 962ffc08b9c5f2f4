import type { Entry, Position } from '../../consensus/state/types.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { captureState } from '../../machines/runtime/snapshot-records.ts';
import type { Clock, SavedSnapshot, SnapshotStore } from './environment.ts';

export type SnapshotterOptions = {
  readonly store: SnapshotStore;
  readonly clock: Clock;
  /** Bytes of log between snapshots. The size of the last snapshot is used if it is larger. */
  readonly intervalBytes: number;
  /** Size of the snapshot loaded at startup. */
  readonly lastSizeBytes: number;
  /** Called after each snapshot. The next one does not start until the promise settles. */
  readonly onSaved: (
    position: Position,
    savedSnapshot: SavedSnapshot,
    durationMs: number,
  ) => Promise<void>;
  readonly onFailure: (error: Error) => void;
};

/**
 * Takes periodic snapshots, so that a restart does not replay the whole log. The state is captured
 * synchronously and written in the background.
 */
export class Snapshotter {
  readonly #options: SnapshotterOptions;
  #bytesSinceSnapshot = 0;
  /** Forces a snapshot right after an upgrade. State in the 0.1 format is never snapshotted. */
  #isSnapshotForced = false;
  #lastSizeBytes: number;
  #activeSave: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: SnapshotterOptions) {
    this.#options = options;
    this.#lastSizeBytes = options.lastSizeBytes;
  }

  /** Takes a snapshot at the next applied entry, regardless of the size of the log. */
  requestSnapshot(): void {
    this.#isSnapshotForced = true;
  }

  /** Counts an applied entry, and starts a snapshot of the resulting `state` if one is due. */
  onApplied(state: ReplicatedState, entry: Entry): void {
    this.#bytesSinceSnapshot += entry.payload.length;
    if (state.legacy !== undefined) {
      this.#isSnapshotForced = true;
      return;
    }
    const intervalBytes = Math.max(this.#options.intervalBytes, this.#lastSizeBytes);
    const thresholdBytes = this.#isSnapshotForced ? 0 : intervalBytes;
    if (
      this.#bytesSinceSnapshot < thresholdBytes ||
      this.#activeSave !== undefined ||
      this.#isStopped
    )
      return;
    this.#bytesSinceSnapshot = 0;
    this.#isSnapshotForced = false;
    const { term, index } = entry;
    this.#activeSave = this.#save(state, { term, index })
      .catch(this.#options.onFailure)
      .finally(() => {
        this.#activeSave = undefined;
      });
  }

  /** Abandons any snapshot in progress. Its temporary file never becomes a snapshot. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#activeSave;
  }

  async #save(state: ReplicatedState, position: Position): Promise<void> {
    const { store, clock, onSaved } = this.#options;
    const startedAt = clock.monotonicNow();
    const savedSnapshot = await store.save(position, captureState(state), () => this.#isStopped);
    if (savedSnapshot === undefined) return;
    this.#lastSizeBytes = savedSnapshot.sizeBytes;
    await onSaved(position, savedSnapshot, clock.monotonicNow() - startedAt);
  }
}
