import {
  firstRetainedSeq,
  getJournal,
  type JournalEntry,
  type JournalSources,
  readJournal,
  UnreadableJournalError,
} from './journal-reader.ts';
import { defaultWatchLimits, type Watcher } from './machine-watch.ts';

const messageMaxEntries = 10_000;

type WatchSources = JournalSources & { readonly retention: { expire(): Promise<void> } };

/**
 * Streams journal entries to one watcher, like a MachineWatch. Entries are not part of the state,
 * so it reads them from the log and the archive. It stores only a cursor.
 */
export class JournalWatch {
  readonly #watcher: Watcher<JournalEntry>;
  readonly #sources: WatchSources;
  readonly #onFailure: (error: unknown) => void;
  /** All entries up to this sequence number have been sent. */
  #cursor: number;
  #isReading = false;

  /** If `after` is undefined, the watch starts at the end of the journal. */
  constructor(
    watcher: Watcher<JournalEntry>,
    sources: WatchSources,
    watch: { readonly after: number | undefined; readonly onFailure: (error: unknown) => void },
  ) {
    this.#watcher = watcher;
    this.#sources = sources;
    this.#onFailure = watch.onFailure;
    this.#cursor = watch.after ?? getJournal(sources.state).lastSeq;
  }

  /** Sends the cursor without entries, as the first message of the stream or as a keep-alive. */
  ping(): void {
    if (!this.#watcher.isClosed) this.#watcher.send([], this.#cursor);
  }

  /** Starts to send pending entries. Call it when the state advances or the stream drains. */
  advance(): void {
    if (this.#isReading || !this.#canSend()) return;
    this.#isReading = true;
    this.#sendEntries().catch((error: unknown) => {
      if (!(error instanceof UnreadableJournalError)) return this.#onFailure(error);
      this.#watcher.end({ reason: 'unreadable', detail: error.message });
    });
  }

  #canSend(): boolean {
    const { isClosed, waitingBytes } = this.#watcher;
    if (isClosed || waitingBytes > defaultWatchLimits.backlogMaxBytes) return false;
    return this.#cursor < getJournal(this.#sources.state).lastSeq;
  }

  async #sendEntries(): Promise<void> {
    while (this.#canSend()) {
      await this.#sources.retention.expire();
      const from = this.#cursor + 1;
      const throughSeq = getJournal(this.#sources.state).lastSeq;
      const range = { from, throughSeq, limit: messageMaxEntries };
      const entries = await readJournal(this.#sources, range);
      // A read skips the entries that retention has dropped. The watcher must not miss them.
      if (entries[0]?.seq !== from) return this.#endAsDropped(from);
      this.#cursor += entries.length;
      if (!this.#watcher.isClosed) this.#watcher.send(entries, this.#cursor);
    }
    this.#isReading = false;
  }

  #endAsDropped(seq: number): void {
    const oldest = firstRetainedSeq(this.#sources);
    const detail = `retention has dropped journal entry ${seq}; the oldest entry is ${oldest}`;
    this.#watcher.end({ reason: 'forgotten', detail, oldest });
  }
}
