import pLimit from 'p-limit';
import { dayMs } from '../../common/units.ts';
import type { Source } from '../source/source.ts';
import { summarizeCluster } from '../source/summary.ts';
import type { ListedObject, ObjectStore } from '../stores/store.ts';
import { type Base, type Catalog, findMissing } from '../target/catalog.ts';
import type { Inspector } from '../target/inspector.ts';
import { concurrentRequestsMax } from '../target/objects.ts';

export type PruneTask = {
  readonly source: Source;
  readonly store: ObjectStore;
  readonly inspector: Inspector;
  readonly clusterId: string;
  readonly keepMs: number;
  readonly signal: AbortSignal;
};

/** Bases follow each other at this interval, because old data can be deleted only up to a base. */
export const getBaseIntervalMs = (keepMs = Number.POSITIVE_INFINITY): number =>
  Math.min(dayMs, keepMs / 2);

/** Deletes the objects that no point of the last `keepMs` needs, and returns their keys. */
export async function prune(task: PruneTask, catalog: Catalog): Promise<Set<string>> {
  const oldest = await findOldestNeededBase(task, catalog);
  const expired = oldest === undefined ? [] : catalog.listExpired(oldest);
  // Bases go first, so that an interruption leaves none that looks damaged.
  for (const object of expired) if (object.kind === 'base') await removeObjects(task, [object]);
  await removeObjects(
    task,
    expired.filter(({ kind }) => kind !== 'base'),
  );
  return new Set(expired.map(({ key }) => key));
}

export async function removeObjects(
  task: PruneTask,
  objects: readonly ListedObject[],
): Promise<void> {
  const limit = pLimit(concurrentRequestsMax);
  const remove = ({ key }: ListedObject): Promise<void> => {
    task.signal.throwIfAborted();
    return task.store.remove(key);
  };
  await limit.map(objects, remove).finally(() => limit.clearQueue());
}

/** Whether a base is older than `keepMs`. The points of that period may still need it. */
export async function isBeforeCutoff(
  task: PruneTask,
  catalog: Catalog,
  base: Base,
): Promise<boolean> {
  const presentMs = await readPresentMs(task, catalog, catalog.bases.at(-1) ?? base);
  const logMs = await task.inspector.readLogTimeMs(catalog, base);
  return logMs !== undefined && logMs <= presentMs - task.keepMs;
}

/** Measures ages in log time, which no wall clock can move, and which is never ahead of real time. */
async function findOldestNeededBase(task: PruneTask, catalog: Catalog): Promise<Base | undefined> {
  const { inspector, keepMs } = task;
  const [first, ...later] = catalog.bases;
  const newest = later.at(-1);
  const cutoffMs = (newest ? await readPresentMs(task, catalog, newest) : 0) - keepMs;
  for (const base of later.reverse()) {
    const logMs = await inspector.readLogTimeMs(catalog, base);
    if (logMs === undefined || logMs > cutoffMs) continue;
    if (mayLoseEntries(catalog, base)) continue;
    // If this base is damaged, only an older one leads to the points after it.
    if (!(await inspector.findsDamage([base, ...catalog.listStateParts(base)]))) return base;
  }
  // A base that lacks a journal object can still be repaired, or restored without it.
  return first?.index === catalog.listedBases[0]?.index ? first : undefined;
}

/**
 * Whether a base lacks entries that the cluster still had for an earlier one, or that were appended
 * after that. The older objects and log may then hold their last copy.
 */
function mayLoseEntries(catalog: Catalog, base: Base): boolean {
  const missing = catalog.listMissingEntries(base);
  const lacksThemToo = (earlier: Base): boolean =>
    missing.every(
      ({ first, last }) => findMissing(catalog.listMissingEntries(earlier), first) > last,
    );
  return !catalog.listedBases.every(each => each.index >= base.index || lacksThemToo(each));
}

/** Asking the cluster costs it a copy of its state, so a recent base stands in for the present. */
async function readPresentMs(task: PruneTask, catalog: Catalog, newest: Base): Promise<number> {
  const { source, clusterId, inspector, keepMs } = task;
  const isRecent = Math.abs(Date.now() - newest.toMs) < getBaseIntervalMs(keepMs);
  const logMs = isRecent ? await inspector.readLogTimeMs(catalog, newest) : undefined;
  return logMs ?? (await summarizeCluster(source, clusterId)).clock.nowMs;
}
