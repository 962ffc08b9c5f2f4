import type { LogIndex, NodeId, Position } from '../../consensus/state/types.ts';
import type {
  FetchedSnapshot,
  PeerTrims,
  SavedSnapshot,
  SnapshotStore,
} from '../../host/core/environment.ts';
import type { MemoryStore } from '../../storage/log/memory-store.ts';
import type { Random } from '../core/random.ts';
import type { SimulatedArchive } from './archive.ts';
import type { SimulatedDisk, SimulatedSnapshot } from './disk.ts';
import type { SimulatedDiskSpace } from './disk-space.ts';
import {
  type Environment,
  neverSettles,
  type PeerData,
  type ProcessLifetime,
} from './environment.ts';
import type { Slowness } from './slowness.ts';

export type SimulatedSnapshotsOptions = {
  readonly id: NodeId;
  readonly disk: SimulatedDisk;
  readonly random: Random;
  readonly env: Environment;
  readonly commandLevel: number;
  readonly owner: {
    readonly slowness: Slowness;
    readonly diskSpace: SimulatedDiskSpace | undefined;
  };
};

/** A snapshot store that saves to the simulated disk and fetches from the disks of peers. */
export class SimulatedSnapshots implements SnapshotStore {
  readonly #lifetime: ProcessLifetime;
  readonly #options: SimulatedSnapshotsOptions;
  readonly #log: MemoryStore;
  #wasOutOfSpace = false;

  constructor(lifetime: ProcessLifetime, options: SimulatedSnapshotsOptions, log: MemoryStore) {
    this.#log = log;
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
    const { disk, random, owner } = this.#options;
    if (this.#lifetime.hasExited) return neverSettles;
    return this.#lifetime.resolveAfter(random.between(0, 20) + 2 * owner.slowness.syncMs, () => {
      if (isStopped()) return undefined;
      disk.save(position, records);
      // Report a size of 0 to keep snapshots frequent: servers take large snapshots less often.
      return { sizeBytes: 0 };
    });
  }

  /** Fetches a peer's snapshot. The peer may crash or replace the snapshot during the transfer. */
  fetch(source: NodeId, replacesThrough?: LogIndex): Promise<FetchedSnapshot | undefined> {
    const { id, random, env } = this.#options;
    const { network, options, coverage } = env;
    if (this.#lifetime.hasExited) return neverSettles;
    this.#wasOutOfSpace = false;
    const isPartitioned = (): boolean => !network.canDial(id, source);
    const initialPeer = env.getPeerData(source);
    const initialSnapshot = initialPeer?.disk.snapshot;
    const assertAgrees = initialPeer?.repair.createGuard();
    if (replacesThrough !== undefined && !isPartitioned()) {
      env.flushPromises();
      // A failure shows below, as a snapshot that is too old.
      initialPeer?.repair.prepareSnapshot(replacesThrough).catch(() => undefined);
    }
    const getJournal = this.#startJournalRead(isPartitioned() ? undefined : initialPeer);
    return this.#lifetime.resolveAfter(random.next() * options.timings.electionTimeoutMs, () => {
      const peer = isPartitioned() ? undefined : env.getPeerData(source);
      if (initialSnapshot !== peer?.disk.snapshot)
        coverage.increment('source snapshot changed during transfer');
      const isRefused = throws(assertAgrees) || throws(peer?.repair.createGuard());
      const fetched =
        peer === undefined || isRefused
          ? undefined
          : this.#copy(peer, getJournal(), replacesThrough);
      coverage.increment(fetched === undefined ? 'snapshot not fetched' : 'snapshot fetched');
      return fetched;
    });
  }

  wasOutOfSpace(): boolean {
    return this.#wasOutOfSpace;
  }

  async fetchTrims(source: NodeId, lastIndex: LogIndex, minIndex: LogIndex): Promise<PeerTrims> {
    const { id, random, env } = this.#options;
    await this.#lifetime.resolveAfter(random.between(0, 20), () => undefined);
    const peer = env.network.canDial(id, source) ? env.getPeerData(source) : undefined;
    if (peer === undefined) throw new Error(`${source} cannot be reached`);
    peer.repair.createGuard()();
    if (minIndex > 0) await peer.repair.prepareSnapshot(minIndex);
    const trims = await peer.captureTrims(lastIndex);
    return this.#lifetime.resolveAfter(random.between(0, 20), () => trims);
  }

  /**
   * A source that crashed between saving a snapshot and archiving sends the rest of the journal from
   * its log. The returned function gives that complete journal, if it was needed and has been read.
   */
  #startJournalRead(peer: PeerData | undefined): () => SimulatedArchive | undefined {
    const index = peer?.disk.snapshot?.position.index ?? 0;
    if (peer === undefined || peer.disk.archive.throughIndex >= index) return () => undefined;
    const journal = peer.disk.archive.copy();
    this.#options.env.flushPromises();
    // A failure shows as a journal that is too short.
    journal.add(peer.readUnarchived(index), index).catch(() => undefined);
    return () => (journal.throughIndex >= index ? journal : undefined);
  }

  #copy(
    peer: PeerData,
    journal: SimulatedArchive | undefined,
    replacesThrough: LogIndex | undefined,
  ): FetchedSnapshot | undefined {
    const { disk, commandLevel } = this.#options;
    const { snapshot } = peer.disk;
    const isArchived = peer.disk.archive.throughIndex >= (snapshot?.position.index ?? 0);
    const archive = isArchived ? peer.disk.archive : (journal ?? peer.disk.archive);
    if (snapshot === undefined || snapshot.position.index < (replacesThrough ?? 0))
      return undefined;
    // The transfer includes the journal up to the snapshot.
    if (archive.throughIndex < snapshot.position.index) return undefined;
    peer.planted.checkServed('a snapshot');
    // Hashes single out only a minority, so keep damage that is not detected yet from spreading.
    if (peer.planted.isInSnapshot()) return undefined;
    if (replacesThrough !== undefined) disk.archive.clear();
    this.#wasOutOfSpace = !this.#hasRoomFor(snapshot, archive);
    if (this.#wasOutOfSpace) return undefined;
    disk.archive.copyFrom(archive, snapshot.position.index);
    disk.storeSnapshot(snapshot);
    return {
      position: snapshot.position,
      state: disk.load(commandLevel, this.#options.env.quota?.getUsage),
    };
  }

  #hasRoomFor(snapshot: SimulatedSnapshot, journal: SimulatedArchive): boolean {
    const { disk, owner } = this.#options;
    if (owner.diskSpace === undefined) return true;
    const archive = disk.archive.copy();
    archive.copyFrom(journal, snapshot.position.index);
    return owner.diskSpace.fits({ snapshot, archive }, this.#log.durable.entries);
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
