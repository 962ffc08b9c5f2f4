import type { NodeId, Position } from '../../consensus/state/types.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { FetchedSnapshot, SnapshotStore } from './environment.ts';

export type SnapshotInstallerOptions = {
  readonly store: SnapshotStore;
  /** Called once the snapshot is durable locally, or with undefined if the download failed. */
  readonly fetched: (position: Position | undefined) => void;
  /** Replaces the local state with the state of the snapshot. */
  readonly install: (state: ReplicatedState) => void;
  readonly failed: (error: Error) => void;
};

/** Fetches and installs a peer's snapshot when the entries this server needs were compacted. */
export class SnapshotInstaller {
  readonly #options: SnapshotInstallerOptions;
  #ready: FetchedSnapshot | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: SnapshotInstallerOptions) {
    this.#options = options;
  }

  fetch(source: NodeId): void {
    this.#running = this.#fetch(source).catch(this.#options.failed);
  }

  /** Installs the fetched snapshot after the consensus core has accepted it. */
  load(position: Position): void {
    const ready = this.#ready;
    this.#ready = undefined;
    if (ready?.position.index !== position.index)
      throw new Error(`cannot install the snapshot at index ${position.index}: it was not fetched`);
    this.#options.install(ready.state);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #fetch(source: NodeId): Promise<void> {
    this.#ready = await this.#options.store.fetch(source);
    if (!this.#isStopped) this.#options.fetched(this.#ready?.position);
    // If the core has not loaded the snapshot by now, it no longer needs it.
    this.#ready = undefined;
  }
}
