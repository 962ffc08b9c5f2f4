import type { Entry, LogIndex } from '../../consensus/state/types.ts';
import {
  type ArchivedBatch,
  clipHole,
  sliceBatch,
  toHole,
  unknownPosition,
} from '../../formats/journal-batch.ts';
import { getState } from '../../machines/contract/draft.ts';
import { isAppend, listBatches } from '../../machines/journal/appends.ts';
import { findSkipped } from '../../machines/journal/histories.ts';
import { listLostParts } from '../../machines/journal/lost-ranges.ts';
import type { AppendPosition } from '../../machines/journal/position-table.ts';
import { type JournalState, journalSlot } from '../../machines/journal/state.ts';
import { type Command, decodeCommand } from '../../machines/runtime/command.ts';
import { decodeLegacyAppend } from '../../machines/runtime/legacy/old-appends.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { Archive, Timers } from '../core/environment.ts';
import { hasCommittedStart } from './start-levels.ts';
import { hideTrimmed } from './trimmed-entries.ts';

/** One journal entry, with its data exactly as the client sent it. */
export type JournalEntry = {
  readonly seq: number;
  readonly term: number;
  readonly data: Uint8Array;
  readonly wallMs: number;
  readonly stream: string | undefined;
  /** The trace context of the append, as JSON. Replies carry it beside the encoded entry. */
  readonly trace?: string | undefined;
  /** If set, `data` holds this many consecutive entries, with the commas between them. */
  readonly groupSize: number | undefined;
};

/** The stores that hold journal entries: the log for recent ones, the archive for older ones. */
export type JournalSources = {
  readonly state: ReplicatedState;
  readonly log: Pick<LogStore, 'firstIndex' | 'read' | 'readParts'>;
  readonly archive: Archive;
  readonly timers: Timers;
};

/** Maximum size of one log read. The reader yields to the event loop between reads. */
const chunkMaxBytes = 256 * 1024;
/** The log is considered broken after this many consecutive empty reads. */
const emptyReadsMax = 100;

/**
 * Thrown when journal entries cannot be read because a file is missing or corrupt, or sequence
 * numbers do not line up. Continuing would skip or misnumber entries. Another server may have them.
 */
export class UnreadableJournalError extends Error {
  override readonly name = 'UnreadableJournalError';
  /** Sequence number of the first unreadable entry. */
  readonly seq: number;

  constructor(seq: number, reason: string) {
    super(`journal entry ${seq} cannot be read on this server: ${reason}`);
    this.seq = seq;
  }
}

/** Returns a handler that turns an UnreadableJournalError into `fallback`. */
export const ifUnreadable =
  <Fallback>(fallback: Fallback) =>
  (error: unknown): Fallback => {
    if (error instanceof UnreadableJournalError) return fallback;
    throw error;
  };

export const getJournal = ({
  legacy,
  states,
}: ReplicatedState): Pick<JournalState, 'lastSeq' | 'places'> =>
  legacy?.journal ?? getState(states, journalSlot);

export const getJournalState = ({ states }: ReplicatedState): JournalState =>
  getState(states, journalSlot);

/** Returns the sequence number before which the cluster has trimmed the journal. */
export const firstUntrimmedSeq = (state: ReplicatedState): number =>
  getJournalState(state).firstSeq;

/** Returns the sequence number of the oldest journal entry that is neither trimmed nor expired. */
export function firstRetainedSeq(sources: Pick<JournalSources, 'state' | 'archive'>): number {
  const firstSeq = findLocalStart(sources);
  // Entries that only this server lacks are damage. Older releases dropped some without a record.
  return hasCommittedStart(sources.state)
    ? Math.min(firstSeq, findCommittedStart(sources))
    : firstSeq;
}

/** Returns the first entry that this server has not dropped, with or without a record. */
export const findLocalStart = ({
  state,
  archive,
}: Pick<JournalSources, 'state' | 'archive'>): number =>
  Math.max(firstUntrimmedSeq(state), archive.expiredBefore, archive.firstSeq ?? 1);

/** Returns the first entry that no committed state which this server has seen allows it to drop. */
export function findCommittedStart({
  state,
  archive,
}: Pick<JournalSources, 'state' | 'archive'>): number {
  const { firstSeq, expiredBefore } = getJournalState(state);
  return Math.max(firstSeq, expiredBefore, archive.committedBefore);
}

type BatchReadOptions = {
  readonly keepsTrimmed?: boolean;
  readonly journal?: JournalState;
  /** The number of entries that the caller expects to take. By default, it takes all. */
  readonly limit?: number;
};

/**
 * Yields the consecutive batches that cover sequence numbers `from` to `throughSeq`, from the
 * archive and the log. Throws UnreadableJournalError at a gap. With `keepsTrimmed`, the first batch
 * keeps its trimmed entries, because removing them costs as much as reading the whole batch.
 * The trims of streams in `journal` appear as holes.
 */
export async function* readBatches(
  sources: JournalSources,
  from: number,
  throughSeq = getJournal(sources.state).lastSeq,
  { keepsTrimmed = false, journal = getJournalState(sources.state), limit }: BatchReadOptions = {},
): AsyncGenerator<ArchivedBatch> {
  const releaseHold = sources.archive.hold(from);
  const firstVisibleSeq = keepsTrimmed ? 0 : Math.min(from, firstRetainedSeq(sources));
  try {
    let nextSeq = from;
    while (nextSeq <= throughSeq) {
      const previousSeq = nextSeq;
      for await (const stored of readArchiveOrLog(sources, nextSeq, journal, limit)) {
        const batch = clipHole(stored, throughSeq);
        requireContiguous(batch, nextSeq, { from, throughSeq });
        // A trim can end within a batch.
        yield sliceBatch(batch, firstVisibleSeq);
        nextSeq = batch.firstSeq + batch.count;
        if (nextSeq > throughSeq) return;
      }
      // Reaching the end of the archive is normal. Only a pass without progress means a gap.
      if (nextSeq === previousSeq)
        throw new UnreadableJournalError(nextSeq, 'it is in neither the log nor the archive');
    }
  } finally {
    releaseHold();
  }
}

function requireContiguous(
  { firstSeq, count }: ArchivedBatch,
  nextSeq: number,
  { from, throughSeq }: { readonly from: number; readonly throughSeq: number },
): void {
  const endSeq = firstSeq + count;
  // The first batch may start before the requested entry.
  const isContiguous =
    nextSeq === from ? firstSeq <= nextSeq && endSeq > nextSeq : firstSeq === nextSeq;
  if (isContiguous && endSeq <= throughSeq + 1) return;
  const reason = `found entries ${firstSeq} to ${endSeq - 1} instead`;
  throw new UnreadableJournalError(nextSeq, reason);
}

async function* readArchiveOrLog(
  sources: JournalSources,
  nextSeq: number,
  journal: JournalState,
  limit: number | undefined,
): AsyncGenerator<ArchivedBatch> {
  const { archive, state } = sources;
  let [cursorSeq, previous] = [nextSeq, unknownPosition];
  const batches =
    nextSeq <= archive.lastSeq
      ? archive.read(nextSeq, limit)
      : readLogBatches(sources, nextSeq, findLastIndex(state, nextSeq, limit));
  try {
    for await (const batch of hideTrimmed(journal, batches)) {
      const endSeq = batch.firstSeq + batch.count;
      if (endSeq > cursorSeq) yield batch;
      [cursorSeq, previous] = [Math.max(cursorSeq, endSeq), batch];
    }
  } catch (error) {
    // The files get this hole only from the next repair, which a running backup delays.
    const [lost] = listLostParts(journal, { firstSeq: cursorSeq, lastSeq: archive.lastSeq });
    if (lost?.firstSeq === cursorSeq) return yield toHole(previous, cursorSeq, lost.lastSeq + 1);
    requireMoved(error, cursorSeq);
    yield* readArchiveOrLog(sources, cursorSeq, journal, limit);
  }
}

/** Returns the log index up to which `limit` entries from `seq` on reach. */
function findLastIndex(state: ReplicatedState, seq: number, limit: number | undefined): number {
  if (limit === undefined) return state.appliedIndex;
  const [position] = getJournal(state).places.fromSeq(seq + limit - 1);
  return position?.index ?? state.appliedIndex;
}

/** Throws UnreadableJournalError unless the read failed because entry `seq` is now in another file. */
export function requireMoved(error: unknown, seq: number): void {
  if (error instanceof UnreadableJournalError) throw error;
  // An archive file disappears when it is replaced by a copy without its dropped entries.
  const wasReplaced = (error as NodeJS.ErrnoException).code === 'ENOENT';
  if (!(error instanceof LogCompactedError) && !wasReplaced)
    throw new UnreadableJournalError(seq, (error as Error).message);
}

/** Thrown when the log is compacted during a read. The missing data is then in the archive. */
export class LogCompactedError extends Error {
  override readonly name = 'LogCompactedError';
}

/**
 * Yields the journal batches up to log index `throughIndex` that are not archived yet. The reads share
 * one buffer, so a batch's data is valid only until the next batch is requested.
 */
export function readUnarchivedBatches(
  sources: JournalSources,
  throughIndex: number,
): AsyncGenerator<ArchivedBatch> {
  // A read also fetches the header of the next record.
  const buffer = Buffer.allocUnsafeSlow(chunkMaxBytes + 1024);
  return readLogBatches(sources, sources.archive.lastSeq + 1, throughIndex, buffer);
}

/**
 * Returns the range of journal entries that are in neither the archive nor the log, if any. This
 * happens when part of the log is lost before it is archived. Peers may still have them.
 */
export function findJournalGap(
  sources: Pick<JournalSources, 'state' | 'log' | 'archive'>,
): { firstSeq: number; lastSeq: number; throughIndex: number } | undefined {
  const { state, log, archive } = sources;
  const firstSeq = Math.max(archive.lastSeq + 1, firstRetainedSeq(sources));
  const { places: locations, lastSeq } = getJournal(state);
  const [firstLocation] = locations.fromSeq(firstSeq);
  if (
    firstSeq > lastSeq ||
    (firstLocation !== undefined &&
      firstLocation.index >= log.firstIndex &&
      firstLocation.first <= firstSeq)
  ) {
    return undefined;
  }
  const [nextLocation] = locations.fromIndex(log.firstIndex);
  if (nextLocation === undefined) return { firstSeq, lastSeq, throughIndex: log.firstIndex - 1 };
  if (nextLocation.first <= firstSeq) return undefined;
  return { firstSeq, lastSeq: nextLocation.first - 1, throughIndex: nextLocation.index - 1 };
}

/** Yields batches from the log, starting with the one that contains sequence number `seq`. */
export async function* readLogBatches(
  sources: JournalSources,
  seq: number,
  throughIndex: number,
  buffer?: Buffer,
): AsyncGenerator<ArchivedBatch> {
  const { state, log } = sources;
  const journal = getJournal(state);
  if (seq > journal.lastSeq) return;
  const locations = journal.places.fromSeq(seq)[Symbol.iterator]();
  let location: AppendPosition | undefined = locations.next().value;
  if (location === undefined || location.index > throughIndex) return;
  if (location.index < log.firstIndex) {
    throw new UnreadableJournalError(seq, `it precedes the first log index, ${log.firstIndex}`);
  }
  for await (const entry of readLogEntries(sources, location.index, throughIndex, buffer)) {
    if (location?.index !== entry.index) continue;
    const getBatch = createBatchLookup(entry, getJournalState(state));
    while (location?.index === entry.index) {
      yield getBatch(location);
      location = locations.next().value;
    }
    // Stop early: the rest of the log has no journal entries and may be gigabytes long.
    if (location === undefined) return;
  }
}

type JournalAppend = Pick<ArchivedBatch, 'count' | 'data' | 'stream' | 'trace'>;

/** Decodes a log entry once, and returns a function that looks up its batches and skipped ranges. */
export function createBatchLookup(
  entry: Entry,
  journal: JournalState,
): (position: AppendPosition) => ArchivedBatch {
  const { index, term, wallMs, payload } = entry;
  const findAppend = createAppendLookup(payload);
  return position => {
    const skipped = findSkipped(journal, position.first);
    if (skipped !== undefined) return toHole(entry, skipped.first, skipped.last + 1);
    const append = findAppend(position);
    if (append === undefined)
      throw new UnreadableJournalError(position.first, `log entry ${index} does not contain it`);
    const { count, data, stream, trace } = append;
    return { index, term, wallMs, firstSeq: position.first, count, data, stream, trace };
  };
}

function createAppendLookup(
  payload: Uint8Array,
): (position: AppendPosition) => JournalAppend | undefined {
  if (isLegacyCommand(payload))
    return ({ isOfFailure }) => decodeLegacyAppend(payload, isOfFailure);
  const command: Command = decodeCommand(payload);
  const appends = (command.type === 'transact' ? command.items : []).map(({ transaction }) => ({
    success: transaction.success.filter(isAppend).flatMap(listBatches),
    failure: transaction.failure.filter(isAppend).flatMap(listBatches),
  }));
  return ({ item, isOfFailure, ordinal }) =>
    appends[item]?.[isOfFailure ? 'failure' : 'success'][ordinal];
}

/** Yields log entries. Throws LogCompactedError if the next one has been compacted. */
export async function* readLogEntries(
  { log, timers }: Pick<JournalSources, 'log' | 'timers'>,
  fromIndex: number,
  throughIndex: number,
  buffer?: Buffer,
): AsyncGenerator<Entry> {
  let index = fromIndex;
  let emptyReadCount = 0;
  while (index <= throughIndex) {
    if (index < log.firstIndex)
      throw new LogCompactedError(
        `the log was compacted and now starts at index ${log.firstIndex}`,
      );
    const entries = await log.read({
      fromIndex: index as LogIndex,
      throughIndex: throughIndex as LogIndex,
      maxBytes: chunkMaxBytes,
      buffer,
    });
    yield* entries;
    index += entries.length;
    // A concurrent truncation of later entries can make a read return nothing, but only briefly.
    emptyReadCount = entries.length === 0 ? emptyReadCount + 1 : 0;
    if (emptyReadCount > emptyReadsMax) throw new Error(`entry ${index} of the log cannot be read`);
    // Reads from the in-memory tail resolve immediately, so yield to avoid starving peer messages.
    await timers.yieldToEventLoop();
  }
}
