import type { JournalFilter } from '../../common/journal-filter.ts';
import { isHole } from '../../formats/journal-batch.ts';
import { defaultWatchLimits, type Watcher } from '../core/machine-watch.ts';
import { readPage } from './journal-page.ts';
import {
  getJournal,
  type JournalEntry,
  type JournalSources,
  UnreadableJournalError,
} from './journal-reader.ts';
import { maySelectAny } from './journal-selection.ts';

const messageMaxEntries = 10_000;

/**
 * Streams journal entries to one watcher, like a MachineWatch. Entries are not part of the state,
 * so it reads them from the log and the archive. It stores only a cursor.
 */
export class JournalWatch {
  readonly #watcher: Watcher<JournalEntry>;
  readonly #sources: JournalSources;
  readonly #filter: JournalFilter;
  readonly #onFailure: (error: unknown) => void;
  /** All entries up to this sequence number have been sent. */
  #cursor: number;
  #isReading = false;

  /** If `after` is undefined, the watch starts at the end of the journal. */
  constructor(
    watcher: Watcher<JournalEntry>,
    sources: JournalSources,
    watch: {
      readonly filter?: JournalFilter;
      readonly after: number | undefined;
      readonly onFailure: (error: unknown) => void;
    },
  ) {
    this.#watcher = watcher;
    this.#sources = sources;
    this.#filter = watch.filter ?? {};
    this.#onFailure = watch.onFailure;
    this.#cursor = watch.after ?? getJournal(sources.state).lastSeq;
  }

  /** Sends the cursor without entries, as the first message of the stream or as a keep-alive. */
  ping(): void {
    if (!this.#watcher.isClosed) this.#watcher.send([], this.#cursor);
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
    if (this.#watcher.isClosed || this.#cursor >= lastSeq) return false;
    if (maySelectAny(this.#sources, { ...this.#filter, firstSeq: this.#cursor + 1, lastSeq }))
      return this.#watcher.waitingBytes <= defaultWatchLimits.backlogMaxBytes;
    this.#cursor = lastSeq;
    return false;
  }

  async #sendEntries(): Promise<void> {
    do {
      const from = this.#cursor + 1;
      const throughSeq = getJournal(this.#sources.state).lastSeq;
      const request = { ...this.#filter, from, throughSeq, limit: messageMaxEntries };
      const { entries, next = throughSeq + 1, firstKept } = await readPage(this.#sources, request);
      // A read skips the entries that retention has dropped. The watcher must not miss them.
      if (firstKept > from) return this.#endAsDropped(from, firstKept);
      this.#cursor = next - 1;
      if (!this.#watcher.isClosed)
        this.#watcher.send(
          entries.filter(entry => !isHole(entry)),
          this.#cursor,
        );
    } while (this.#prepareRead());
    this.#isReading = false;
  }

  #endAsDropped(seq: number, oldest: number): void {
    const detail = `retention has dropped journal entry ${seq}; the oldest entry is ${oldest}`;
    this.#watcher.end({ reason: 'forgotten', detail, oldest });
  }
}
