import { formatAppliedEntry } from '../../server/mirrors/format-entry.ts';
import { type Catalog, findChain, type RestorableRange } from '../target/catalog.ts';
import { DamagedObjectError } from '../target/objects.ts';
import { readEntries } from './read-entries.ts';
import { type ReaderOptions, requireCatalogs, requireOneCluster } from './read-point.ts';
import { Replay } from './replay.ts';

/** It includes `sinceMs`, and ends before `untilMs`. */
export type Period = { readonly sinceMs: number; readonly untilMs: number };
/** The requests in one log entry, as in logs.txt. */
export type ListedEntry = {
  readonly index: number;
  readonly wallMs: number;
  readonly operations: readonly string[];
};

/** Yields the entries of a period in log order. It replays them, to tell which had no effect. */
export async function* listOperations(
  options: ReaderOptions,
  period: Period,
): AsyncGenerator<ListedEntry> {
  const { store, report } = options;
  let catalog = requireOneCluster(store, await requireCatalogs(store)).allowJournalLoss();
  const { lastIndex } = catalog;
  for (let doneIndex = 0; ;) {
    const range = catalog.ranges.find(({ last }) => last > doneIndex);
    const skippedIndex = range?.first ?? lastIndex;
    if (doneIndex > 0 && skippedIndex > doneIndex)
      report(`gap: log entries ${doneIndex + 1} to ${skippedIndex} cannot be listed`);
    if (range === undefined) return;
    try {
      doneIndex = Math.max(doneIndex, range.first);
      for await (const entry of listRange(
        options,
        catalog,
        { ...range, first: doneIndex },
        period,
      )) {
        yield entry;
        doneIndex = entry.index;
      }
      doneIndex = range.last;
    } catch (error) {
      if (!(error instanceof DamagedObjectError)) throw error;
      report(error.message);
      catalog = catalog.without(new Set([error.key]));
    }
  }
}

async function* listRange(
  options: ReaderOptions,
  catalog: Catalog,
  { first, last, bases }: RestorableRange,
  { sinceMs, untilMs }: Period,
): AsyncGenerator<ListedEntry> {
  // After a step of the clock, a period can lie in several places of the log.
  const chain = findChain(catalog.log, first + 1, last);
  const segments = chain.filter(({ toMs }, offset) => {
    const earlierTimes = [1, 2].map(distance => chain[offset - distance]?.toMs ?? 0);
    return toMs >= sinceMs && [toMs, ...earlierTimes].some(ms => ms < untilMs);
  });
  const [start, end] = [segments[0], segments.at(-1)];
  const base = start && bases.findLast(({ index }) => index <= Math.max(first, start.first - 1));
  if (base === undefined || end === undefined) return;
  const input = { ...options, catalog, base };
  const replay = await Replay.load(input);
  for await (const entry of readEntries(input, end.last)) {
    const items = replay.apply(entry);
    const { index, wallMs, kind } = entry;
    if (kind === 'noop' || index <= first || wallMs < sinceMs || wallMs >= untilMs) continue;
    const operations = formatAppliedEntry(entry, items).map(({ prefix, text }) => prefix + text);
    yield { index, wallMs, operations };
  }
}
