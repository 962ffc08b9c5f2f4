import { assert } from '../../common/assert.ts';
import { mebibyte } from '../../common/types.ts';
import { describeEntries, missingEntriesRemedy } from '../../formats/entry-ranges.ts';
import { backdateReplacements } from '../maintenance/backdate.ts';
import { getBaseIntervalMs, type PruneTask, prune } from '../maintenance/prune.ts';
import { purge } from '../maintenance/purge.ts';
import type { Source } from '../source/source.ts';
import { summarizeCluster } from '../source/summary.ts';
import { type ObjectStore, StoreError } from '../stores/store.ts';
import {
  type Base,
  Catalog,
  findChain,
  findMissing,
  formatTime,
  overlaps,
  type RestorableRange,
  sumSizes,
  toSeqRange,
} from '../target/catalog.ts';
import { Inspector } from '../target/inspector.ts';
import { ObjectWriter } from '../target/objects.ts';
import { HistoryGuard, type Proof } from './history-guard.ts';
import { LogBuffer, type LogStart } from './log-buffer.ts';
import { type StoredBase, storeBase } from './store-base.ts';

export type WriterOptions = {
  readonly source: Source;
  readonly store: ObjectStore;
  /** How far back a restore must reach. Undefined keeps everything. */
  readonly keepMs: number | undefined;
  /** The size of journal objects before compression. Tests set it. */
  readonly journalObjectBytes?: number;
  readonly signal: AbortSignal;
  readonly report: (message: string) => void;
};

/** This much stored log, or the size of the last base if larger, makes a new base due. */
const replayMaxBytes = 256 * mebibyte;

/** Brings a target up to date once. */
export async function updateTarget(options: WriterOptions) {
  const { clusterId, appliedIndex } = await options.source.readLog();
  const target = new TargetWriter(options, clusterId);
  let buffer = await target.resume();
  await target.makeRoom();
  while (buffer.end.index < appliedIndex) {
    const continues = buffer.add(await options.source.readLog(buffer.end.index));
    if (buffer.fillsObject || !continues) await buffer.upload();
    if (!continues) buffer = await target.resume();
  }
  await buffer.upload();
  const catalog = await target.maintain(buffer.storedIndex);
  return { clusterId, index: catalog.lastIndex, uploadedBytes: target.objects.uploadedBytes };
}

/** Maintains the folder of one cluster. It keeps no state of its own, so it can crash at any time. */
export class TargetWriter {
  readonly objects: ObjectWriter;
  readonly #options: WriterOptions;
  readonly #inspector: Inspector;
  readonly #guard: HistoryGuard;

  constructor(options: WriterOptions, clusterId: string) {
    this.#options = options;
    this.objects = new ObjectWriter(options.store, clusterId, options.journalObjectBytes);
    this.#inspector = new Inspector(options.store, options.report);
    this.#guard = new HistoryGuard(options.source, this.objects, this.#inspector);
  }

  /**
   * Returns a buffer that continues the stored log, or that follows a new base. `onBuffer` gets it
   * before the base is uploaded, so that the caller can pull entries before they are compacted.
   */
  async resume(onBuffer?: (buffer: LogBuffer) => void): Promise<LogBuffer> {
    const catalog = await this.#readCatalog();
    if (catalog.objects.length === 0) await this.#refuseClusterFolder();
    const proof = await this.#guard.check(catalog);
    const buffer = await this.#continueLog(catalog, proof);
    if (buffer === undefined) return this.#storeBase(catalog, proof, onBuffer);
    if (onBuffer === undefined) return buffer;
    onBuffer(buffer);
    // A running backup must not reset the backup age before the target can be restored.
    const usable = catalog.without(this.#inspector.unusableKeys);
    if (!reaches(usable, buffer.storedIndex)) await this.maintain(buffer.storedIndex);
    return buffer;
  }

  /** Prunes, and stores a base if one is due or the target has lost an object that `storedIndex` needs. */
  async maintain(storedIndex: number): Promise<Catalog> {
    const catalog = await this.#readCatalog();
    this.#inspector.reportArchived(catalog);
    if (!reaches(catalog, storedIndex))
      this.#options.report(
        `log entry ${storedIndex} cannot be restored without a new base: objects are missing`,
      );
    else if (!this.#isBaseDue(catalog) && !(await this.#canComplete(catalog)))
      return this.#applyKeep(catalog);
    const proof = await this.#guard.check(catalog);
    await this.#storeBase(catalog, proof).catch(async error => {
      // The target may be full.
      if (error instanceof StoreError && !error.isTransient) await this.makeRoom();
      throw error;
    });
    return this.#applyKeep(await this.#readCatalog());
  }

  /** Frees space before an upload, which a full target would refuse. A failure does not prevent the upload. */
  async makeRoom(): Promise<void> {
    if (this.#options.keepMs === undefined) return;
    await this.#readCatalog()
      .then(catalog => this.#applyKeep(catalog))
      .catch(this.#reportStoreError);
  }

  /** Whether the target has lost all its bases. This costs one request, unlike a full listing. */
  async wasEmptied(): Promise<boolean> {
    const { store, clusterId } = this.objects;
    return (await store.list(`${clusterId}/base-`)).length === 0;
  }

  /** Prunes and purges. The newest base must belong to the cluster's present history. */
  async #applyKeep(listed: Catalog): Promise<Catalog> {
    const { keepMs, report } = this.#options;
    if (keepMs === undefined) return listed;
    const catalog = await this.#prune(listed, keepMs);
    await purge({ ...this.#toPruneTask(keepMs), writer: this.objects, report }, catalog);
    return catalog;
  }

  async #prune(catalog: Catalog, keepMs: number): Promise<Catalog> {
    const keys = await prune(this.#toPruneTask(keepMs), catalog);
    if (keys.size > 0)
      this.#options.report(`deleted ${keys.size} objects that are older than --keep`);
    return catalog.without(keys);
  }

  readonly #reportStoreError = (error: unknown): void => {
    if (!(error instanceof StoreError)) throw error;
    this.#options.report(`cannot delete old objects: ${error.message}`);
  };

  #toPruneTask(keepMs: number): PruneTask {
    const { clusterId } = this.objects;
    return { ...this.#options, keepMs, clusterId, inspector: this.#inspector };
  }

  async #readCatalog(): Promise<Catalog> {
    const catalog = await Catalog.read(this.objects.store, `${this.objects.clusterId}/`);
    this.#inspector.noteArchived(catalog);
    return catalog;
  }

  /** A restore accepts one cluster's folder as its target, which a nested cluster would make ambiguous. */
  async #refuseClusterFolder(): Promise<void> {
    const { store } = this.#options;
    if ((await Catalog.readAll(store)).every(({ folder }) => folder !== '')) return;
    const parent = store.name.replace(/[^/]+\/$/, '');
    throw new StoreError(`${store.name} is the folder of one cluster; back up to ${parent}`, false);
  }

  async #continueLog(listed: Catalog, { isLogShared }: Proof): Promise<LogBuffer | undefined> {
    const continueRange = async ({ last: index, term, wallMs }: RestorableRange) => {
      const isShared =
        index === listed.lastIndex
          ? isLogShared
          : (await this.#guard.compareLog(listed, index)) === 'same';
      const buffer = new LogBuffer(this.objects, { index, term, wallMs });
      return isShared && buffer.add(await this.#options.source.readLog(index)) ? buffer : undefined;
    };
    // The next base replaces lost journal objects, which makes their ranges restorable again.
    const { ranges } = listed.without(this.#inspector.damagedKeys).allowJournalLoss();
    const [previous, newest] = [ranges.at(-2), ranges.at(-1)];
    if (newest === undefined) return undefined;
    const buffer = await continueRange(newest);
    if (buffer === undefined) {
      this.#options.report(
        `gap: the cluster no longer has the log after entry ${newest.last}, so no point between ` +
          `${formatTime(newest.toMs)} and the next base can be restored`,
      );
      return undefined;
    }
    // A base is ahead of the stored log at first. The last run may have ended before the log caught up.
    if (previous === undefined || newest.first < newest.last) return buffer;
    return (await continueRange(previous)) ?? buffer;
  }

  async #storeBase(
    listed: Catalog,
    { unprovenSeq }: Proof,
    onBuffer?: (buffer: LogBuffer) => void,
  ): Promise<LogBuffer> {
    const { source, signal, report, keepMs } = this.#options;
    if (keepMs !== undefined) await this.#prune(listed, keepMs).catch(this.#reportStoreError);
    let catalog = keepMs === undefined ? listed : await this.#readCatalog();
    // A caller that waits for the buffer has a gap that grows meanwhile.
    const checkedSeq = await this.#inspector.checkJournal(catalog, onBuffer !== undefined);
    // Another writer may have merged a missing object. The cluster's copy could have more holes.
    if (this.#inspector.damagedKeys.size > 0) catalog = await this.#readCatalog();
    let buffer: LogBuffer | undefined;
    const onStart = (position: LogStart): void => {
      report(`storing a base at log entry ${position.index}`);
      buffer = new LogBuffer(this.objects, position);
      onBuffer?.(buffer);
    };
    if (unprovenSeq !== undefined)
      report(
        `cannot prove that the cluster continues the stored journal from entry ${unprovenSeq} on; ` +
          'storing that part again',
      );
    const base = await storeBase({
      source,
      writer: this.objects,
      catalog,
      unusableKeys: this.#inspector.unusableKeys,
      unprovenSeq,
      checkedSeq,
      signal,
      onStart,
    });
    assert(buffer !== undefined, 'a stored base has started');
    if (base.missing.length > 0)
      report(
        `warning: the base lacks ${describeEntries(base.missing.map(toSeqRange))}, which no server ` +
          `can read; ${missingEntriesRemedy}`,
      );
    await this.#finishRepair(catalog, base);
    return buffer;
  }

  /** `catalog` is the listing from before the base, which has replaced the lost entries that the cluster has. */
  async #finishRepair(catalog: Catalog, { index, missing }: StoredBase): Promise<void> {
    const [inspector, { store }] = [this.#inspector, this.objects];
    const { unusableKeys } = inspector;
    const usable = catalog.without(unusableKeys);
    for (const object of catalog.journal.filter(({ key }) => unusableKeys.has(key))) {
      // It may be the last copy, and a read error can pass.
      if (missing.some(span => overlaps(span, object))) continue;
      if (findMissing(usable.journal, object.first) <= object.last)
        this.#options.report(`replaced the entries of ${object.key} that the cluster still has`);
      // A replacement with other holes has another key, and leaves the damaged object in place.
      if (inspector.damagedKeys.has(object.key) && (await inspector.findsDamage([object])))
        await store.remove(object.key).catch(this.#reportStoreError);
    }
    inspector.reset();
    const isWhole = (base: Base): boolean => usable.listMissingEntries(base).length === 0;
    if (usable.bases.filter(isWhole).length === usable.listedBases.length) return;
    const repaired = (await this.#readCatalog()).without(inspector.unusableKeys);
    await backdateReplacements(inspector, this.objects, repaired, index);
  }

  /** Whether the first entry that the newest base lacks has been repaired or given up since. */
  async #canComplete(catalog: Catalog): Promise<boolean> {
    const base = catalog.bases.at(-1);
    const [span] = base ? catalog.listMissingEntries(base) : [];
    if (span === undefined) return false;
    const summary = await summarizeCluster(this.#options.source, this.objects.clusterId, [
      span.first,
    ]);
    return !summary.missingSeqs.has(span.first);
  }

  #isBaseDue(catalog: Catalog): boolean {
    const base = catalog.without(this.#inspector.unusableKeys).bases.at(-1);
    if (base === undefined || base.index !== catalog.listedBases.at(-1)?.index) return true;
    const segments = findChain(catalog.log, base.index + 1);
    const logBytes = sumSizes(segments);
    // A step back does not count, and a step forward only brings the next base early.
    const times = [base, ...segments].map(({ toMs }) => toMs).filter(ms => ms > 0);
    const ageMs = times.reduce(
      (sum, ms, offset) => sum + Math.max(0, ms - (times[offset - 1] ?? ms)),
      0,
    );
    return (
      ageMs >= getBaseIntervalMs(this.#options.keepMs) ||
      logBytes >= Math.max(replayMaxBytes, sumSizes(catalog.listStateParts(base)))
    );
  }
}

const reaches = ({ ranges }: Catalog, index: number): boolean =>
  (ranges.at(-1)?.last ?? 0) >= index;
