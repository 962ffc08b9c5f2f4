import { readStoredBatch } from '../../common/codec/stored-json.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry, LogIndex } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { type JournalState, journalSlot } from '../../machines/journal/machine.ts';
import type { JournalPlace } from '../../machines/journal/position-table.ts';
import { type Command, decodeCommand } from '../../machines/runtime/command.ts';
import { oldAppend } from '../../machines/runtime/legacy/old-appends.ts';
import { isOldCommand } from '../../machines/runtime/legacy/old-command.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { Archive, Timers } from './environment.ts';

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
const vainReadsMax = 100;

type Page = { readonly entries: JournalEntry[]; bytes: number; readonly limit: number };

/**
 * Thrown when journal entries cannot be read because a file is missing or corrupt, or sequence
 * numbers do not line up. Continuing would skip or misnumber entries. Another server may have them.
 */
export class UnreadableObjects extends Error {
  override readonly name = 'UnreadableJournalError';
  /** Sequence number of the first unreadable entry. */
  readonly seq: number;

  constructor(seq: number, reason: string) {
    super(`journal entry ${seq} cannot be read on this server: ${reason}`);
    this.seq = seq;
  }
}

export const journalOf = ({
  old,
  states,
}: ReplicatedState): Pick<JournalState, 'lastSeq' | 'places'> =>
  old?.journal ?? (states[journalSlot.name] as JournalState);

/** Returns the sequence number of the oldest retained journal entry. */
export const firstKeptSeq = ({ archive }: Pick<JournalSources, 'archive'>): number =>
  archive.firstSeq ?? 1;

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
  const page: Page = { entries: [], bytes: 0, limit };
  const start = Math.max(from, firstKeptSeq(sources));
  for await (const batch of batchesFrom(sources, start, throughSeq)) {
    takeObjects(batch, from, page);
    if (page.entries.length >= limit || page.bytes >= pageMaxBytes) break;
  }
  return page.entries;
}

/**
 * Yields the consecutive batches that cover sequence numbers `from` to `throughSeq`, from the
 * archive and the log. Throws UnreadableJournalError at a gap.
 */
export async function* batchesFrom(
  sources: JournalSources,
  from: number,
  throughSeq = journalOf(sources.state).lastSeq,
): AsyncGenerator<ArchivedBatch> {
  const release = sources.archive.hold(from);
  try {
    let next = from;
    while (next <= throughSeq) {
      const before = next;
      for await (const batch of batchesAt(sources, next)) {
        demandNext(batch, next, { from, throughSeq });
        yield batch;
        next = batch.firstSeq + batch.count;
        if (next > throughSeq) return;
      }
      // Reaching the end of the archive is normal. Only a pass without progress means a gap.
      if (next === before)
        throw new UnreadableObjects(next, 'it is in neither the log nor the archive');
    }
  } finally {
    release();
  }
}

function demandNext(
  { firstSeq, count }: ArchivedBatch,
  next: number,
  { from, throughSeq }: { readonly from: number; readonly throughSeq: number },
): void {
  const end = firstSeq + count;
  // The first batch may start before the requested entry.
  const follows = next === from ? firstSeq <= next && end > next : firstSeq === next;
  if (follows && end <= throughSeq + 1) return;
  const found = `found entries ${firstSeq} to ${end - 1} instead`;
  throw new UnreadableObjects(next, found);
}

async function* batchesAt(sources: JournalSources, next: number): AsyncGenerator<ArchivedBatch> {
  const { archive, state } = sources;
  let place = next;
  const batches =
    next <= archive.lastSeq ? archive.read(next) : batchesOfLog(sources, next, state.appliedIndex);
  try {
    for await (const batch of batches) {
      const end = batch.firstSeq + batch.count;
      if (end > place) yield batch;
      place = Math.max(place, end);
    }
  } catch (error) {
    if (error instanceof UnreadableObjects) throw error;
    if (!(error instanceof LogCut)) throw new UnreadableObjects(place, (error as Error).message);
    yield* batchesAt(sources, place);
  }
}

/** Thrown when the log is compacted during a read. The missing data is then in the archive. */
export class LogCut extends Error {
  override readonly name = 'LogCompactedError';
}

/** Yields the journal batches up to log index `throughIndex` that are not archived yet. */
export function archivable(
  sources: JournalSources,
  throughIndex: number,
): AsyncGenerator<ArchivedBatch> {
  return batchesOfLog(sources, sources.archive.lastSeq + 1, throughIndex);
}

/**
 * Returns the range of journal entries that are in neither the archive nor the log, if any. This
 * happens when part of the log is lost before it is archived. Peers may still have them.
 */
export function gapBeforeLog(
  sources: Pick<JournalSources, 'state' | 'log' | 'archive'>,
): { firstSeq: number; lastSeq: number; throughIndex: number } | undefined {
  const { state, log, archive } = sources;
  const firstSeq = archive.lastSeq + 1;
  const { places, lastSeq } = journalOf(state);
  const [known] = places.fromSeq(firstSeq);
  if (
    firstSeq > lastSeq ||
    (known !== undefined && known.index >= log.firstIndex && known.first <= firstSeq)
  ) {
    return undefined;
  }
  const [next] = places.fromIndex(log.firstIndex);
  if (next === undefined) return { firstSeq, lastSeq, throughIndex: log.firstIndex - 1 };
  if (next.first <= firstSeq) return undefined;
  return { firstSeq, lastSeq: next.first - 1, throughIndex: next.index - 1 };
}

/** Yields batches from the log, starting at the log entry that contains sequence number `seq`. */
async function* batchesOfLog(
  sources: JournalSources,
  seq: number,
  throughIndex: number,
): AsyncGenerator<ArchivedBatch> {
  const { state, log } = sources;
  const journal = journalOf(state);
  const [first] = seq > journal.lastSeq ? [] : journal.places.fromSeq(seq);
  if (first === undefined || first.index > throughIndex) return;
  // Start at the first batch of the log entry, because the batches of one transaction can only be
  // identified by counting them.
  const places = journal.places.fromIndex(first.index)[Symbol.iterator]();
  let place: JournalPlace | undefined = places.next().value;
  if (place === undefined) return;
  if (place.index < log.firstIndex) {
    throw new UnreadableObjects(seq, `it precedes the first log index, ${log.firstIndex}`);
  }
  for await (const entry of entriesOf(sources, place.index, throughIndex)) {
    if (place?.index !== entry.index) continue;
    const appends = appendsIn(entry);
    while (place?.index === entry.index) {
      const { index, term, wallMs } = entry;
      const append = appends(place);
      if (append === undefined) {
        throw new UnreadableObjects(place.first, `log entry ${index} does not contain it`);
      }
      yield { index, term, wallMs, firstSeq: place.first, count: append.count, data: append.data };
      place = places.next().value;
    }
    // Stop early: the rest of the log has no journal entries and may be gigabytes long.
    if (place === undefined) return;
  }
}

type Append = { readonly count: number; readonly data: Uint8Array };

/** Returns a function that looks up the journal appends of a log entry. Call it in order. */
function appendsIn({ payload }: Entry): (place: JournalPlace) => Append | undefined {
  if (isOldCommand(payload)) return ({ isOfFailure }) => oldAppend(payload, isOfFailure);
  const command: Command = decodeCommand(payload);
  const items = command.type === 'transact' ? command.items : [];
  /** Number of appends already returned for each transaction, which may contain several. */
  const taken = new Map<number, number>();
  return ({ item, isOfFailure }) => {
    const { success = [], failure = [] } = items[item]?.transaction ?? {};
    const appends = (isOfFailure ? failure : success).filter(({ op }) => op === 'journal.append');
    const place = taken.get(item) ?? 0;
    taken.set(item, place + 1);
    const append = appends[place];
    return append?.op === 'journal.append' ? append : undefined;
  };
}

/** Yields log entries. Throws LogCompactedError if the next one has been compacted. */
export async function* entriesOf(
  { log, timers }: Pick<JournalSources, 'log' | 'timers'>,
  fromIndex: number,
  throughIndex: number,
): AsyncGenerator<Entry> {
  let index = fromIndex;
  let vainCount = 0;
  while (index <= throughIndex) {
    if (index < log.firstIndex)
      throw new LogCut(`the log was compacted and now starts at index ${log.firstIndex}`);
    const entries = await log.read({
      fromIndex: index as LogIndex,
      throughIndex: throughIndex as LogIndex,
      maxBytes: chunkMaxBytes,
    });
    yield* entries;
    index += entries.length;
    // A concurrent truncation of later entries can make a read return nothing, but only briefly.
    vainCount = entries.length === 0 ? vainCount + 1 : 0;
    if (vainCount > vainReadsMax) throw new Error(`entry ${index} of the log cannot be read`);
    // Reads from the in-memory tail resolve immediately, so yield to avoid starving peer messages.
    await timers.turnOfTheOthers();
  }
}

/** Adds the entries of a batch to the page, starting at `from`, until the page is full. */
function takeObjects(
  { firstSeq, count, term, data }: ArchivedBatch,
  from: number,
  page: Page,
): void {
  const objects = readStoredBatch(data);
  if (objects.length !== count) {
    const found = `its batch has ${objects.length} entries, expected ${count}`;
    throw new UnreadableObjects(firstSeq, found);
  }
  for (const [place, object] of objects.entries()) {
    const isFull = page.entries.length >= page.limit || page.bytes >= pageMaxBytes;
    if (firstSeq + place < from || isFull) continue;
    page.entries.push({ seq: firstSeq + place, term, data: object });
    page.bytes += object.length;
  }
}
