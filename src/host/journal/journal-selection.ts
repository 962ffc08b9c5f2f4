import { type BatchSelection, continueAfter, isFiltered } from '../../common/journal-filter.ts';
import type { Entry, LogIndex } from '../../consensus/state/types.ts';
import { type ArchivedBatch, continueAfterBatch, isSelected } from '../../formats/journal-batch.ts';
import type { AppendPosition } from '../../machines/journal/position-table.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import {
  createBatchLookup,
  firstRetainedSeq,
  getJournal,
  getJournalState,
  type JournalSources,
  LogCompactedError,
  readLogEntries,
  requireMoved,
  UnreadableJournalError,
} from './journal-reader.ts';
import { firstVisibleSeq, withoutTrimmed } from './trimmed-entries.ts';

/** One read of the log covers the neighbours of an entry, which often hold the next batches. */
const windowEntries = 32;
const windowMaxBytes = 128 * 1024;

/** Returns the oldest sequence number from which this server can serve a filter completely. */
export const firstSelectableSeq = (
  sources: Pick<JournalSources, 'state' | 'archive'>,
  { stream }: Pick<BatchSelection, 'stream'>,
): number =>
  // A leader that retains less than this server may have removed the stream from the table.
  Math.max(
    firstRetainedSeq(sources),
    stream === undefined ? 1 : getJournalState(sources.state).forgottenBefore,
  );

/** Limits the selection of streams to the range of their visible entries. */
export function narrowToStream(
  { state }: JournalSources,
  selection: BatchSelection,
): BatchSelection {
  const { stream, lastSeq } = selection;
  const firstSeq = Math.max(selection.firstSeq, firstVisibleSeq(getJournalState(state), selection));
  if (stream === undefined) return { ...selection, firstSeq };
  const { first = 1, last = 0 } = getJournalState(state).streams.get(stream) ?? {};
  return { ...selection, firstSeq: Math.max(firstSeq, first), lastSeq: Math.min(lastSeq, last) };
}

/** Returns false if the tables in memory prove that the selection is empty. */
export function maySelectAny(sources: JournalSources, selection: BatchSelection): boolean {
  if (!isFiltered(selection) || selection.firstSeq < firstSelectableSeq(sources, selection))
    return true;
  const range = narrowToStream(sources, selection);
  if (range.firstSeq > range.lastSeq) return false;
  const { places } = getJournal(sources.state);
  return !places.covers(range.firstSeq) || places.find(range) !== undefined;
}

/**
 * Yields the selected batches from the archive and the log, without trimmed entries. Throws
 * UnreadableJournalError rather than skipping a range that it cannot read.
 */
export async function* selectBatches(
  sources: JournalSources,
  selection: BatchSelection,
): AsyncGenerator<ArchivedBatch> {
  const { archive } = sources;
  const journal = getJournalState(sources.state);
  const releaseHold = archive.hold(selection.firstSeq);
  try {
    for (let rest = selection; rest.firstSeq <= rest.lastSeq; ) {
      const archivedSeq = archive.lastSeq;
      const isArchived = getStartSeq(rest) <= archivedSeq;
      const part = isArchived
        ? { ...rest, lastSeq: Math.min(rest.lastSeq, archivedSeq) }
        : { ...rest, firstSeq: Math.max(rest.firstSeq, archivedSeq + 1) };
      rest = yield* readPart(
        journal,
        rest,
        part,
        isArchived ? archive.select(part) : selectFromLog(sources, part),
      );
    }
  } finally {
    releaseHold();
  }
}

/** Returns the number of the first retained entry of a selection, in the selection's order. */
export async function findEntry(
  sources: JournalSources,
  selection: BatchSelection,
): Promise<number | undefined> {
  const firstSeq = Math.max(selection.firstSeq, firstRetainedSeq(sources));
  const range = narrowToStream(sources, { ...selection, firstSeq });
  for await (const batch of selectBatches(sources, range)) {
    return range.isDescending
      ? Math.min(range.lastSeq, batch.firstSeq + batch.count - 1)
      : Math.max(range.firstSeq, batch.firstSeq);
  }
  return undefined;
}

const getStartSeq = ({ isDescending, firstSeq, lastSeq }: BatchSelection): number =>
  isDescending ? lastSeq : firstSeq;

/** Yields the batches of a part until they end or move to another file. Returns what remains. */
async function* readPart(
  journal: JournalState,
  selection: BatchSelection,
  part: BatchSelection,
  batches: AsyncIterable<ArchivedBatch>,
): AsyncGenerator<ArchivedBatch, BatchSelection> {
  let lastBatch: ArchivedBatch | undefined;
  try {
    for await (lastBatch of batches) {
      const visible = withoutTrimmed(journal, lastBatch);
      if (visible !== undefined && visible.firstSeq <= part.lastSeq) yield visible;
    }
    return continueAfter(selection, part);
  } catch (error) {
    const rest = lastBatch === undefined ? selection : continueAfterBatch(selection, lastBatch);
    requireMoved(error, getStartSeq(rest));
    return rest;
  }
}

async function* selectFromLog(
  sources: JournalSources,
  selection: BatchSelection,
): AsyncGenerator<ArchivedBatch> {
  const window = new LogWindow(sources, selection.isDescending === true);
  for (let rest = selection; rest.firstSeq <= rest.lastSeq; ) {
    if (rest.firstSeq <= sources.archive.lastSeq) throw new LogCompactedError();
    const { places } = getJournal(sources.state);
    const position = places.find(rest);
    if (!places.covers(rest.firstSeq) || (position && position.index < sources.log.firstIndex))
      throw new UnreadableJournalError(rest.firstSeq, 'it is in neither the log nor the archive');
    if (position === undefined) return;
    const batch = await window.read(position);
    if (isSelected(rest, batch)) yield batch;
    rest = continueAfterBatch(rest, batch);
  }
}

/** Reads batches at scattered log positions, in one direction. */
class LogWindow {
  readonly #sources: JournalSources;
  readonly #isDescending: boolean;
  #entries: readonly Entry[] = [];
  #decoded: { index: number; getBatch: ReturnType<typeof createBatchLookup> } | undefined;

  constructor(sources: JournalSources, isDescending: boolean) {
    this.#sources = sources;
    this.#isDescending = isDescending;
  }

  async read(position: AppendPosition): Promise<ArchivedBatch> {
    const { index } = position;
    if (this.#decoded?.index !== index) {
      const entry = this.#find(index) ?? (await this.#moveTo(index));
      this.#decoded = { index, getBatch: createBatchLookup(entry) };
    }
    return this.#decoded.getBatch(position);
  }

  #find(index: number): Entry | undefined {
    return this.#entries.find(entry => entry.index === index);
  }

  async #moveTo(index: number): Promise<Entry> {
    const { log, state, timers } = this.#sources;
    const from = this.#isDescending ? Math.max(log.firstIndex, index - windowEntries) : index;
    this.#entries = await log.read({
      fromIndex: from as LogIndex,
      throughIndex: Math.min(from + windowEntries, state.appliedIndex) as LogIndex,
      maxBytes: windowMaxBytes,
    });
    // Reads from the in-memory tail resolve immediately, and would starve peer messages.
    await timers.yieldToEventLoop();
    return this.#find(index) ?? (await readLogEntries(this.#sources, index, index).next()).value;
  }
}
