import type { JournalFilter } from '../../common/journal-filter.ts';
import type { RemovedScope, TailReader } from '../../common/journal-position.ts';
import { admitsStream } from '../../common/stream-bitmap.ts';
import { isHole } from '../../formats/journal-batch.ts';
import { findLoss, listNewRemovals } from '../../machines/journal/losses.ts';
import { countRemovals } from '../../machines/journal/removals.ts';
import { defaultWatchLimits, type Watcher } from '../core/machine-watch.ts';
import { readPage } from './journal-page.ts';
import {
  getJournal,
  getJournalState,
  type JournalEntry,
  type JournalSources,
  UnreadableJournalError,
} from './journal-reader.ts';
import { firstSelectableSeq, maySelectAny } from './journal-selection.ts';

const messageMaxEntries = 10_000;
/** A longer report names the whole journal instead, so that each tail is checked by itself. */
const reportMaxScopes = 4000;

/**
 * Streams journal entries to one watcher, like a MachineWatch. Entries are not part of the state,
 * so it reads them from the log and the archive. It stores only a cursor.
 */
export class JournalWatch {
  readonly #watcher: Watcher<JournalEntry>;
  readonly #sources: JournalSources;
  readonly #filter: JournalFilter;
  readonly #reader: TailReader;
  readonly #isWanted: ((stream: string | undefined) => boolean) | undefined;
  readonly #onFailure: (error: unknown) => void;
  /** All entries up to this sequence number have been sent. */
  #cursor: number;
  /** No removal up to this one concerns the watcher, or it has been told. */
  #asOf: number | undefined;
  #isReading = false;

  /** If `after` is undefined, the watch starts at the end of the journal. */
  constructor(
    watcher: Watcher<JournalEntry>,
    sources: JournalSources,
    watch: {
      readonly filter?: JournalFilter;
      readonly reader?: TailReader | undefined;
      readonly after: number | undefined;
      readonly onFailure: (error: unknown) => void;
    },
  ) {
    this.#watcher = watcher;
    this.#sources = sources;
    this.#filter = watch.filter ?? {};
    this.#reader = watch.reader ?? {};
    const bitmap = this.#reader.streamBitmap;
    this.#isWanted = bitmap?.length
      ? stream => stream !== undefined && admitsStream(bitmap, stream)
      : undefined;
    this.#onFailure = watch.onFailure;
    this.#asOf =
      watch.after === undefined ? countRemovals(getJournalState(sources.state)) : this.#reader.asOf;
    // A server that lags may still have an earlier stream of the same name.
    const { after = getJournal(sources.state).lastSeq } = watch;
    this.#cursor = Math.max(after, this.#reader.beganAfter ?? 0);
  }

  /** Sends the cursor without entries, as the first message of the stream or as a keep-alive. */
  ping(): void {
    this.#send([]);
  }

  /** Starts to send pending entries. Call it when the state advances or the stream drains. */
  advance(): void {
    if (this.#isReading || !this.#prepareRead()) return;
    this.#isReading = true;
    this.#sendEntries().catch((error: unknown) => {
      if (!(error instanceof UnreadableJournalError)) return this.#onFailure(error);
      this.#watcher.end({ reason: 'unreadable', detail: error.message });
    });
  }

  /** Moves past entries that cannot match, without I/O. Returns whether to read a page now. */
  #prepareRead(): boolean {
    const { lastSeq } = getJournal(this.#sources.state);
    const asOf = this.#asOf;
    const removed = this.#watcher.isClosed ? undefined : this.#check();
    if (removed === undefined) return false;
    if (this.#reader.isShared && this.#asOf !== asOf) this.#send([], removed);
    if (this.#cursor >= lastSeq) return false;
    const selection = { ...this.#filter, firstSeq: this.#cursor + 1, lastSeq };
    if (maySelectAny(this.#sources, selection, this.#isWanted))
      return this.#watcher.waitingBytes <= defaultWatchLimits.backlogMaxBytes;
    this.#cursor = lastSeq;
    return false;
  }

  async #sendEntries(): Promise<void> {
    do {
      const from = this.#cursor + 1;
      const throughSeq = getJournal(this.#sources.state).lastSeq;
      const request = { ...this.#filter, from, throughSeq, limit: messageMaxEntries };
      const { entries, next = throughSeq + 1 } = await readPage(this.#sources, request);
      // The page leaves out what was removed while it was read.
      const removed = this.#check();
      if (removed === undefined) return;
      this.#cursor = next - 1;
      this.#send(
        entries.filter(entry => !isHole(entry) && (this.#isWanted?.(entry.stream) ?? true)),
        removed,
      );
    } while (this.#prepareRead());
    this.#isReading = false;
  }

  /**
   * Ends the watch and returns undefined if it may lack an entry after the cursor. A shared watch
   * continues, and must send the returned scopes no later than the entries that follow.
   */
  #check(): readonly RemovedScope[] | undefined {
    const { allowTruncated, beganAfter, isShared } = this.#reader;
    if (allowTruncated) return [];
    const journal = getJournalState(this.#sources.state);
    const { stream, prefix } = this.#filter;
    const reader = { stream, prefix, from: this.#cursor + 1, asOf: this.#asOf, beganAfter };
    const firstKept = firstSelectableSeq(this.#sources, reader);
    // A report names only new removals, and a tail that joins later may not know of a lost range.
    const keptFrom = Math.max(firstKept, (journal.lostRanges.at(-1)?.lastSeq ?? 0) + 1);
    const isReported = isShared && journal.removalCount > 0 && reader.from >= keptFrom;
    const loss = isReported ? undefined : findLoss(journal, reader, firstKept);
    if (loss !== undefined) {
      const { detail, oldest, options } = loss;
      this.#watcher.end({ reason: 'forgotten', detail, options, ...(oldest && { oldest }) });
      return undefined;
    }
    const removalCount = countRemovals(journal);
    if (removalCount <= (this.#asOf ?? 0)) return [];
    this.#asOf = removalCount;
    const removed = isReported ? listNewRemovals(journal, reader) : [];
    return removed.length > reportMaxScopes ? [{ key: '', last: journal.lastSeq }] : removed;
  }

  #send(entries: readonly JournalEntry[], removed: readonly RemovedScope[] = []): void {
    if (!this.#watcher.isClosed)
      this.#watcher.send(entries, this.#cursor, { asOf: this.#asOf ?? 0, removed });
  }
}
