import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { ByteReader, MalformedBytes } from '../../common/codec/byte-reader.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { type SeqRange, subtractRanges } from '../../common/seq-range.ts';
import { type BackupItem, encodeItem } from '../../formats/backup-items.ts';
import {
  type ArchivedBatch,
  isHole,
  joinHoles,
  sliceBatch,
  sliceBatchThrough,
  toHole,
  toRange,
} from '../../formats/journal-batch.ts';
import { getJournalState } from '../../host/journal/journal-reader.ts';
import { withoutTrimmed } from '../../host/journal/trimmed-entries.ts';
import type { BatchRow } from '../../machines/journal/batch-table.ts';
import { withoutLost } from '../../machines/journal/lost-ranges.ts';
import { journal as journalMachine } from '../../machines/journal/machine.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { StateBuilder } from '../../machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Source } from '../source/source.ts';
import { requireCluster } from '../source/summary.ts';
import type { Base, Catalog, Interval } from '../target/catalog.ts';
import type { Inspector } from '../target/inspector.ts';

export type StoredState = Pick<Base, 'index' | 'id' | 'parts'>;

/** The backup polls the log between two turns of the event loop. */
const streamsPerTurn = 2000;
/** `withoutTrimmed` needs only the stream and the numbers of a batch. */
const probe = { index: 0, term: 0, wallMs: 0, data: Buffer.from('[{}]') };

/** The journal entries that one base hides. Every later point of its history hides them too. */
export class HiddenEntries {
  /** The feature level of the base. */
  readonly level: number;
  readonly #journal: JournalState;

  constructor(state: ReplicatedState) {
    this.level = state.level;
    this.#journal = getJournalState(state);
  }

  /**
   * Returns undefined if a part is unreadable. Throws MalformedBytes for a newer release's state.
   */
  static async load(
    inspector: Inspector,
    catalog: Catalog,
    state: StoredState,
  ): Promise<HiddenEntries | undefined> {
    const parts = catalog.listStateParts(state);
    // A state that lacks a part would hide the streams of that part.
    if (parts.length !== state.parts) return undefined;
    const builder = new JournalStateBuilder();
    for (const part of parts) {
      const records = await inspector.read(part);
      if (records === undefined) return undefined;
      for (const record of records) builder.add(record);
    }
    return builder.finish();
  }

  /** Loads the entries that the cluster hides now. Throws MalformedBytes like `load`. */
  static async download(source: Source, clusterId: string): Promise<HiddenEntries> {
    const builder = new JournalStateBuilder();
    await source.readBase(1, ({ header, items }) => {
      requireCluster(header, clusterId);
      return builder.addAll(items);
    });
    return builder.finish();
  }

  /** Every entry before this one is hidden. */
  get firstSeq(): number {
    return this.#journal.firstSeq;
  }

  /** Whether an entry exists, and is neither trimmed nor declared lost. */
  shows(stream: string | undefined, seq: number): boolean {
    const range = { firstSeq: seq, lastSeq: seq };
    return seq <= this.#journal.lastSeq && this.#listShownOf(stream, range).length > 0;
  }

  /** Lists the entries of a batch that are neither trimmed nor declared lost. */
  listShown(batch: ArchivedBatch): SeqRange[] {
    return isHole(batch) ? [] : this.#listShownOf(batch.stream, toRange(batch));
  }

  /** Returns the number of hidden entries in a batch. A hole has none. */
  count(batch: ArchivedBatch): number {
    if (isHole(batch)) return 0;
    const shown = this.listShown(batch);
    return shown.reduce(
      (rest, { firstSeq, lastSeq }) => rest - (lastSeq - firstSeq + 1),
      batch.count,
    );
  }

  /** Encodes batches with holes in place of their hidden entries. */
  async encodeVisible(batches: readonly ArchivedBatch[]): Promise<Uint8Array[]> {
    const items: Uint8Array[] = [];
    for await (const batch of joinHoles(this.#replaceByHoles(batches)))
      items.push(encodeItem({ type: 'batch', batch }));
    return items;
  }

  async *#replaceByHoles(batches: readonly ArchivedBatch[]): AsyncGenerator<ArchivedBatch> {
    for (const batch of batches) {
      let seq = batch.firstSeq;
      for (const { firstSeq, lastSeq } of this.listShown(batch)) {
        if (seq < firstSeq) yield toHole(batch, seq, firstSeq);
        yield sliceBatchThrough(sliceBatch(batch, firstSeq), lastSeq);
        seq = lastSeq + 1;
      }
      const endSeq = batch.firstSeq + batch.count;
      if (seq < endSeq) yield toHole(batch, seq, endSeq);
    }
  }

  /** Selects the objects in which this base hides nothing that an `earlier` one shows. */
  async selectUnchanged<Item extends Interval>(
    earlier: HiddenEntries,
    objects: readonly Item[],
  ): Promise<Item[]> {
    const hidesMore = await this.compareWith(earlier);
    return objects.filter(object => !hidesMore(object));
  }

  /** Returns a test of whether this base may hide an entry of a span that an `earlier` one shows. */
  async compareWith(earlier: HiddenEntries): Promise<(span: Interval) => boolean> {
    const spans = (await this.#listChanges(earlier)).sort((a, b) => a.first - b.first);
    const reaches: number[] = [];
    for (const { last } of spans) reaches.push(Math.max(last, reaches.at(-1) ?? 0));
    return ({ first, last }) => {
      const count = binarySearch(0, spans.length, at => (spans[at]?.first ?? 0) > last);
      return (reaches[count - 1] ?? 0) >= first;
    };
  }

  /**
   * Returns the last entry of the newest batch that both states list with the same ID, numbers and
   * log position, or 0. A batch ID is a UUID, so no other history has that row.
   */
  findLastSharedSeq(other: HiddenEntries): number {
    const rows = new Map<number, BatchRow>();
    for (const row of this.#journal.byBatchId.capture()) rows.set(row.batch.last, row);
    let seq = 0;
    for (const row of other.#journal.byBatchId.capture())
      if (isDeepStrictEqual(rows.get(row.batch.last), row)) seq = Math.max(seq, row.batch.last);
    return seq;
  }

  /** Lists spans that include each entry that may have been hidden since an `earlier` base. */
  async #listChanges(earlier: HiddenEntries): Promise<Interval[]> {
    const { streams, lastSeq } = earlier.#journal;
    const spans = [{ first: lastSeq + 1, last: Number.POSITIVE_INFINITY }];
    const compare = (stream: string | undefined, span: Interval): void => {
      const last = this.#findStart(stream, span) - 1;
      const first = last < span.first ? span.first : earlier.#findStart(stream, span);
      if (first <= last) spans.push({ first, last });
    };
    // A state forgets the lost ranges before the start of its journal.
    const trimmed = [{ firstSeq: 1, lastSeq: earlier.firstSeq - 1 }];
    for (const range of subtractRanges(this.#journal.lostRanges, trimmed))
      for (const { firstSeq, lastSeq } of withoutLost(earlier.#journal, range))
        spans.push({ first: firstSeq, last: lastSeq });
    compare(undefined, { first: 1, last: lastSeq });
    let count = 0;
    for (const stream of streams.values()) {
      compare(stream.name, stream);
      if (++count % streamsPerTurn === 0) await setImmediate();
    }
    return spans;
  }

  #listShownOf(stream: string | undefined, { firstSeq: first, lastSeq }: SeqRange): SeqRange[] {
    const firstSeq = this.#findStart(stream, { first, last: lastSeq });
    return withoutLost(this.#journal, { firstSeq, lastSeq });
  }

  /** Returns the first number of a span from which a stream is visible, or the one after the span. */
  #findStart(stream: string | undefined, { first, last }: Interval): number {
    const journal = this.#journal;
    const firstSeq = Math.max(first, journal.firstSeq);
    if (firstSeq > last) return last + 1;
    const batch = { ...probe, stream, firstSeq, count: last - firstSeq + 1 };
    return withoutTrimmed(journal, batch)?.firstSeq ?? last + 1;
  }
}

/** Turns the error for a state of a newer release into undefined. */
export function ignoreNewerState(error: unknown): undefined {
  if (!(error instanceof MalformedBytes)) throw error;
  return undefined;
}

/** Keeps only the journal's part of a state, because a backup does not have the memory of a server. */
export class JournalStateBuilder {
  readonly #builder = new StateBuilder();
  #isFirst = true;

  add(record: Uint8Array): void {
    if (this.#isFirst || new ByteReader(record).count() === journalMachine.code)
      this.#builder.add(record);
    this.#isFirst = false;
  }

  /** Adds the state of a backup, and stops at its journal. */
  async addAll(items: AsyncIterable<BackupItem>): Promise<void> {
    for await (const item of items) {
      if (item.type !== 'record') return;
      this.add(item.bytes);
    }
  }

  finish(): HiddenEntries {
    return new HiddenEntries(this.#builder.finish());
  }
}
