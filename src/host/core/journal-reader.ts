import { readStoredBatch } from '../../common/codec/stored-json.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry, LogIndex } from '../../consensus/state/types.ts';
import { type ArchivedBatch, sliceBatch } from '../../formats/journal-batch.ts';
import { type JournalState, journalSlot } from '../../machines/journal/machine.ts';
import type { JournalPosition } from '../../machines/journal/position-table.ts';
import { type Command, decodeCommand } from '../../machines/runtime/command.ts';
import { decodeLegacyAppend } from '../../machines/runtime/legacy/old-appends.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { Archive, Timers } from './environment.ts';
import { type BatchPart, batchChunkBytes, readLargeBatch } from './journal-batch-reader.ts';

/** One journal entry, with its data exactly as the client sent it. */
export type JournalEntry = {
  readonly seq: number;
  readonly term: number;
  readonly data: Uint8Array;
};

/** The stores that hold journal entries: the log for recent ones, the archive for older ones. */
export type JournalSources = {
  readonly state: ReplicatedState;
  readonly log: Pick<LogStore, 'firstIndex' | 'read'>;
  readonly archive: Archive;
  readonly timers: Timers;
};

/** Maximum size of one log read. The reader yields to the event loop between reads. */
const chunkMaxBytes = 256 * 1024;
/** A page ends once it reaches this size, so even a larger entry can be returned. */
const pageMaxBytes = 4 * mebibyte;
/** The log is considered broken after this many consecutive empty reads. */
const emptyReadsMax = 100;

type Page = {
  readonly entries: JournalEntry[];
  bytes: number;
  readonly limit: number;
  nextSeq: number;
};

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

export const getJournal = ({
  legacy,
  states,
}: ReplicatedState): Pick<JournalState, 'lastSeq' | 'places'> =>
  legacy?.journal ?? (states[journalSlot.name] as JournalState);

/** Returns the sequence number before which the cluster has trimmed the journal. */
export const firstUntrimmedSeq = ({ states }: ReplicatedState): number =>
  (states[journalSlot.name] as JournalState).firstSeq;

/** Returns the sequence number of the oldest journal entry that is neither trimmed nor expired. */
export const firstRetainedSeq = ({
  state,
  archive,
}: Pick<JournalSources, 'state' | 'archive'>): number =>
  Math.max(firstUntrimmedSeq(state), archive.expiredBefore, archive.firstSeq ?? 1);

/**
 * Reads up to `limit` retained journal entries with sequence numbers from `from` to `throughSeq`.
 * Throws UnreadableJournalError rather than skipping an entry.
 */
export async function readJournal(
  sources: JournalSources,
  {
    from,
    limit,
    throughSeq,
  }: { readonly from: number; readonly limit: number; readonly throughSeq: number },
): Promise<readonly JournalEntry[]> {
  const startSeq = Math.max(from, firstRetainedSeq(sources));
  const page: Page = { entries: [], bytes: 0, limit, nextSeq: startSeq };
  for await (const batch of readBatches(sources, startSeq, throughSeq, { keepsTrimmed: true })) {
    if (batch.data.length > batchChunkBytes) await fillPageInParts(sources, batch, page);
    else fillPage(batch, { offset: 0, payloads: readStoredBatch(batch.data), isWhole: true }, page);
    if (isFull(page)) break;
  }
  return page.entries;
}

/**
 * Yields the consecutive batches that cover sequence numbers `from` to `throughSeq`, from the
 * archive and the log. Throws UnreadableJournalError at a gap. With `keepsTrimmed`, the first batch
 * keeps its trimmed entries, because removing them costs as much as reading the whole batch.
 */
export async function* readBatches(
  sources: JournalSources,
  from: number,
  throughSeq = getJournal(sources.state).lastSeq,
  { keepsTrimmed = false } = {},
): AsyncGenerator<ArchivedBatch> {
  const releaseHold = sources.archive.hold(from);
  const firstVisibleSeq = keepsTrimmed ? 0 : Math.min(from, firstRetainedSeq(sources));
  try {
    let nextSeq = from;
    while (nextSeq <= throughSeq) {
      const previousSeq = nextSeq;
      for await (const batch of readArchiveOrLog(sources, nextSeq)) {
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
): AsyncGenerator<ArchivedBatch> {
  const { archive, state } = sources;
  let cursorSeq = nextSeq;
  const batches =
    nextSeq <= archive.lastSeq
      ? archive.read(nextSeq)
      : readLogBatches(sources, nextSeq, state.appliedIndex);
  try {
    for await (const batch of batches) {
      const endSeq = batch.firstSeq + batch.count;
      if (endSeq > cursorSeq) yield batch;
      cursorSeq = Math.max(cursorSeq, endSeq);
    }
  } catch (error) {
    if (error instanceof UnreadableJournalError) throw error;
    // An archive file disappears when it is replaced by a copy without its dropped entries.
    const wasReplaced = (error as NodeJS.ErrnoException).code === 'ENOENT';
    if (!(error instanceof LogCompactedError) && !wasReplaced)
      throw new UnreadableJournalError(cursorSeq, (error as Error).message);
    yield* readArchiveOrLog(sources, cursorSeq);
  }
}

/** Thrown when the log is compacted during a read. The missing data is then in the archive. */
export class LogCompactedError extends Error {
  override readonly name = 'LogCompactedError';
}

/** Yields the journal batches up to log index `throughIndex` that are not archived yet. */
export function readUnarchivedBatches(
  sources: JournalSources,
  throughIndex: number,
): AsyncGenerator<ArchivedBatch> {
  return readLogBatches(sources, sources.archive.lastSeq + 1, throughIndex);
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

/** Yields batches from the log, starting at the log entry that contains sequence number `seq`. */
async function* readLogBatches(
  sources: JournalSources,
  seq: number,
  throughIndex: number,
): AsyncGenerator<ArchivedBatch> {
  const { state, log } = sources;
  const journal = getJournal(state);
  const [firstLocation] = seq > journal.lastSeq ? [] : journal.places.fromSeq(seq);
  if (firstLocation === undefined || firstLocation.index > throughIndex) return;
  // Start at the first batch of the log entry, because the batches of one transaction can only be
  // identified by counting them.
  const locations = journal.places.fromIndex(firstLocation.index)[Symbol.iterator]();
  let location: JournalPosition | undefined = locations.next().value;
  if (location === undefined) return;
  if (location.index < log.firstIndex) {
    throw new UnreadableJournalError(seq, `it precedes the first log index, ${log.firstIndex}`);
  }
  for await (const entry of readLogEntries(sources, location.index, throughIndex)) {
    if (location?.index !== entry.index) continue;
    const findAppend = createAppendLookup(entry);
    while (location?.index === entry.index) {
      const { index, term, wallMs } = entry;
      const append = findAppend(location);
      if (append === undefined) {
        throw new UnreadableJournalError(location.first, `log entry ${index} does not contain it`);
      }
      yield {
        index,
        term,
        wallMs,
        firstSeq: location.first,
        count: append.count,
        data: append.data,
      };
      location = locations.next().value;
    }
    // Stop early: the rest of the log has no journal entries and may be gigabytes long.
    if (location === undefined) return;
  }
}

type JournalAppend = { readonly count: number; readonly data: Uint8Array };

/**
 * Returns a function that looks up the journal appends in a log entry. It must be called with the
 * positions in log order.
 */
function createAppendLookup({
  payload,
}: Entry): (position: JournalPosition) => JournalAppend | undefined {
  if (isLegacyCommand(payload))
    return ({ isOfFailure }) => decodeLegacyAppend(payload, isOfFailure);
  const command: Command = decodeCommand(payload);
  const items = command.type === 'transact' ? command.items : [];
  /** Number of appends already returned for each transaction, which may contain several. */
  const consumedCounts = new Map<number, number>();
  return ({ item, isOfFailure }) => {
    const { success = [], failure = [] } = items[item]?.transaction ?? {};
    const appends = (isOfFailure ? failure : success).filter(({ op }) => op === 'journal.append');
    const position = consumedCounts.get(item) ?? 0;
    consumedCounts.set(item, position + 1);
    const append = appends[position];
    return append?.op === 'journal.append' ? append : undefined;
  };
}

/** Yields log entries. Throws LogCompactedError if the next one has been compacted. */
export async function* readLogEntries(
  { log, timers }: Pick<JournalSources, 'log' | 'timers'>,
  fromIndex: number,
  throughIndex: number,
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

const isFull = ({ entries, bytes, limit }: Page): boolean =>
  entries.length >= limit || bytes >= pageMaxBytes;

async function fillPageInParts(
  { archive: server, timers }: JournalSources,
  batch: ArchivedBatch,
  page: Page,
): Promise<void> {
  for await (const part of readLargeBatch(
    { server, timers },
    batch,
    page.nextSeq - batch.firstSeq,
  )) {
    fillPage(batch, part, page);
    if (isFull(page)) return;
  }
}

/** Adds the part's entries from `page.nextSeq` on, until the page is full. */
function fillPage(
  { firstSeq, count, term }: ArchivedBatch,
  { offset, payloads, isWhole }: BatchPart,
  page: Page,
): void {
  if (isWhole && payloads.length !== count) {
    const reason = `its batch has ${payloads.length} entries, expected ${count}`;
    throw new UnreadableJournalError(firstSeq, reason);
  }
  for (const data of payloads.slice(page.nextSeq - firstSeq - offset)) {
    if (isFull(page)) return;
    page.entries.push({ seq: page.nextSeq, term, data });
    page.nextSeq += 1;
    page.bytes += data.length;
  }
}
