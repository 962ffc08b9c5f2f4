import type { LogIndex, NodeId, Position } from '../../consensus/state/types.ts';
import type { FetchedSnapshot, SavedSnapshot, SnapshotStore } from '../../host/core/environment.ts';
import type { Random } from '../core/random.ts';
import type { SimulatedDisk } from './disk.ts';
import { type Environment, neverSettles, type ProcessLifetime } from './environment.ts';

export type SimulatedSnapshotsOptions = {
  readonly id: NodeId;
  readonly disk: SimulatedDisk;
  readonly random: Random;
  readonly env: Environment;
  readonly commandLevel: number;
};

/** A snapshot store that saves to the simulated disk and fetches from the disks of peers. */
export class SimulatedSnapshots implements SnapshotStore {
  readonly #lifetime: ProcessLifetime;
  readonly #options: SimulatedSnapshotsOptions;

  constructor(lifetime: ProcessLifetime, options: SimulatedSnapshotsOptions) {
    this.#lifetime = lifetime;
    this.#options = options;
  }

  /**
   * Writes the snapshot after a random delay, to test that later state changes do not affect it.
   */
  save(
    position: Position,
    records: Iterable<Uint8Array>,
    isStopped: () => boolean,
  ): Promise<SavedSnapshot | undefined> {
    const { disk, random } = this.#options;
    if (this.#lifetime.hasExited) return neverSettles;
    return this.#lifetime.resolveAfter(random.between(0, 20), () => {
      if (isStopped()) return undefined;
      disk.save(position, records);
      // Report a size of 0 to keep snapshots frequent: servers take large snapshots less often.
      return { sizeBytes: 0 };
    });
  }

  /** Fetches a peer's snapshot. The peer may crash or replace the snapshot during the transfer. */
  fetch(source: NodeId, replacesThrough?: LogIndex): Promise<FetchedSnapshot | undefined> {
    const { id, disk, random, env, commandLevel } = this.#options;
    const { network, options, coverage } = env;
    if (this.#lifetime.hasExited) return neverSettles;
    const isPartitioned = (): boolean =>
      network.isBlocked(source, id) || network.isBlocked(id, source);
    const initialPeer = env.getPeerData(source);
    const initialSnapshot = initialPeer?.disk.snapshot;
    const assertAgrees = initialPeer?.repair.createGuard();
    if (replacesThrough !== undefined && !isPartitioned()) {
      env.flushPromises();
      // A failure shows below, as a snapshot that is too old.
      initialPeer?.repair.prepareSnapshot(replacesThrough).catch(() => undefined);
    }
    return this.#lifetime.resolveAfter(random.next() * options.timings.electionTimeoutMs, () => {
      const peer = isPartitioned() ? undefined : env.getPeerData(source);
      const { snapshot, archive } = peer?.disk ?? {};
      if (initialSnapshot !== snapshot)
        coverage.increment('source snapshot changed during transfer');
      // The transfer includes the journal up to the snapshot, so the source must have archived it.
      const isArchived = (archive?.throughIndex ?? 0) >= (snapshot?.position.index ?? 0);
      const isRefused = throws(assertAgrees) || throws(peer?.repair.createGuard());
      const isTooOld = (snapshot?.position.index ?? 0) < (replacesThrough ?? 0);
      if (snapshot === undefined || archive === undefined || !isArchived || isRefused || isTooOld) {
        coverage.increment('snapshot not fetched');
        return undefined;
      }
      coverage.increment('snapshot fetched');
      if (replacesThrough !== undefined) disk.archive.clear();
      disk.archive.copyFrom(archive, snapshot.position.index);
      disk.storeSnapshot(snapshot);
      return { position: snapshot.position, state: disk.load(commandLevel) };
    });
  }

  keepEvidence(): Promise<void> {
    return this.#lifetime.resolveAfter(this.#options.random.between(0, 20), () => undefined);
  }
}

function throws(check: (() => void) | undefined): boolean {
  try {
    check?.();
    return false;
  } catch {
    return true;
  }
}
