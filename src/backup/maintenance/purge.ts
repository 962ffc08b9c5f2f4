import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { subtractRanges } from '../../common/seq-range.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { StoreError } from '../stores/store.ts';
import { type Base, type Catalog, isPurgeInput, type JournalObject } from '../target/catalog.ts';
import {
  decodeBatches,
  hasUnnamedHoles,
  type JournalContent,
  type JournalVersion,
  readContent,
  writeContent,
} from '../target/journal-object.ts';
import type { ObjectWriter } from '../target/objects.ts';
import { HiddenEntries, type StoredState } from './hidden-entries.ts';
import { findCovers, JournalMerger } from './journal-merger.ts';
import { isBeforeCutoff, type PruneTask, removeObjects } from './prune.ts';

type PurgeTask = PruneTask & {
  readonly writer: ObjectWriter;
  readonly report: (message: string) => void;
};
/** A skipped object is examined again by the next purge. */
type Filtered = 'unchanged' | 'skipped' | (JournalContent & { readonly hiddenCount: number });

/**
 * Removes from the journal objects the entries that the oldest base hides, which no stored point
 * shows. An object goes only once its replacement is stored, so a purge can stop at any step.
 */
export async function purge(task: PurgeTask, catalog: Catalog): Promise<void> {
  const [base] = catalog.listedBases;
  if (base === undefined || !(await isDue(task, catalog, base))) return;
  try {
    await new Purge(task, catalog, base).run();
  } catch (error) {
    const isRefused = error instanceof StoreError && !error.isTransient;
    if (!isRefused && !(error instanceof MalformedBytes)) throw error;
    const advice = isRefused ? '' : '; use a version as new as the servers';
    task.report(
      `warning: cannot remove trimmed entries from the target: ${error.message}${advice}`,
    );
  }
  // The state has expired, so it goes even if the purge has failed.
  const inputs = catalog.objects.filter(
    object => isPurgeInput(object) && object.index < base.index,
  );
  await removeObjects(task, inputs);
}

/** While a base is within `keepMs`, a slower writer may still complete an older one that is too. */
const isDue = async (task: PurgeTask, catalog: Catalog, base: Base): Promise<boolean> =>
  catalog.purge?.index === base.index || (await isBeforeCutoff(task, catalog, base));

class Purge {
  readonly #task: PurgeTask;
  readonly #catalog: Catalog;
  readonly #base: Base;
  /** Two bases can have one index. Keeping to one of them leaves one record. */
  readonly #state: StoredState;
  #newest: Promise<HiddenEntries | undefined> | undefined;

  constructor(task: PurgeTask, catalog: Catalog, base: Base) {
    this.#task = task;
    this.#catalog = catalog;
    this.#base = base;
    this.#state = catalog.purge?.index === base.index ? catalog.purge : base;
  }

  async run(): Promise<void> {
    const { writer } = this.#task;
    const isResumed = this.#catalog.purge === this.#state;
    let objects = this.#catalog
      .listHistory(this.#base.index)
      .filter(({ first }) => first <= this.#base.lastSeq);
    const recorded = await this.#selectRecorded(objects);
    if (isResumed && recorded.length === objects.length) return;
    const hidden = await this.#load(this.#state);
    if (hidden === undefined) return;
    const clean = isResumed ? recorded : await this.#selectUnchanged(hidden, recorded);
    if (!isResumed) {
      await this.#removeTemporaryFiles();
      objects = await this.#removeCovered(objects, new Set(recorded));
      // The record comes first, so that no reader takes an older base with the replaced objects.
      await writer.write('purge', this.#state, clean);
    }
    await writer.write('purge', this.#state, await this.#sweep(hidden, objects, new Set(clean)));
  }

  /** Selects the objects that are still as the last purge has left them. Their sizes show a change. */
  async #selectRecorded(objects: readonly JournalObject[]): Promise<JournalObject[]> {
    const { purge: last } = this.#catalog;
    const toId = ({ first, last, sizeBytes }: JournalVersion) => [first, last, sizeBytes].join();
    const ids = new Set((last && (await this.#task.inspector.read(last)))?.map(toId));
    return objects.filter(object => ids.has(toId(object)));
  }

  /** Saves reading the objects in which nothing has been hidden since the last purge. */
  async #selectUnchanged(
    hidden: HiddenEntries,
    objects: JournalObject[],
  ): Promise<JournalObject[]> {
    const { purge: last } = this.#catalog;
    const earlier = last && (await this.#load(last));
    return earlier === undefined ? [] : hidden.selectUnchanged(earlier, objects);
  }

  /** A killed writer leaves these in a folder, and they may hold hidden entries. */
  #removeTemporaryFiles(): Promise<void> {
    const files = this.#catalog.objects.filter(
      object => object.isPartial && object.kind === 'journal' && object.last <= this.#base.lastSeq,
    );
    return removeObjects(this.#task, files);
  }

  /**
   * Deletes the objects that an earlier purge has merged, and returns the others. A listing is not
   * atomic, so one that ran beside both the merge and the deletion could miss their entries.
   */
  async #removeCovered(
    objects: readonly JournalObject[],
    recorded: ReadonlySet<JournalObject>,
  ): Promise<JournalObject[]> {
    const remaining = new Set(objects);
    for (const [cover, parts] of this.#findCovers(objects)) {
      if (parts.length === 0 || !recorded.has(cover) || cover.last > this.#base.lastSeq) continue;
      if ((await readContent(this.#task.inspector, cover)) === undefined) continue;
      await removeObjects(this.#task, parts);
      for (const part of parts) remaining.delete(part);
    }
    return [...remaining];
  }

  /**
   * An object of a later state cannot stand in for one that the oldest base uses, nor a superseded
   * one for one that the newest base uses.
   */
  #findCovers(objects: readonly JournalObject[]): Map<JournalObject, JournalObject[]> {
    const current = objects.filter(object => !this.#catalog.isSuperseded(object));
    return findCovers(current.filter(({ stateIndex }) => stateIndex <= this.#base.index));
  }

  /** Rewrites the objects that have hidden entries. Returns all that now have none. */
  async #sweep(
    hidden: HiddenEntries,
    objects: readonly JournalObject[],
    clean: ReadonlySet<JournalObject>,
  ): Promise<JournalVersion[]> {
    const { inspector, writer, signal, report } = this.#task;
    const covers = this.#findCovers(objects);
    const merger = new JournalMerger(inspector, writer);
    const versions: JournalVersion[] = [];
    let removedCount = 0;
    for (const object of objects) {
      signal.throwIfAborted();
      const result = clean.has(object) ? 'unchanged' : await this.#filter(hidden, object);
      if (result === 'skipped') continue;
      const shrunken = result === 'unchanged' ? undefined : result;
      versions.push(shrunken ? await this.#replace(object, shrunken) : object);
      removedCount += shrunken?.hiddenCount ?? 0;
      if (covers.has(object) && object.last <= this.#base.lastSeq)
        await merger.add(object, shrunken);
    }
    await merger.flush();
    if (removedCount > 0)
      report(
        `removed ${removedCount} journal entries that were trimmed or declared lost before --keep`,
      );
    return versions.concat(merger.merged);
  }

  async #replace(object: JournalObject, content: JournalContent): Promise<JournalVersion> {
    const version = await writeContent(this.#task.writer, content);
    if (content.stateIndex !== object.stateIndex) await removeObjects(this.#task, [object]);
    return version;
  }

  async #filter(hidden: HiddenEntries, object: JournalObject): Promise<Filtered> {
    const content = await readContent(this.#task.inspector, object);
    if (content === undefined) return 'skipped';
    const batches = decodeBatches(content.items);
    const hiddenCount = batches.reduce((sum, batch) => sum + hidden.count(batch), 0);
    if (hiddenCount === 0) return 'unchanged';
    if (!(await this.#isStillHidden(hidden, batches))) return 'skipped';
    const namesState =
      hidden.level >= featureLevels.journalObjectStates && !hasUnnamedHoles(content);
    const stateIndex = Math.max(content.stateIndex, namesState ? this.#base.index : 0);
    return { ...content, stateIndex, items: await hidden.encodeVisible(batches), hiddenCount };
  }

  /** A gap can conceal a rollback of the disks, which may have undone a trim. */
  async #isStillHidden(hidden: HiddenEntries, batches: readonly ArchivedBatch[]): Promise<boolean> {
    const { ranges, listedBases, lastIndex } = this.#catalog;
    if (ranges.some(({ first, last }) => first <= this.#base.index && last === lastIndex))
      return true;
    this.#newest ??= this.#load(listedBases.at(-1) ?? this.#base);
    const newest = await this.#newest;
    return (
      newest !== undefined &&
      batches.every(
        batch => subtractRanges(newest.listShown(batch), hidden.listShown(batch)).length === 0,
      )
    );
  }

  #load(state: StoredState): Promise<HiddenEntries | undefined> {
    return HiddenEntries.load(this.#task.inspector, this.#catalog, state);
  }
}
