import type { TransferReason } from '../../common/events/transfer-reason.ts';
import type {
  Effect,
  Entry,
  MemberChange,
  NodeId,
  Position,
  RequestResult,
} from '../../consensus/state/types.ts';
import { isStale } from '../../machines/runtime/apply/machine-calls.ts';
import type { AppliedItem } from '../../machines/runtime/replicated-state.ts';
import type { Result } from '../../machines/runtime/result.ts';
import type { Timers } from './environment.ts';
import type { Host } from './host.ts';

/** The result of a session's request, available once its entry is applied on this server. */
export type Acknowledgement = {
  readonly sequence: number;
  readonly position: Position;
  readonly result: Result;
};
export type AckSubscriber = {
  acknowledged(ack: Acknowledgement): void;
  /** Called when this server loses leadership. Unacknowledged requests have an unknown outcome. */
  ended(leader: NodeId | undefined): void;
};

/** Maximum time that a request waits for an entry to be applied. */
const applyTimeoutMs = 10_000;
/** Maximum number of requests waiting for an entry to be applied. Further ones are rejected. */
const appliedWaitersMax = 10_000;

export type ProposalOptions = {
  /** Moves the leader's timestamps, and belongs with a `setClock` command. */
  readonly stepMs?: number | undefined;
  /** Whether the command leads to the served feature level, below which all others are refused. */
  readonly isUpgrade?: boolean;
  /** Skips the listeners of `onProposing`, so that none of their commands precedes this one. */
  readonly isFirst?: boolean;
};

type AppliedWaiter = { readonly index: number; readonly end: (isApplied: boolean) => void };

type EffectOf<Type extends Effect['type']> = Extract<Effect, { type: Type }>;

type PendingRequest = {
  readonly isTransfer: boolean;
  readonly callback: (result: RequestResult) => void;
};

/** Submits requests to the consensus core and routes the results back to their callers. */
export class PendingRequests {
  readonly #host: Host;
  readonly #timers: Pick<Timers, 'after'>;
  readonly #isServed: () => boolean;
  #lastRequestId = 0;
  #commitWaiterCount = 0;
  #isIndexReserved = false;
  #gatheredReads: ((result: RequestResult) => void)[] | undefined;
  readonly #requestsById = new Map<number, PendingRequest>();
  readonly #advanceListeners = new Set<() => void>();
  readonly #entryListeners = new Set<() => void>();
  readonly #proposingListeners = new Set<(canAppend: boolean) => void>();
  readonly #electedListeners = new Set<() => void>();
  readonly #deposedListeners = new Set<(leader: NodeId | undefined) => void>();
  readonly #appliedWaiters = new Set<AppliedWaiter>();
  readonly #subscribers = new Map<number, Set<AckSubscriber>>();
  readonly #commitCallbacks = new Map<Position, () => void>();
  readonly #entryWaiters = new Map<
    number,
    { term: number; callback: (isApplied: boolean) => void }
  >();

  constructor(host: Host, timers: Pick<Timers, 'after'>, isServed: () => boolean) {
    this.#host = host;
    this.#timers = timers;
    this.#isServed = isServed;
  }

  /** Proposes commands as one batch. The callback runs synchronously for each command, in order. */
  propose(
    payloads: readonly Uint8Array[],
    callback: (result: RequestResult) => void,
    { stepMs, isUpgrade = false, isFirst = false }: ProposalOptions = {},
  ): void {
    // A member of an older release could halt at the entry, or apply it differently.
    if (!isUpgrade && !this.#isServed() && this.#host.view().role === 'leader') {
      for (const _ of payloads)
        callback({ type: 'refused', reason: 'transferring', leader: undefined });
      return;
    }
    if (!isFirst) this.#prepare();
    const proposals = payloads.map(payload => ({ id: this.#register(callback), payload }));
    this.#host.dispatch({ type: 'propose', proposals, wallMs: this.#host.wallNow(), stepMs });
  }

  /** Prepares the log, and then keeps its next index for what `build` proposes. */
  withNextIndex(build: () => void): void {
    this.#prepare();
    const wasReserved = this.#isIndexReserved;
    this.#isIndexReserved = true;
    try {
      build();
    } finally {
      this.#isIndexReserved = wasReserved;
    }
  }

  #prepare(): void {
    for (const run of this.#proposingListeners) run(!this.#isIndexReserved);
  }

  /** Calls back with true once the entry is applied, or false if it was or may be overwritten. */
  appliedAt({ term, index }: Position, callback: (isApplied: boolean) => void): void {
    this.#entryWaiters.set(index, { term, callback });
  }

  /** Calls `run` when an entry that was just proposed commits, unless the term ends first. */
  committedAt(position: Position, run: () => void): void {
    this.#commitCallbacks.set(position, run);
  }

  committed(commitIndex: number): void {
    for (const [position, run] of this.#commitCallbacks) {
      if (position.index > commitIndex) continue;
      this.#commitCallbacks.delete(position);
      if (this.#host.view().term === position.term) run();
    }
  }

  /** Transfers leadership to the voter `to`, or to the best candidate if `to` is undefined. */
  transferLeadership(
    to: NodeId | undefined,
    callback: (result: RequestResult) => void,
    reason?: TransferReason,
  ): void {
    const id = this.#register(callback, true);
    this.#host.dispatch({ type: 'transferLeadership', id, to, reason });
  }

  /** Rejects pending leadership transfers, which cannot finish once the host has stopped. */
  stopped(): void {
    const problem = 'the server is shutting down';
    for (const [id, { isTransfer }] of [...this.#requestsById]) {
      if (isTransfer) this.#resolve(id, { type: 'refused', reason: 'noTransfer', problem });
    }
  }

  /** Proposes a membership change. Calls back once a majority has it, or when it fails. */
  changeMembers(changes: readonly MemberChange[], callback: (result: RequestResult) => void): void {
    this.#host.dispatch({ type: 'changeMembers', id: this.#register(callback), changes });
  }

  confirmLeadership(callback: (result: RequestResult) => void): void {
    if (this.#gatheredReads !== undefined) this.#gatheredReads.push(callback);
    else this.#host.dispatch({ type: 'read', id: this.#register(callback) });
  }

  /**
   * Confirms the reads that `start` begins with one round. Otherwise the first would start a round,
   * and the others would wait for the next.
   */
  confirmTogether(start: () => void): void {
    const callbacks: ((result: RequestResult) => void)[] = [];
    this.#gatheredReads = callbacks;
    try {
      start();
    } finally {
      this.#gatheredReads = undefined;
      if (callbacks.length > 0)
        this.confirmLeadership(result => {
          for (const callback of callbacks) callback(result);
        });
    }
  }

  answered({ id, result }: EffectOf<'answered'>): void {
    this.#resolve(id, result);
  }

  /**
   * Calls `run` once: with true when all entries up to `index` are applied, or with false if the
   * wait times out (on a full disk, for example) or too many requests are already waiting.
   */
  whenApplied(
    index: number,
    appliedIndex: number,
    run: (isApplied: boolean) => void,
    waitMaxMs = applyTimeoutMs,
  ): void {
    const waiters = this.#appliedWaiters;
    if (index <= appliedIndex || waiters.size >= appliedWaitersMax) {
      run(index <= appliedIndex);
      return;
    }
    const stopAwaiting = this.awaitCommits();
    const finishWait = (isApplied: boolean): void => {
      cancelTimer();
      stopAwaiting();
      waiters.delete(waiter);
      run(isApplied);
    };
    const waiter = { index, end: finishWait };
    waiters.add(waiter);
    const cancelTimer = this.#timers.after(Math.min(waitMaxMs, applyTimeoutMs), () =>
      finishWait(false),
    );
  }

  /**
   * Asks the sync source to send each new commit position at once, until the returned function is
   * called. A follower otherwise learns of a commit up to a twentieth of a heartbeat interval late.
   */
  awaitCommits(): () => void {
    let isWaiting = true;
    this.#commitWaiterCount += 1;
    if (this.#commitWaiterCount === 1) this.#reportCommitWaiters();
    return () => {
      if (!isWaiting) return;
      isWaiting = false;
      this.#commitWaiterCount -= 1;
      if (this.#commitWaiterCount === 0) this.#reportCommitWaiters();
    };
  }

  #reportCommitWaiters(): void {
    this.#host.dispatch({ type: 'commitWaiters', hasWaiters: this.#commitWaiterCount > 0 });
  }

  subscribe(session: number, subscriber: AckSubscriber): () => void {
    const subscribers = this.#subscribers.get(session) ?? new Set();
    this.#subscribers.set(session, subscribers.add(subscriber));
    return () => {
      subscribers.delete(subscriber);
      // A repeated unsubscribe must not delete a newer set of subscribers for the same session.
      const isCurrentSet = this.#subscribers.get(session) === subscribers;
      if (isCurrentSet && subscribers.size === 0) this.#subscribers.delete(session);
    };
  }

  elected(): void {
    for (const run of this.#electedListeners) run();
  }

  deposed({ leader }: EffectOf<'deposed'>): void {
    for (const subscribers of [...this.#subscribers.values()]) {
      for (const subscriber of subscribers) subscriber.ended(leader);
    }
    this.#subscribers.clear();
    const entryWaiters = [...this.#entryWaiters.values()];
    this.#entryWaiters.clear();
    for (const { callback } of entryWaiters) callback(false);
    for (const run of this.#deposedListeners) run(leader);
  }

  applied({ index, term }: Entry, items: readonly AppliedItem[]): void {
    for (const run of this.#entryListeners) run();
    const entryWaiter = this.#entryWaiters.get(index);
    this.#entryWaiters.delete(index);
    entryWaiter?.callback(entryWaiter.term === term);
    const position = { term, index };
    for (const { session, sequence, result } of items) {
      if (isStale(result)) continue;
      for (const subscriber of this.#subscribers.get(session) ?? []) {
        subscriber.acknowledged({ sequence, position, result });
      }
    }
  }

  /** Calls `run` whenever the applied index advances. Returns an unsubscribe function. */
  onAdvance(run: () => void): () => void {
    this.#advanceListeners.add(run);
    return () => this.#advanceListeners.delete(run);
  }

  /** Like `onAdvance`, but calls `run` after every single entry. */
  onEntry(run: () => void): () => void {
    this.#entryListeners.add(run);
    return () => this.#entryListeners.delete(run);
  }

  /**
   * Calls `run` before each proposal, which it may precede with its own if `canAppend` is true.
   * Returns an unsubscribe function.
   */
  onProposing(run: (canAppend: boolean) => void): () => void {
    this.#proposingListeners.add(run);
    return () => this.#proposingListeners.delete(run);
  }

  /** Calls `run` whenever this server becomes leader. Returns an unsubscribe function. */
  onElected(run: () => void): () => void {
    this.#electedListeners.add(run);
    return () => this.#electedListeners.delete(run);
  }

  /** Calls `run` whenever this server loses leadership. Returns an unsubscribe function. */
  onDeposed(run: (leader: NodeId | undefined) => void): () => void {
    this.#deposedListeners.add(run);
    return () => this.#deposedListeners.delete(run);
  }

  advanced(appliedIndex: number): void {
    for (const run of this.#advanceListeners) run();
    for (const { index, end } of [...this.#appliedWaiters]) if (index <= appliedIndex) end(true);
  }

  #register(callback: (result: RequestResult) => void, isTransfer = false): number {
    this.#lastRequestId += 1;
    this.#requestsById.set(this.#lastRequestId, { isTransfer, callback });
    return this.#lastRequestId;
  }

  #resolve(id: number, result: RequestResult): void {
    const pendingRequest = this.#requestsById.get(id);
    this.#requestsById.delete(id);
    pendingRequest?.callback(result);
  }
}
