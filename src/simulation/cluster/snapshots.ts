import type { NodeId, Position } from '../../consensus/state/types.ts';
import type { FetchedState, SavedState, SnapshotStore } from '../../host/core/environment.ts';
import type { Random } from '../core/random.ts';
import type { SimulatedDisk } from './disk.ts';
import { type Life, never, type Surroundings } from './environment.ts';

export type SimulatedSnapshotsOptions = {
  readonly id: NodeId;
  readonly disk: SimulatedDisk;
  readonly random: Random;
  readonly around: Surroundings;
  readonly commandLevel: number;
};

/** A snapshot store that saves to the simulated disk and fetches from the disks of peers. */
export class SimulatedSnapshots implements SnapshotStore {
  readonly #life: Life;
  readonly #options: SimulatedSnapshotsOptions;

  constructor(life: Life, options: SimulatedSnapshotsOptions) {
    this.#life = life;
    this.#options = options;
  }

  /** Writes the captured records after a random delay, during which the state keeps changing. */
  save(
    position: Position,
    records: Iterable<Uint8Array>,
    isStopped: () => boolean,
  ): Promise<SavedState | undefined> {
    const { disk, random } = this.#options;
    if (this.#life.isOver) return never;
    return this.#life.resolveAfter(random.between(0, 20), () => {
      if (isStopped()) return undefined;
      disk.save(position, records);
      // Report size 0, because a snapshot larger than the log would postpone the next one.
      return { sizeBytes: 0 };
    });
  }

  /** Fetches a peer's snapshot. The peer may crash or replace the snapshot during the transfer. */
  fetch(source: NodeId): Promise<FetchedState | undefined> {
    const { id, disk, random, around, commandLevel } = this.#options;
    const { network, options, marks } = around;
    if (this.#life.isOver) return never;
    const begun = around.served(source)?.snapshot;
    return this.#life.resolveAfter(random.next() * options.timings.electionTimeoutMs, () => {
      const isCut = network.isCut(source, id) || network.isCut(id, source);
      const served = isCut ? undefined : around.served(source);
      if (begun !== served?.snapshot) marks.note('source snapshot changed during transfer');
      const { snapshot, archive } = served ?? {};
      // The transfer includes the journal up to the snapshot, so the source must have archived it.
      const isWhole = (archive?.throughIndex ?? 0) >= (snapshot?.position.index ?? 0);
      if (snapshot === undefined || archive === undefined || !isWhole) {
        marks.note('snapshot not fetched');
        return undefined;
      }
      marks.note('snapshot fetched');
      disk.archive.takeOver(archive, snapshot.position.index);
      disk.keep(snapshot);
      return { position: snapshot.position, state: disk.load(commandLevel) };
    });
  }
}
