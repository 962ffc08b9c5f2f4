import { mebibyte } from '../../common/types.ts';
import { QueryRefused, type QueryView } from '../../machines/contract/machine.ts';
import { changesAfter, placeOf } from '../../machines/runtime/query.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../machines/runtime/registry.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { type HostRefusal, ofMachine } from './rejection.ts';

/** The client end of a watch stream. */
export type Watcher<Change> = {
  readonly isGone: boolean;
  /** Bytes that were sent but that the client has not read yet. */
  readonly waitingBytes: number;
  /** Sends changes. Afterwards the client has all changes up to `through`. */
  tell(changes: readonly Change[], through: number): void;
  /** Ends the stream with an error. */
  end(refusal: HostRefusal): void;
};

export type WatchLimits = {
  /** Size limit of one message. The changes of a single revision are never split. */
  readonly messageMaxBytes: number;
  /** Backpressure limit: above this many unread bytes, sending pauses until the client reads. */
  readonly backlogMaxBytes: number;
};

const usualLimits: WatchLimits = {
  messageMaxBytes: mebibyte,
  backlogMaxBytes: 4 * mebibyte,
};

/**
 * Streams the changes of a state machine to one watcher. It stores only a cursor and reads changes
 * from the machine's history, so a slow client uses no extra memory. The stream ends with an error
 * if the cursor falls behind the retained history.
 */
export class MachineWatch<Name extends WatchName> {
  readonly #watcher: Watcher<WatchChange<Name>>;
  readonly #state: ReplicatedState;
  readonly #view: () => QueryView;
  readonly #name: Name;
  readonly #filter: WatchFilter<Name>;
  readonly #limits: WatchLimits;
  /** All changes up to this cursor have been sent. */
  #through: number;

  /** If `after` is undefined, the watch starts at the current state. */
  constructor(
    watcher: Watcher<WatchChange<Name>>,
    { state, view }: { readonly state: ReplicatedState; readonly view: () => QueryView },
    watch: {
      readonly name: Name;
      readonly filter: WatchFilter<Name>;
      readonly after: number | undefined;
    },
    limits = usualLimits,
  ) {
    this.#watcher = watcher;
    this.#state = state;
    this.#view = view;
    this.#limits = limits;
    this.#name = watch.name;
    this.#filter = watch.filter;
    this.#through = watch.after ?? placeOf(state.states, watch.name);
  }

  /** Sends the cursor without changes, as the first message of the stream or as a keep-alive. */
  ping(): void {
    if (!this.#watcher.isGone) this.#watcher.tell([], this.#through);
  }

  /** Sends pending changes. Call it when the state advances or the stream drains. */
  advance(): void {
    const { messageMaxBytes, backlogMaxBytes } = this.#limits;
    while (this.#through < placeOf(this.#state.states, this.#name)) {
      if (this.#watcher.isGone || this.#watcher.waitingBytes > backlogMaxBytes) return;
      const found = this.#changes(messageMaxBytes);
      if (found === undefined) return;
      this.#through = found.through;
      if (found.changes.length > 0) this.#watcher.tell(found.changes, this.#through);
    }
  }

  #changes(maxBytes: number) {
    try {
      const { states } = this.#state;
      const from = { place: this.#through, maxBytes };
      return changesAfter(states, this.#name, from, this.#filter, this.#view());
    } catch (error) {
      if (!(error instanceof QueryRefused)) throw error;
      this.#watcher.end(ofMachine(error));
      return undefined;
    }
  }
}
