import type { RemovalReport } from '../../common/journal-position.ts';
import { mebibyte } from '../../common/types.ts';
import { type QueryContext, QueryRefused } from '../../machines/contract/machine.ts';
import { ChangePage } from '../../machines/runtime/change-page.ts';
import { changesInParts, getWatchCursor } from '../../machines/runtime/query.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../machines/runtime/registry.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { fromQueryError, type ReadRejection } from './rejection.ts';

/** The client end of a watch stream. */
export type Watcher<Change> = {
  readonly isClosed: boolean;
  /** Bytes that were sent but that the client has not read yet. */
  readonly waitingBytes: number;
  /** Sends changes. Afterwards the client has all changes up to `through`. */
  send(changes: readonly Change[], through: number, report?: RemovalReport): void;
  /** Ends the stream with an error. */
  end(refusal: ReadRejection): void;
};

/** Lets a watch spread a very large revision over several turns of the event loop. */
type Pacing<Change, Encoded> = {
  encode(change: Change): Encoded;
  /** Must call `advance` in a later turn. */
  continueLater(): void;
};

export type WatchLimits = {
  /** Size limit of one message. The changes of a single revision are never split. */
  readonly messageMaxBytes: number;
  /** Backpressure limit: above this many unread bytes, sending pauses until the client reads. */
  readonly backlogMaxBytes: number;
};

export const defaultWatchLimits: WatchLimits = {
  // A message is read, encoded and decoded without a pause, which takes about 100 ms per mebibyte.
  messageMaxBytes: mebibyte / 4,
  backlogMaxBytes: 4 * mebibyte,
};

/**
 * Streams the changes of a state machine to one watcher. It stores only a cursor and reads changes
 * from the machine's history, so a slow client uses no extra memory. The stream ends with an error
 * if the cursor falls behind the retained history.
 */
export class MachineWatch<Name extends WatchName, Encoded> {
  readonly #watcher: Watcher<Encoded>;
  readonly #pacing: Pacing<WatchChange<Name>, Encoded>;
  readonly #state: ReplicatedState;
  readonly #getQueryContext: () => QueryContext;
  readonly #watchName: Name;
  readonly #filter: WatchFilter<Name>;
  readonly #limits: WatchLimits;
  /** All changes up to this cursor have been sent. */
  #cursor: number;
  /** The changes after the cursor, while reading them takes several turns. */
  #page: ChangePage<WatchChange<Name>, Encoded> | undefined;

  /** If `after` is undefined, the watch starts at the current state. */
  constructor(
    watcher: Watcher<Encoded>,
    {
      state,
      view,
      ...pacing
    }: Pacing<WatchChange<Name>, Encoded> & {
      readonly state: ReplicatedState;
      readonly view: () => QueryContext;
    },
    watch: {
      readonly name: Name;
      readonly filter: WatchFilter<Name>;
      readonly after: number | undefined;
    },
    limits = defaultWatchLimits,
  ) {
    this.#watcher = watcher;
    this.#pacing = pacing;
    this.#state = state;
    this.#getQueryContext = view;
    this.#limits = limits;
    this.#watchName = watch.name;
    this.#filter = watch.filter;
    this.#cursor = watch.after ?? getWatchCursor(state.states, watch.name);
  }

  /** Sends the cursor without changes, as the first message of the stream or as a keep-alive. */
  ping(): void {
    if (!this.#watcher.isClosed) this.#watcher.send([], this.#cursor);
  }

  /** Sends pending changes. Call it when the state advances or the stream drains. */
  advance(): void {
    // Some feeds read the job table. The end of the entry calls this again.
    if (this.#state.isMidEntry) return;
    const { messageMaxBytes, backlogMaxBytes } = this.#limits;
    while (this.#cursor < getWatchCursor(this.#state.states, this.#watchName)) {
      if (this.#watcher.isClosed || this.#watcher.waitingBytes > backlogMaxBytes) return;
      const batch = this.#readChanges(messageMaxBytes);
      if (batch === undefined) return;
      this.#cursor = batch.through;
      if (batch.changes.length > 0) this.#watcher.send(batch.changes, this.#cursor);
    }
  }

  /** Returns undefined if the watch has ended, or continues later. */
  #readChanges(maxBytes: number) {
    try {
      this.#page ??= this.#openPage(maxBytes);
      const { changes } = this.#page;
      const through = this.#page.readPart();
      if (through === undefined) {
        this.#pacing.continueLater();
        return undefined;
      }
      this.#page = undefined;
      return { changes, through };
    } catch (error) {
      if (!(error instanceof QueryRefused)) throw error;
      this.#page = undefined;
      this.#watcher.end(fromQueryError(error));
      return undefined;
    }
  }

  #openPage(maxBytes: number): ChangePage<WatchChange<Name>, Encoded> {
    const from = { cursor: this.#cursor, maxBytes };
    const view = this.#getQueryContext();
    const parts = changesInParts(this.#state.states, this.#watchName, from, this.#filter, view);
    return new ChangePage(parts, this.#pacing.encode);
  }
}
