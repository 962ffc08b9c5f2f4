import { assert } from '../../common/assert.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import type { Entry, LogIndex, PersistentState, Position, Term } from './types.ts';

/** The estimated size of an entry without its payload, on the wire, on disk and in memory. */
export const entryOverheadBytes = 48;

/**
 * The in-memory log: the term of every entry, run-length encoded, and a cache of the newest entries
 * to send to followers.
 *
 * 1. Entries are contiguous from after `base` to `lastIndex`, and their terms never decrease.
 * 2. `base` is committed and applied, so no protocol rule needs an earlier entry.
 * 3. The log is append-only within a generation. Every truncation starts a new one.
 */
export type Log = {
  /** The position just before the first entry that has not been compacted. */
  base: Position;
  lastIndex: LogIndex;
  /** Runs of entries with the same term, in log order. The last run ends at `lastIndex`. */
  runs: { term: Term; firstIndex: LogIndex }[];
  /** The newest entries, contiguous and ending at `lastIndex`. */
  tail: Entry[];
  tailBytes: number;
  /**
   * Counts truncations, so that disk writes and replies that predate one can be recognised as
   * stale.
   */
  generation: number;
};

export const entrySizeBytes = (entry: Entry): number => entry.payload.length + entryOverheadBytes;
export const totalEntryBytes = (entries: readonly Entry[]): number =>
  entries.reduce((sum, entry) => sum + entrySizeBytes(entry), 0);

export function createLog({ base, runs, lastIndex, tail }: PersistentState['log']): Log {
  const lastEntry = tail.at(-1);
  assert(
    lastEntry === undefined || lastEntry.index === lastIndex,
    'the cached tail must end at the last index',
  );
  const log: Log = {
    base,
    lastIndex,
    runs: runs.map(run => ({ ...run })),
    tail: [...tail],
    tailBytes: totalEntryBytes(tail),
    generation: 0,
  };
  // The disk is compacted in whole files, so it may still hold entries before the base.
  compactLog(log, base);
  return log;
}

/** Returns the index in `runs` of the run that contains `index`, or -1 before the first run. */
function findRunIndex(log: Log, index: number): number {
  const { runs } = log;
  return binarySearch(0, runs.length, offset => (runs[offset]?.firstIndex ?? 0) > index) - 1;
}

/** The term of the entry at `index`: 0 at index 0, undefined where there is no entry. */
export function termAt(log: Log, index: number): Term | undefined {
  if (index === log.base.index) return log.base.term;
  if (index > log.lastIndex || index < log.base.index) return undefined;
  return log.runs[findRunIndex(log, index)]?.term;
}

export const hasPosition = (log: Log, { term, index }: Position): boolean =>
  termAt(log, index) === term;

export function lastPosition(log: Log): Position {
  const run = log.runs.at(-1);
  return run === undefined ? log.base : { term: run.term, index: log.lastIndex };
}

/** Returns the position at `index`, which must be in the log or be its base. */
export function positionAt(log: Log, index: number): Position {
  const term = termAt(log, index);
  assert(term !== undefined, 'the index must be in the log');
  return { term, index: index as LogIndex };
}

/**
 * Returns the last position at or before `index` whose term is at most `term`. No later entry can
 * match a log that diverges from ours at that position.
 */
export function findMatchHint(log: Log, { term, index }: Position): Position {
  const end = Math.max(log.base.index, Math.min(index, log.lastIndex));
  let runIndex = findRunIndex(log, end);
  let hintIndex = end;
  for (
    let run = log.runs[runIndex];
    run !== undefined && run.term > term;
    run = log.runs[runIndex]
  ) {
    hintIndex = run.firstIndex - 1;
    runIndex -= 1;
  }
  return positionAt(log, hintIndex);
}

export function appendToLog(log: Log, entries: readonly Entry[], tailMaxBytes: number): void {
  for (const entry of entries) {
    assert(entry.index === log.lastIndex + 1, 'appended entries must be contiguous');
    const run = log.runs.at(-1);
    assert(run === undefined || entry.term >= run.term, 'terms must not decrease along the log');
    if (run === undefined || entry.term > run.term) {
      log.runs.push({ term: entry.term, firstIndex: entry.index });
    }
    log.lastIndex = entry.index;
    log.tail.push(entry);
    log.tailBytes += entrySizeBytes(entry);
  }
  trimTail(log, tailMaxBytes);
}

/** Evicts old entries from the cache. Waits until it is twice its limit, to amortize the cost. */
function trimTail(log: Log, tailMaxBytes: number): void {
  if (log.tailBytes <= 2 * tailMaxBytes) return;
  let evictedCount = 0;
  for (const entry of log.tail) {
    if (log.tailBytes <= tailMaxBytes) break;
    log.tailBytes -= entrySizeBytes(entry);
    evictedCount += 1;
  }
  log.tail.splice(0, evictedCount);
}

/** Discards the entries up to and including `base`. */
export function compactLog(log: Log, base: Position): void {
  const firstRetainedIndex = (base.index + 1) as LogIndex;
  const retainedRuns = log.runs.slice(Math.max(0, findRunIndex(log, firstRetainedIndex)));
  log.runs =
    firstRetainedIndex > log.lastIndex
      ? []
      : retainedRuns.map(run => clampRun(run, firstRetainedIndex));
  log.base = base;
  const offset = log.tail.findIndex(({ index }) => index >= firstRetainedIndex);
  const removedEntries = log.tail.splice(0, offset < 0 ? log.tail.length : offset);
  log.tailBytes -= totalEntryBytes(removedEntries);
}

const clampRun = (run: Log['runs'][number], firstRetainedIndex: LogIndex): Log['runs'][number] =>
  run.firstIndex < firstRetainedIndex ? { ...run, firstIndex: firstRetainedIndex } : run;

/** Discards all entries and restarts the log after `base`. */
export function resetLog(log: Log, base: Position): void {
  log.base = base;
  log.lastIndex = base.index;
  log.runs = [];
  log.tail = [];
  log.tailBytes = 0;
  log.generation += 1;
}

export function truncateLog(log: Log, fromIndex: LogIndex): void {
  assert(fromIndex > 0 && fromIndex <= log.lastIndex, 'the truncation index must be in the log');
  while ((log.runs.at(-1)?.firstIndex ?? 0) >= fromIndex) log.runs.pop();
  log.lastIndex = (fromIndex - 1) as LogIndex;
  while ((log.tail.at(-1)?.index ?? 0) >= fromIndex) {
    const removedEntry = log.tail.pop();
    if (removedEntry !== undefined) log.tailBytes -= entrySizeBytes(removedEntry);
  }
  log.generation += 1;
}

/**
 * Entries from `fromIndex` on, up to `maxBytes` but at least one. Undefined when they are no longer
 * in memory.
 */
export function readTail(log: Log, fromIndex: number, maxBytes: number): Entry[] | undefined {
  const firstCachedEntry = log.tail[0];
  if (firstCachedEntry === undefined || fromIndex < firstCachedEntry.index) return undefined;
  const startOffset = fromIndex - firstCachedEntry.index;
  return log.tail.slice(startOffset, findBatchEnd(log.tail, startOffset, maxBytes, entrySizeBytes));
}

/** Whether the entries follow `prev` with consecutive indexes and non-decreasing terms. */
export function isContinuation(prev: Position, entries: readonly Entry[]): boolean {
  let { term, index } = prev;
  for (const entry of entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term === 0) return false;
    ({ term, index } = entry);
  }
  return true;
}
