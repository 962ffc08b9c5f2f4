import pLimit from 'p-limit';
import { assert } from '../../../common/assert.ts';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { mebibyte } from '../../../common/types.ts';
import { dayMs } from '../../../common/units.ts';
import { Catalog, findChain, formatTime } from './catalog.ts';
import { LogBuffer } from './log-buffer.ts';
import { concurrentRequestsMax, ObjectWriter } from './objects.ts';
import type { Source } from './source.ts';
import { type ListedObject, type ObjectStore, StoreError } from './store.ts';
import { storeBase } from './store-base.ts';

export type WriterOptions = {
  readonly source: Source;
  readonly store: ObjectStore;
  /** How far back a restore must reach. Undefined keeps everything. */
  readonly keepMs: number | undefined;
  readonly signal: AbortSignal;
  readonly report: (message: string) => void;
};

/** This much stored log, or the size of the last base if larger, makes a new base due. */
const replayMaxBytes = 256 * mebibyte;

/** Thrown if the cluster's log contradicts the stored one. Continuing would mix two histories. */
export class ForkedLogError extends StartupError {}

/** Bases follow each other at this interval, because old data can be deleted only up to a base. */
export const getBaseIntervalMs = (keepMs = Number.POSITIVE_INFINITY): number =>
  Math.min(dayMs, keepMs / 2);

/** Brings a target up to date once. */
export async function updateTarget(options: WriterOptions) {
  const { clusterId, appliedIndex } = await options.source.readLog();
  const target = new TargetWriter(options, clusterId);
  let buffer = await target.resume();
  while (buffer.end.index < appliedIndex) {
    const continues = buffer.add(await options.source.readLog(buffer.end.index));
    if (buffer.fillsObject || !continues) await buffer.upload();
    if (!continues) buffer = await target.resume();
  }
  await buffer.upload();
  const catalog = await target.renewBase(buffer.storedIndex);
  await target.prune(catalog);
  return { clusterId, index: catalog.lastIndex, uploadedBytes: target.objects.uploadedBytes };
}

/** Maintains the folder of one cluster. It keeps no state of its own, so it can crash at any time. */
export class TargetWriter {
  readonly objects: ObjectWriter;
  readonly #options: WriterOptions;

  constructor(options: WriterOptions, clusterId: string) {
    this.#options = options;
    this.objects = new ObjectWriter(options.store, clusterId);
  }

  /**
   * Returns a buffer that continues the stored log, or that follows a new base. `onBuffer` gets it
   * before the base is uploaded, so that the caller can pull entries before they are compacted.
   */
  async resume(onBuffer?: (buffer: LogBuffer) => void): Promise<LogBuffer> {
    const catalog = await this.#readCatalog();
    if (catalog.objects.length === 0) await this.#refuseClusterFolder();
    const buffer = await this.#continueLog(catalog);
    if (buffer === undefined) return this.#storeBase(catalog, onBuffer);
    onBuffer?.(buffer);
    return buffer;
  }

  /** Stores a base if one is due, or if the target has lost an object that `storedIndex` needs. */
  async renewBase(storedIndex: number): Promise<Catalog> {
    const catalog = await this.#readCatalog();
    if ((catalog.ranges.at(-1)?.last ?? 0) < storedIndex)
      this.#options.report(
        `log entry ${storedIndex} can no longer be restored: objects are missing`,
      );
    else if (!this.#isBaseDue(catalog)) return catalog;
    await this.#storeBase(catalog);
    return this.#readCatalog();
  }

  /** Whether the target has lost all its bases. This costs one request, unlike a full listing. */
  async wasEmptied(): Promise<boolean> {
    const { store, clusterId } = this.objects;
    return (await store.list(`${clusterId}/base-`)).length === 0;
  }

  async prune(catalog: Catalog): Promise<void> {
    const { store, keepMs, report, signal } = this.#options;
    if (keepMs === undefined) return;
    // One clock that jumps ahead, ours or the cluster's, must not expire anything.
    const nowMs = Math.min(Date.now(), catalog.ranges.at(-1)?.toMs ?? 0);
    const expired = catalog.listExpired(nowMs - keepMs);
    const limit = pLimit(concurrentRequestsMax);
    const remove = ({ key }: ListedObject): Promise<void> => {
      signal.throwIfAborted();
      return store.remove(key);
    };
    // Bases go first, so that an interruption leaves none that looks damaged.
    for (const object of expired) if (object.kind === 'base') await remove(object);
    await limit
      .map(
        expired.filter(({ kind }) => kind !== 'base'),
        remove,
      )
      .finally(() => limit.clearQueue());
    if (expired.length > 0) report(`deleted ${expired.length} objects that are older than --keep`);
  }

  #readCatalog(): Promise<Catalog> {
    return Catalog.read(this.objects.store, `${this.objects.clusterId}/`);
  }

  /** A restore accepts one cluster's folder as its target, which a nested cluster would make ambiguous. */
  async #refuseClusterFolder(): Promise<void> {
    const { store } = this.#options;
    if ((await Catalog.readAll(store)).every(({ folder }) => folder !== '')) return;
    const parent = store.name.replace(/[^/]+\/$/, '');
    throw new StoreError(`${store.name} is the folder of one cluster; back up to ${parent}`, false);
  }

  async #continueLog({ ranges, folder }: Catalog): Promise<LogBuffer | undefined> {
    const { source, store, report } = this.#options;
    const range = ranges.at(-1);
    if (range === undefined) return undefined;
    const buffer = new LogBuffer(this.objects, { index: range.last, term: range.term });
    const page = await source.readLog(range.last);
    if (buffer.add(page)) return (await this.#continueBeforeBase(ranges)) ?? buffer;
    if (page.clusterId !== this.objects.clusterId) return undefined;
    if (page.previousTerm !== undefined || page.appliedIndex < range.last) {
      throw new ForkedLogError(
        `${store.name}${folder} holds log entry ${range.last} of term ${range.term}, but the cluster does ` +
          'not: its disks were copied or rolled back. Nothing was changed; back up to another target',
      );
    }
    report(
      `gap: the cluster no longer has the log after entry ${range.last}, so no point between ` +
        `${formatTime(range.toMs)} and the next base can be restored`,
    );
    return undefined;
  }

  /** A base is ahead of the stored log at first. The last run may have ended before the log caught up. */
  async #continueBeforeBase(ranges: Catalog['ranges']): Promise<LogBuffer | undefined> {
    const [previous, newest] = [ranges.at(-2), ranges.at(-1)];
    if (previous === undefined || newest?.first !== newest?.last) return undefined;
    const buffer = new LogBuffer(this.objects, { index: previous.last, term: previous.term });
    return buffer.add(await this.#options.source.readLog(previous.last)) ? buffer : undefined;
  }

  async #storeBase(catalog: Catalog, onBuffer?: (buffer: LogBuffer) => void): Promise<LogBuffer> {
    const { source, signal, report } = this.#options;
    let buffer: LogBuffer | undefined;
    const onStart = (position: LogBuffer['end']): void => {
      report(`storing a base at log entry ${position.index}`);
      buffer = new LogBuffer(this.objects, position);
      onBuffer?.(buffer);
    };
    await storeBase({ source, writer: this.objects, catalog, signal, onStart });
    assert(buffer !== undefined, 'a stored base has started');
    return buffer;
  }

  #isBaseDue(catalog: Catalog): boolean {
    const base = catalog.bases.at(-1);
    if (base === undefined) return true;
    const ageMs = (catalog.ranges.at(-1)?.toMs ?? 0) - base.toMs;
    const logBytes = sumSizes(findChain(catalog.log, base.index + 1));
    return (
      ageMs >= getBaseIntervalMs(this.#options.keepMs) ||
      logBytes >= Math.max(replayMaxBytes, sumSizes(catalog.listStateParts(base)))
    );
  }
}

const sumSizes = (objects: readonly ListedObject[]): number =>
  objects.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
