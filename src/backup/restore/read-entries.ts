import { StartupError } from '../../common/errors/startup-error.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { ObjectStore } from '../stores/store.ts';
import type { Base, Catalog } from '../target/catalog.ts';
import { readObjects } from '../target/objects.ts';
import { isSameEntry, type StoredEntry } from '../target/stored-entry.ts';

/**
 * Yields each log entry after a base once, through a restorable index. Objects overlap if there were
 * two writers. They must then agree, because each writer may have followed its own copy of the cluster.
 */
export async function* readEntries(
  { store, catalog, base }: { store: ObjectStore; catalog: Catalog; base: Base },
  throughIndex: number,
): AsyncGenerator<Entry> {
  if (throughIndex === base.index) return;
  const segments = catalog.log.filter(
    ({ first, last }) => last >= base.index && first <= throughIndex,
  );
  const recent = new Map<number, StoredEntry>();
  const agrees = (entry: StoredEntry): boolean =>
    entry.index === base.index
      ? entry.term === base.term && (entry.kind === 'noop' || entry.wallMs === base.fromMs)
      : isSameEntry(entry, recent.get(entry.index) ?? entry);
  let nextIndex = base.index + 1;
  for await (const { entries } of readObjects(store, segments)) {
    forgetBefore(recent, entries[0]?.index);
    for (const entry of entries) {
      if (entry.index === nextIndex && nextIndex <= throughIndex) {
        recent.set(entry.index, entry);
        nextIndex += 1;
        yield entry as Entry;
      } else if (!agrees(entry)) throw twoHistoriesError(store.name + catalog.folder, entry.index);
    }
  }
}

function forgetBefore(entries: Map<number, StoredEntry>, firstIndex = 0): void {
  for (const index of entries.keys()) if (index < firstIndex) entries.delete(index);
}

const twoHistoriesError = (target: string, index: number): StartupError =>
  new StartupError(
    `${target} holds two different log entries ${index}, from two copies of one cluster; ` +
      `restore --index ${index - 1} or an earlier point`,
  );
