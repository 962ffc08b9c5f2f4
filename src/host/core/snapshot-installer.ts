import type { NodeId, Position } from '../../consensus/state/types.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { FetchedSnapshot, SnapshotStore } from './environment.ts';

export type SnapshotInstallerOptions = {
  readonly store: SnapshotStore;
  /** Called once the snapshot is durable locally, or with undefined if the download failed. */
  readonly fetched: (position: Position | undefined) => void;
  /** Replaces the local state with the state of the snapshot. */
  readonly install: (state: ReplicatedState) => void;
  readonly onFailure: (error: Error) => void;
};

/** Fetches and installs a peer's snapshot when the entries this server needs were compacted. */
export class SnapshotInstaller {
  readonly #options: SnapshotInstallerOptions;
  #fetchedSnapshot: FetchedSnapshot | undefined;
  #activeFetch: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: SnapshotInstallerOptions) {
    this.#options = options;
  }

  fetch(source: NodeId): void {
    this.#activeFetch = this.#fetch(source).catch(this.#options.onFailure);
  }

  /** Installs the fetched snapshot after the consensus core has accepted it. */
  load(position: Position): void {
    const fetchedSnapshot = this.#fetchedSnapshot;
    this.#fetchedSnapshot = undefined;
    if (fetchedSnapshot?.position.index !== position.index)
      throw new Error(`cannot install the snapshot at index ${position.index}: it was not fetched`);
    this.#options.install(fetchedSnapshot.state);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#activeFetch;
  }

  async #fetch(source: NodeId): Promise<void> {
    this.#fetchedSnapshot = await this.#options.store.fetch(source);
    if (!this.#isStopped) this.#options.fetched(this.#fetchedSnapshot?.position);
    // If the core has not loaded the snapshot by now, it no longer needs it.
    this.#fetchedSnapshot = undefined;
  }
}
