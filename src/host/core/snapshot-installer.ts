import { assert } from '../../common/assert.ts';
import type { LogIndex, NodeId, Position } from '../../consensus/state/types.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Clock, FetchedSnapshot, SnapshotStore } from './environment.ts';
import type { Snapshotter } from './snapshotter.ts';

export type SnapshotInstallerOptions = {
  readonly store: SnapshotStore;
  readonly snapshotter: Pick<Snapshotter, 'whilePaused' | 'onInstalled'>;
  /** Called once the snapshot is durable locally, or with undefined if the download failed. */
  readonly fetched: (position: Position | undefined, isRepair: boolean) => void;
  /** Replaces the local state with the state of the snapshot. */
  readonly install: (state: ReplicatedState) => void;
  /** Frees disk space after a download that took `wastedMs` and found too little. */
  readonly reclaim: (source: NodeId, wastedMs: number) => Promise<void>;
  readonly clock: Clock;
  readonly onFailure: (error: Error) => void;
};

/**
 * Fetches and installs a peer's snapshot when the entries this server needs were compacted, or to
 * repair its state.
 */
export class SnapshotInstaller {
  readonly #options: SnapshotInstallerOptions;
  #fetchedSnapshot: FetchedSnapshot | undefined;
  #activeFetch: Promise<void> | undefined;
  #onRepairEnded: ((installed: Position | undefined) => void) | undefined;
  #isStopped = false;

  constructor(options: SnapshotInstallerOptions) {
    this.#options = options;
  }

  fetch(source: NodeId, replacesThrough?: LogIndex): void {
    const { snapshotter, onFailure } = this.#options;
    const run = (): Promise<void> => this.#fetch(source, replacesThrough);
    // A snapshot of the diverged state must not overwrite the fetched one or add to the new archive.
    const fetch = replacesThrough === undefined ? run() : snapshotter.whilePaused(run);
    this.#activeFetch = fetch.catch(onFailure);
  }

  /** Sets the listener for the end of a repair's download. It gets undefined after a failure. */
  onRepairEnded(listener: (installed: Position | undefined) => void): void {
    this.#onRepairEnded = listener;
  }

  /** Installs the fetched snapshot after the consensus core has accepted it. */
  load(position: Position): void {
    const fetchedSnapshot = this.#fetchedSnapshot;
    this.#fetchedSnapshot = undefined;
    assert(
      fetchedSnapshot?.position.index === position.index,
      'a snapshot must be fetched before it is installed',
    );
    this.#options.snapshotter.onInstalled(position);
    this.#options.install(fetchedSnapshot.state);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#activeFetch;
  }

  async #fetch(source: NodeId, replacesThrough: LogIndex | undefined): Promise<void> {
    if (this.#isStopped) return;
    const isRepair = replacesThrough !== undefined;
    const { store, clock, reclaim } = this.#options;
    const startedAtMs = clock.monotonicNow();
    this.#fetchedSnapshot = await this.#options.store.fetch(source, replacesThrough);
    if (!isRepair && store.wasOutOfSpace())
      await reclaim(source, clock.monotonicNow() - startedAtMs);
    const position = this.#fetchedSnapshot?.position;
    if (!this.#isStopped) this.#options.fetched(position, isRepair);
    const isLoaded = this.#fetchedSnapshot === undefined;
    // If the core has not loaded the snapshot by now, it no longer needs it.
    this.#fetchedSnapshot = undefined;
    if (isRepair) this.#onRepairEnded?.(isLoaded ? position : undefined);
  }
}
