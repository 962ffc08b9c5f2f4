import type { SeqRange } from '../../common/seq-range.ts';
import type { LogIndex, NodeId, Position } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type {
  Archive,
  FetchedSnapshot,
  PeerTrims,
  SavedSnapshot,
  SnapshotStore,
} from '../../host/core/environment.ts';
import {
  offerJournal,
  readForRepair,
  storeOfferedJournal,
} from '../../host/journal/journal-transfer.ts';
import { isOutOfSpace } from '../../storage/fs/file-system.ts';
import { requireFreeSpace } from '../../storage/fs/free-space.ts';
import type { MemoryStore } from '../../storage/log/memory-store.ts';
import type { Random } from '../core/random.ts';
import type { SimulatedDisk } from './disk.ts';
import { countSnapshotBytes, type SimulatedDiskSpace } from './disk-space.ts';
import { download } from './download.ts';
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
  readonly #archive: Archive;
  #wasOutOfSpace = false;
  isDownloading = false;

  constructor(
    lifetime: ProcessLifetime,
    options: SimulatedSnapshotsOptions,
    log: MemoryStore,
    archive: Archive,
  ) {
    this.#archive = archive;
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
  async fetch(source: NodeId, replacesThrough?: LogIndex): Promise<FetchedSnapshot | undefined> {
    const { random, env } = this.#options;
    if (this.#lifetime.hasExited) return neverSettles;
    this.#wasOutOfSpace = false;
    const initialPeer = this.#dial(source);
    const initialSnapshot = initialPeer?.disk.snapshot;
    const assertAgrees = initialPeer?.repair.createGuard();
    if (replacesThrough !== undefined) {
      env.flushPromises();
      // A failure shows below, as a snapshot that is too old.
      initialPeer?.repair.prepareSnapshot(replacesThrough).catch(() => undefined);
    }
    await this.#wait(random.next() * env.options.timings.electionTimeoutMs);
    const peer = this.#dial(source);
    if (initialSnapshot !== peer?.disk.snapshot)
      env.coverage.increment('source snapshot changed during transfer');
    const isRefused = throws(assertAgrees) || throws(peer?.repair.createGuard());
    this.isDownloading = true;
    const fetched =
      peer === undefined || isRefused
        ? undefined
        : await this.#copy(source, peer, replacesThrough).catch((error: Error) => {
            env.trace?.(`${this.#options.id} fails to fetch a snapshot: ${error.message}`);
            this.#wasOutOfSpace = isOutOfSpace(error);
            return undefined;
          });
    this.isDownloading = false;
    env.coverage.increment(fetched === undefined ? 'snapshot not fetched' : 'snapshot fetched');
    return fetched;
  }

  async fetchEntries<Result>(
    source: NodeId,
    { firstSeq, lastSeq }: SeqRange,
    store: (batches: AsyncIterable<ArchivedBatch>) => Promise<Result>,
  ): Promise<Result | undefined> {
    await this.#wait(this.#options.random.between(0, 20));
    const peer = this.#dial(source);
    if (peer === undefined) return undefined;
    return store(this.#download(source, peer, readForRepair(peer.sources, firstSeq, lastSeq)));
  }

  wasOutOfSpace(): boolean {
    return this.#wasOutOfSpace;
  }

  async fetchTrims(source: NodeId, lastIndex: LogIndex, minIndex: LogIndex): Promise<PeerTrims> {
    const { random } = this.#options;
    await this.#wait(random.between(0, 20));
    const peer = this.#dial(source);
    if (peer === undefined) throw new Error(`${source} cannot be reached`);
    peer.repair.createGuard()();
    if (minIndex > 0) await peer.repair.prepareSnapshot(minIndex);
    const trims = await peer.captureTrims(lastIndex);
    return this.#lifetime.resolveAfter(random.between(0, 20), () => trims);
  }

  #dial(source: NodeId): PeerData | undefined {
    const { id, env } = this.#options;
    return env.network.canDial(id, source) ? env.getPeerData(source) : undefined;
  }

  #wait(delayMs: number): Promise<void> {
    return this.#lifetime.resolveAfter(delayMs, () => undefined);
  }

  async #copy(
    source: NodeId,
    peer: PeerData,
    replacesThrough: LogIndex | undefined,
  ): Promise<FetchedSnapshot | undefined> {
    const { disk, commandLevel, env } = this.#options;
    const { snapshot } = peer.disk;
    if (snapshot === undefined || snapshot.position.index < (replacesThrough ?? 0))
      return undefined;
    peer.planted.checkServed('a snapshot');
    // Hashes single out only a minority, so keep damage that is not detected yet from spreading.
    if (peer.planted.isInSnapshot()) return undefined;
    const snapshotBytes = Math.max(0, countSnapshotBytes(peer.disk) - countSnapshotBytes(disk));
    this.#requireSpace(snapshotBytes);
    const { position } = snapshot;
    const state = disk.load(commandLevel, env.quota?.getUsage, snapshot);
    const replacesAll = replacesThrough !== undefined;
    const offer = offerJournal(peer.sources, replacesAll ? 0 : this.#archive.lastSeq);
    this.#lifetime.onExit(offer.release);
    await storeOfferedJournal(this.#archive, {
      state,
      throughIndex: position.index,
      floor: offer.floor,
      batches: this.#download(source, peer, offer.read(position.index), bytes =>
        this.#requireSpace(snapshotBytes + bytes),
      ),
      replacesAll,
    }).finally(offer.release);
    disk.storeSnapshot(snapshot);
    return { position, state };
  }

  #download(
    source: NodeId,
    peer: PeerData,
    batches: AsyncIterable<ArchivedBatch>,
    onBatch = (_bytes: number): void => undefined,
  ) {
    const { id: receiver, env, random } = this.#options;
    const [lifetime, archive] = [this.#lifetime, this.#archive];
    return download(batches, { lifetime, env, random, receiver, archive, source, peer, onBatch });
  }

  #requireSpace(bytes: number): void {
    const { disk, owner } = this.#options;
    if (owner.diskSpace === undefined) return;
    const { reserveBytes, capacityBytes: totalBytes } = owner.diskSpace;
    const freeBytes = owner.diskSpace.countFreeBytes(disk, this.#log.durable.entries);
    requireFreeSpace({ getSpace: () => ({ freeBytes, totalBytes }) }, '', { bytes, reserveBytes });
  }

  keepEvidence(): Promise<void> {
    return this.#wait(this.#options.random.between(0, 20));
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
