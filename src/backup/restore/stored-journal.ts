import { featureLevels } from '../../common/feature-levels.ts';
import { type ArchivedBatch, clipHole, isHole } from '../../formats/journal-batch.ts';
import { getJournalState } from '../../host/journal/journal-reader.ts';
import { StreamEnds } from '../../host/journal/stream-ends.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { ObjectStore } from '../stores/store.ts';
import {
  type Base,
  type Catalog,
  findChain,
  type Interval,
  type JournalObject,
  listGaps,
  overlaps,
} from '../target/catalog.ts';
import { decodeBatches } from '../target/journal-object.ts';
import { readObjects } from '../target/objects.ts';
import { LaterHoleError, listHoleEdges } from './unnamed-holes.ts';

type JournalInput = {
  readonly store: ObjectStore;
  readonly catalog: Catalog;
  readonly base: Base;
  /** The journal's state at the base. */
  readonly baseJournal: JournalState;
  /** The state at the point, which is the base or follows it. */
  readonly state: ReplicatedState;
  readonly fromSeq?: number;
};

/** The entries of a base that one point shows, as the target's journal objects hold them. */
export class StoredJournal {
  /** The sequence numbers to restore. */
  readonly span: Interval;
  readonly warnings: readonly string[];
  readonly #input: JournalInput;
  readonly #point: JournalState;
  readonly #usable: readonly JournalObject[];
  readonly #gaps: readonly Interval[];
  #streamEnds: StreamEnds | undefined;

  constructor(input: JournalInput) {
    const { catalog, base, state, fromSeq = 1 } = input;
    this.#input = input;
    this.#point = getJournalState(state);
    this.#usable = catalog.listJournal(base.index, state.appliedIndex);
    // The server that sent the base may have lost its oldest entries, which other bases have stored.
    const { firstSeq, expiredBefore } = this.#point;
    const recordsExpiry = state.level >= featureLevels.streamTrims;
    const first = Math.max(
      firstSeq,
      fromSeq,
      recordsExpiry ? Math.min(base.firstSeq, expiredBefore) : base.firstSeq,
    );
    const absent = listGaps(this.#usable, { first, last: base.firstSeq - 1 }).at(-1);
    this.span = { first: absent === undefined ? first : absent.last + 1, last: base.lastSeq };
    this.#gaps = listGaps(this.#usable, this.span);
    this.warnings =
      absent === undefined ? [] : [describeAbsence({ first, last: absent.last }, base)];
  }

  /** Lists the numbers of the span that `read` leaves out. */
  async listUnread(): Promise<Interval[]> {
    const lost: Interval[] = [];
    for (const gap of this.#gaps) {
      let next = gap.first;
      for await (const { firstSeq, count } of this.#readRemains(gap)) {
        if (firstSeq > next) lost.push({ first: next, last: firstSeq - 1 });
        next = Math.max(next, firstSeq + count);
      }
      if (next <= gap.last) lost.push({ first: next, last: gap.last });
    }
    return lost;
  }

  /** Yields the batches, which may repeat. Throws a DamagedObjectError for an unusable object. */
  async *read(): AsyncGenerator<ArchivedBatch> {
    let first = this.span.first;
    for (const gap of this.#gaps) {
      yield* this.#readUsable(first);
      yield* this.#readRemains(gap);
      first = gap.last + 1;
    }
    yield* this.#readUsable(first);
  }

  /** Returns an entry that the point shows although it lies in one of the holes, if the state proves that. */
  findShownEntry(holeEdges: readonly number[]): number | undefined {
    if (holeEdges.length === 0) return undefined;
    this.#streamEnds ??= new StreamEnds(this.#input.baseJournal, this.#point, this.span);
    return this.#streamEnds.findInHoles(holeEdges);
  }

  /** Reads from `first` up to the next gap. */
  async *#readUsable(first: number): AsyncGenerator<ArchivedBatch> {
    const { store } = this.#input;
    const { last } = this.span;
    const objects = findChain(this.#usable, first, last);
    let offset = 0;
    for await (const items of readObjects(store, objects)) {
      const [object, batches] = [objects[offset++], decodeBatches(items)];
      const seq = object?.stateIndex === 0 && this.findShownEntry(listHoleEdges(batches));
      if (seq)
        throw new LaterHoleError(
          store,
          object.key,
          `was stored after a later trim, and lacks journal entry ${seq}`,
        );
      yield* batches.filter(({ firstSeq }) => firstSeq <= last).map(batch => clipHole(batch, last));
    }
  }

  /** Reads the entries that the objects of later states still have. Their holes count as lost. */
  async *#readRemains(gap: Interval): AsyncGenerator<ArchivedBatch> {
    const { store, catalog, base } = this.#input;
    const objects = catalog.listHistory(base.index).filter(object => overlaps(object, gap));
    for await (const items of readObjects(store, objects))
      yield* decodeBatches(items).filter(batch => !isHole(batch) && batch.firstSeq <= gap.last);
  }
}

const describeAbsence = ({ first, last }: Interval, base: Base): string =>
  `the server that sent the base at log entry ${base.index} lacked journal entries ${first} to ` +
  `${last}, and the cluster has no record of their removal; the journal begins after them. If ` +
  'they should exist, restore another point';
