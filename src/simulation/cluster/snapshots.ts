import type { NodeId, Position } from '../../consensus/state/types.ts';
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
  fetch(source: NodeId): Promise<FetchedSnapshot | undefined> {
    const { id, disk, random, env, commandLevel } = this.#options;
    const { network, options, coverage } = env;
    if (this.#lifetime.hasExited) return neverSettles;
    const initialSnapshot = env.getPeerData(source)?.snapshot;
    return this.#lifetime.resolveAfter(random.next() * options.timings.electionTimeoutMs, () => {
      const isPartitioned = network.isBlocked(source, id) || network.isBlocked(id, source);
      const peerData = isPartitioned ? undefined : env.getPeerData(source);
      if (initialSnapshot !== peerData?.snapshot)
        coverage.increment('source snapshot changed during transfer');
      const { snapshot, archive } = peerData ?? {};
      // The transfer includes the journal up to the snapshot, so the source must have archived it.
      const isArchived = (archive?.throughIndex ?? 0) >= (snapshot?.position.index ?? 0);
      if (snapshot === undefined || archive === undefined || !isArchived) {
        coverage.increment('snapshot not fetched');
        return undefined;
      }
      coverage.increment('snapshot fetched');
      disk.archive.copyFrom(archive, snapshot.position.index);
      disk.storeSnapshot(snapshot);
      return { position: snapshot.position, state: disk.load(commandLevel) };
    });
  }
}
