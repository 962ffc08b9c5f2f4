import { randomInt } from 'node:crypto';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import { type BackupItem, encodeItem } from '../../formats/backup-items.ts';
import { type ArchivedBatch, clipHole, isHole, toHole } from '../../formats/journal-batch.ts';
import { initialClock } from '../../machines/runtime/apply/log-clock.ts';
import type { DecodedBackup } from '../../storage/snapshot/backup-file.ts';
import type { Source } from '../source/source.ts';
import { digestEntry, readStateHeader, requireCluster } from '../source/summary.ts';
import { type ListedObject, StoreError } from '../stores/store.ts';
import {
  type Break,
  type Catalog,
  findMissing,
  type Interval,
  listGaps,
  overlaps,
} from '../target/catalog.ts';
import { type ObjectWriter, objectTargetBytes } from '../target/objects.ts';
import type { LogStart } from './log-buffer.ts';

type BaseTask = {
  readonly source: Source;
  readonly writer: ObjectWriter;
  readonly catalog: Catalog;
  /** The objects to replace. */
  readonly unusableKeys: ReadonlySet<string>;
  /** The first stored journal entry that may be of another history, if any. */
  readonly unprovenSeq: number | undefined;
  /** Where this base's check of the journal objects ended. */
  readonly checkedSeq: number;
  readonly signal: AbortSignal;
  /** Called once, before the upload. */
  readonly onStart: (start: LogStart) => void;
};

export type StoredBase = {
  readonly index: number;
  /** The journal entries that neither the cluster nor an intact object has. */
  readonly missing: readonly Interval[];
};

/** Uploads the cluster's state, and the journal entries that the target lacks. */
export async function storeBase(task: BaseTask): Promise<StoredBase> {
  const { source, writer } = task;
  const intact = task.catalog.without(task.unusableKeys);
  const unproven = findUnproven(task);
  // The summary needs the last journal entry, even if that is stored.
  let fromSeq: number | undefined = unproven?.first ?? intact.journal.at(-1)?.last ?? 1;
  let index = 0;
  let missing: readonly Interval[] = [];
  const save = async (backup: DecodedBackup): Promise<void> => {
    const { position, firstSeq, firstRetainedSeq = firstSeq } = backup.header;
    requireCluster(backup.header, writer.clusterId);
    index = position.index;
    const stored = intact
      .listJournal(index)
      .filter(({ last }) => last < (unproven?.first ?? Infinity));
    // An object may be lost, or this leader may retain more of the journal than the last one.
    fromSeq = findMissing(stored, firstRetainedSeq);
    if (fromSeq < firstSeq) return;
    const added = unproven && { ...unproven, index };
    const journal = new JournalUpload(task, { index, stored, added });
    await upload(task, backup, journal, added);
    missing = journal.missing;
    fromSeq = undefined;
  };
  while (fromSeq !== undefined) await source.readBase(fromSeq, save);
  return { index, missing };
}

/** Starts where no object is cut in two, because a purge may delete the parts of a merged one. */
function findUnproven({ catalog, unprovenSeq }: BaseTask): Interval | undefined {
  if (unprovenSeq === undefined) return undefined;
  let [first, last] = [unprovenSeq, catalog.listedBases.at(-1)?.lastSeq ?? 0];
  for (const object of catalog.listHistory(Infinity).sort((a, b) => b.last - a.last)) {
    if (object.last >= first) first = Math.min(first, object.first);
    last = Math.max(last, object.last);
  }
  return { first, last };
}

/** The break precedes its objects, so that no later comparison takes them for a proof of the old ones. */
async function storeBreak({ writer, catalog }: BaseTask, added: Break): Promise<void> {
  // An attempt at the same index has left these, which the break would not supersede.
  const keys = catalog.journal
    .filter(object => object.stateIndex === added.index && overlaps(object, added))
    .map(({ key }) => key);
  // Credentials need not allow a deletion, and such an attempt is nearly always the cluster's own.
  await removeAll(writer, keys).catch(error => {
    if (!(error instanceof StoreError) || error.isTransient) throw error;
  });
  await writer.write('break', added, {});
}

async function upload(
  task: BaseTask,
  { header, items }: DecodedBackup,
  journal: JournalUpload,
  added: Break | undefined,
): Promise<void> {
  const { writer, signal, checkedSeq, onStart } = task;
  const { clusterName, position, lastSeq, firstRetainedSeq: firstSeq = header.firstSeq } = header;
  const identity = { index: position.index, id: randomInt(2 ** 47) };
  const state = new ItemPacker(objectTargetBytes, (records, part) =>
    writer.write('state', { ...identity, part }, records),
  );
  // The gateway's clock or ours may be ahead.
  const madeAtMs = Math.min(Date.parse(header.madeAt), Date.now());
  let clock = initialClock;
  let stateIndex = 0;
  try {
    for await (const item of items) {
      signal.throwIfAborted();
      if (item.type === 'record' && clock === initialClock) {
        const stateHeader = readStateHeader(item.bytes);
        clock = stateHeader.clock;
        // Below this level, a rollback is possible to a release that ignores such objects.
        if (stateHeader.level >= featureLevels.journalObjectStates) stateIndex = position.index;
        onStart({ ...position, wallMs: clock.wallMs });
        if (added !== undefined) await storeBreak(task, added);
      }
      await (item.type === 'record' ? state.add(item.bytes) : journal.add(item, stateIndex));
    }
    await state.flush();
    const lastEntry = await journal.finish();
    await writer.write(
      'summary',
      { ...identity, ...lastEntry, logMs: clock.nowMs, checkedSeq },
      {},
    );
  } catch (error) {
    // The parts of failed attempts would take up any space that a full target gains.
    await removeAll(writer, state.keys).catch(() => undefined);
    throw error;
  }
  const toMs = Math.max(clock.wallMs, madeAtMs);
  const numbers = { ...identity, ...position, parts: state.keys.length, firstSeq, lastSeq };
  const cluster = { clusterName, clusterId: writer.clusterId };
  await writer.write('base', { ...numbers, fromMs: clock.wallMs || toMs, toMs }, cluster);
}

async function removeAll({ store }: ObjectWriter, keys: readonly string[]): Promise<void> {
  for (const key of keys) await store.remove(key);
}

type JournalPlan = {
  /** The log index of the base. */
  readonly index: number;
  /** The objects that the base uses as they are. */
  readonly stored: readonly Interval[];
  /** The break that the base adds. */
  readonly added: Break | undefined;
};

/** Uploads the batches that no intact object holds. */
class JournalUpload {
  readonly missing: Interval[] = [];
  readonly #stored: readonly Interval[];
  readonly #packer: ItemPacker;
  readonly #storeMissing: (span: Interval) => Promise<unknown>;
  /** A replacement ends where its object did, so that it holds no entry of an intact one. */
  readonly #boundaries: ReadonlySet<number>;
  readonly #sortedBoundaries: readonly number[];
  readonly #numbers = { first: 0, last: 0, stateIndex: 0 };
  #missingSeq = 0;
  #lastBatch: ArchivedBatch | undefined;

  constructor({ writer, catalog }: BaseTask, { index, stored, added }: JournalPlan) {
    this.#stored = stored;
    this.#storeMissing = span => writer.write('missing', { index, ...span }, {});
    const breaks = catalog.breaks.filter(each => each.index <= index).concat(added ?? []);
    this.#packer = new ItemPacker(writer.journalObjectBytes, batches => {
      const breakIndex = breaks.findLast(each => overlaps(each, this.#numbers))?.index ?? 0;
      const stateIndex = Math.max(this.#numbers.stateIndex, breakIndex);
      return writer.write('journal', { ...this.#numbers, stateIndex }, batches);
    });
    const kept = catalog.listHistory(index).filter(({ last }) => last < (added?.first ?? Infinity));
    this.#boundaries = new Set([
      ...kept.flatMap(({ first, last }) => [first - 1, last]),
      ...breaks.map(({ first }) => first - 1),
    ]);
    this.#sortedBoundaries = [...this.#boundaries].sort((a, b) => a - b);
  }

  /** An object that gets a hole has `stateIndex` in its key. */
  async add(item: Exclude<BackupItem, { type: 'record' }>, stateIndex: number): Promise<void> {
    if (item.type === 'gap') return this.#skip(item);
    const { batch } = item;
    if (!isHole(batch)) {
      this.#lastBatch = batch;
      return this.#pack(batch, 0);
    }
    // A hole must not reach into a stored object, whose entries the points before the trim need.
    const endSeq = batch.firstSeq + batch.count;
    const boundaries = this.#sortedBoundaries;
    for (let seq = batch.firstSeq; seq < endSeq;) {
      const at = binarySearch(0, boundaries.length, at => (boundaries[at] ?? 0) >= seq);
      const part = clipHole(toHole(batch, seq, endSeq), boundaries[at] ?? endSeq);
      await this.#pack(part, stateIndex);
      seq += part.count;
    }
  }

  /** Ends the object, because its key promises every entry in its range. */
  async #skip({ firstSeq: first, lastSeq: last }: SeqRange): Promise<void> {
    await this.#packer.flush();
    for (const span of listGaps(this.#stored, { first, last })) {
      await this.#storeMissing(span);
      this.missing.push(span);
    }
  }

  async #pack(batch: ArchivedBatch, stateIndex: number): Promise<void> {
    const { firstSeq: first, count } = batch;
    const { isEmpty } = this.#packer;
    if (isEmpty && first > this.#missingSeq) this.#missingSeq = findMissing(this.#stored, first);
    if (first + count <= this.#missingSeq) return;
    if (isEmpty) Object.assign(this.#numbers, { first, stateIndex });
    this.#numbers.last = first + count - 1;
    this.#numbers.stateIndex ||= stateIndex;
    await this.#packer.add(encodeItem({ type: 'batch', batch }));
    if (this.#boundaries.has(this.#numbers.last)) await this.#packer.flush();
  }

  /** Returns the last entry's number and digest, or zeros. */
  async finish(): Promise<{ seq: number; digest: number }> {
    await this.#packer.flush();
    if (this.#lastBatch === undefined) return { seq: 0, digest: 0 };
    const seq = this.#lastBatch.firstSeq + this.#lastBatch.count - 1;
    return { seq, digest: digestEntry(this.#lastBatch, seq) };
  }
}

type WriteItems = (items: readonly Uint8Array[], objectNumber: number) => Promise<ListedObject>;

/** Collects items until they fill an object. */
class ItemPacker {
  readonly keys: string[] = [];
  readonly #targetBytes: number;
  readonly #write: WriteItems;
  readonly #items: Uint8Array[] = [];
  #sizeBytes = 0;

  constructor(targetBytes: number, write: WriteItems) {
    this.#targetBytes = targetBytes;
    this.#write = write;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  async add(item: Uint8Array): Promise<void> {
    this.#items.push(item);
    this.#sizeBytes += item.length;
    if (this.#sizeBytes >= this.#targetBytes) await this.flush();
  }

  async flush(): Promise<void> {
    if (this.isEmpty) return;
    const { key } = await this.#write(this.#items.splice(0), this.keys.length);
    this.keys.push(key);
    this.#sizeBytes = 0;
  }
}
