import { assert } from '../../common/assert.ts';
import { budgetsMs } from '../../common/scheduling/budgets.ts';
import type { Entry, LogIndex } from '../../consensus/state/types.ts';
import { PendingEntry } from '../../machines/runtime/apply/pending-entry.ts';
import {
  type AppliedItem,
  type ReplicatedState,
  replaceState,
} from '../../machines/runtime/replicated-state.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { Timers } from './environment.ts';

/** Maximum size of one log read. */
const readMaxBytes = 256 * 1024;
/** A server that is this many entries behind, as after a restart, uses longer slices. */
const catchUpMinEntries = 500;
const emptyReadsMax = 100;

export type ApplyListener = {
  /** Called before an entry is applied. */
  applying?(): void;
  /** Called after an entry is applied, with the result of each request batched in it. */
  applied(entry: Entry, items: readonly AppliedItem[]): void;
  /** Called after a snapshot has replaced the state. */
  replaced?(): void;
  /** Called after each time slice that ends between two entries. All entries up to `index` are applied. */
  advanced(index: LogIndex): void;
  /** Called when a committed entry cannot be applied. The server must halt. */
  failed(error: Error): void;
};

/** Applies committed log entries to the state machines, in order and exactly once. */
export class ApplyLoop {
  readonly state: ReplicatedState;
  readonly #log: LogStore;
  readonly #timers: Timers;
  readonly #listener: ApplyListener;
  #targetIndex = 0;
  /**
   * Whether the apply loop is running. It is cleared as soon as the loop exits, not when its
   * promise resolves, so that an `applyUpTo` call in between starts a new loop.
   */
  #isRunning = false;
  #runPromise: Promise<void> = Promise.resolve();
  #isStopped = false;
  #isSliceOver = (): boolean => false;
  /** The next entry, if it continues in the next time slice. */
  #pendingEntry: PendingEntry | undefined;
  readonly #entryWaiters: (() => void)[] = [];

  constructor(state: ReplicatedState, log: LogStore, timers: Timers, listener: ApplyListener) {
    this.state = state;
    this.#log = log;
    this.#timers = timers;
    this.#listener = listener;
  }

  /** Applies all entries up to `index`, which must be committed and durable. */
  applyUpTo(index: LogIndex): void {
    this.#targetIndex = Math.max(this.#targetIndex, index);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#runPromise = this.#run().catch((error: Error) => this.#listener.failed(error));
  }

  /** Replaces the current state with the state of an installed snapshot. */
  replace(state: ReplicatedState): void {
    assert(state.appliedIndex >= this.state.appliedIndex, 'the applied index must never go back');
    replaceState(this.state, state);
    this.#pendingEntry = undefined;
    this.#listener.replaced?.();
    this.#announce();
  }

  /** Calls `run` when the half-applied entry has ended. See `whenWhole`. */
  afterEntry(run: () => void): void {
    this.#entryWaiters.push(run);
  }

  /** Whether the current time slice is used up. Meaningful only while an entry is being applied. */
  isSliceOver(): boolean {
    return this.#isSliceOver();
  }

  /** Whether one entry is taking several time slices, for which reads wait. */
  get isPaused(): boolean {
    return this.#pendingEntry !== undefined;
  }

  /** Finishes a half-applied entry first, so that nothing waits for it forever. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#runPromise;
  }

  async #run(): Promise<void> {
    try {
      let emptyReadCount = 0;
      while (this.state.appliedIndex < this.#targetIndex && !this.#isStopped) {
        const entries = await this.#log.read({
          fromIndex: (this.state.appliedIndex + 1) as LogIndex,
          throughIndex: this.#targetIndex as LogIndex,
          maxBytes: readMaxBytes,
        });
        // A concurrent truncation of later entries can make a read return nothing, but only
        // briefly. If reads stay empty, the log has failed and the server is about to stop.
        emptyReadCount = entries.length === 0 ? emptyReadCount + 1 : 0;
        if (emptyReadCount > emptyReadsMax) return;
        if (emptyReadCount > 0) await this.#timers.yieldToEventLoop();
        await this.#applyChunk(entries);
      }
    } finally {
      this.#isRunning = false;
    }
  }

  async #applyChunk(entries: readonly Entry[]): Promise<void> {
    for (let offset = 0; offset < entries.length && (!this.#isStopped || this.state.isMidEntry);) {
      offset = this.#applySlice(entries, offset);
      if (!this.state.isMidEntry) this.#announce();
      // Reads from the in-memory tail resolve immediately, so yield to avoid starving peer
      // messages.
      if (this.state.appliedIndex < this.#targetIndex) await this.#timers.yieldToEventLoop();
    }
  }

  #announce(): void {
    if (this.#entryWaiters.length > 0) for (const run of this.#entryWaiters.splice(0)) run();
    this.#listener.advanced(this.state.appliedIndex as LogIndex);
  }

  /** Applies `entries` from `startOffset` for one time slice. Returns the offset to resume at. */
  #applySlice(entries: readonly Entry[], startOffset: number): number {
    const isCatchingUp = this.#targetIndex - this.state.appliedIndex >= catchUpMinEntries;
    this.#isSliceOver = this.#timers.slice(isCatchingUp ? budgetsMs.catchUp : budgetsMs.apply);
    for (let offset = startOffset; offset < entries.length; offset += 1) {
      const entry = entries[offset];
      // A snapshot has replaced the state since these entries were read.
      if (entry?.index !== this.state.appliedIndex + 1) return entries.length;
      if (!this.#applyEntry(entry)) return offset;
      if (this.#isSliceOver()) return offset + 1;
    }
    return entries.length;
  }

  /** Returns false if the entry continues in the next time slice. */
  #applyEntry(entry: Entry): boolean {
    const pendingEntry = this.#pendingEntry ?? new PendingEntry(this.state, entry);
    this.#pendingEntry = pendingEntry;
    while (pendingEntry.prepareStep()) if (this.#isSliceOver()) return false;
    const wasPaused = this.state.isMidEntry;
    if (!wasPaused) this.#listener.applying?.();
    const items = pendingEntry.apply(this.#timers.slice(budgetsMs.entry, 'entry'));
    if (items === undefined) return false;
    assert(this.state.appliedIndex === entry.index, 'the state must be at the applied entry');
    this.#pendingEntry = undefined;
    // Waiting reads get a turn before the next entry, which could pause too.
    if (wasPaused) this.#isSliceOver = () => true;
    this.#listener.applied(entry, items);
    return true;
  }
}
