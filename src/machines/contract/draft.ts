import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import {
  createRowCounter,
  isSteps,
  type MaybeSteps,
  runToEnd,
  type Steps,
} from '../../common/steps.ts';
import type { TransactionEffects } from './call-effects.ts';
import type { MachineDefinition } from './definition.ts';

/** Runs when a transaction ends. One that can take long returns its steps. */
type DraftAction = (draft: Draft) => MaybeSteps<unknown>;

/** The log position and time at which a transaction is applied. */
export type ApplyPoint = {
  readonly term: number;
  readonly index: number;
  /** Index of the transaction within its log entry. */
  readonly item: number;
  /**
   * Log time: the replicated clock in milliseconds, which pauses while there is no leader. Use it
   * for delays and deadlines.
   */
  readonly nowMs: number;
  /** The leader's wall-clock time. Use it for calendar dates and for display. */
  readonly wallMs: number;
  /** The entry's payload. The byte fields of its operations are views of it. */
  readonly payload?: Uint8Array;
};

/** The state of every state machine, keyed by machine name. */
export type States = Readonly<Record<string, object>>;

/** A typed key for one machine's state in `States`, with a factory for its initial state. */
export type Slot<State extends object = object, Name extends string = string> = {
  readonly name: Name;
  readonly create: () => State;
};

export const getState = <State extends object>(states: States, slot: Slot<State>): State =>
  states[slot.name] as State;

/**
 * Receives data for a local client's response that is too large to cache as a result. It exists on
 * some servers only, so it must not throw or change anything that an operation reads.
 */
export type CallObserver = (call: number, outcome: unknown) => void;

export const reasonMaxBytes = 300;

/**
 * Thrown by an operation to roll back its transaction. The reason is returned to the client and is
 * replicated state, so changing it requires a new feature level.
 */
export class Aborted extends Error {
  override readonly name = 'Aborted';
  /** An error code such as `lockHeld`, optionally followed by details. */
  readonly reason: string;

  constructor(reason: string) {
    super(reason);
    // The reason is cached with the result for retries, so its size must be bounded.
    this.reason = truncateUtf8(reason, reasonMaxBytes);
  }
}

export type QuotaUsage = { readonly usedBytes: number; readonly quotaBytes: number };

/** Applies the memory quota to one transaction. */
export type QuotaMeter = {
  readonly quotaBytes: number;
  /** Throws `Aborted` if the draft's changes exceed the quota. */
  check(draft: Draft): void;
  /** Includes the draft's changes. */
  measure(draft: Draft): QuotaUsage;
};

/** Limit on the user data that one transaction returns, because results are cached for retries. */
const resultDataMaxBytes = 64 * 1024;

/**
 * The uncommitted changes of one transaction, which are committed or discarded atomically.
 *
 * States are immutable values, so discarding them needs no cleanup. A state may also contain
 * mutable tables. Either defer a mutation with `onCommit`, or perform it immediately, so that later
 * operations see it, and register an undo action with `onAbort`.
 */
export class Draft {
  readonly at: ApplyPoint;
  /** The feature level enabled in the cluster. */
  readonly level: number;
  /** The code of the custom state machines that this server has loaded. */
  readonly definitions: readonly MachineDefinition[] | undefined;
  readonly observer: CallObserver | undefined;
  /** Work done in advance for leases that may end, by lease. It must not affect the result. */
  readonly preparedDeletions: Map<number, object> | undefined;
  /** Whether all of the transaction's conditions hold. Set before the first operation runs. */
  succeeded = true;
  /** Whether the operations that run complete a job or a step, and so are all part of its outcome. */
  completesJob = false;
  /** Undefined if no quota applies. */
  readonly quota: QuotaMeter | undefined;
  /** The cluster's memory quota. Unlike `quota`, it is also set for timers. */
  readonly quotaBytes: number | undefined;
  /** What the leader computed for the transaction's custom state machine commands. */
  effects: TransactionEffects | undefined;
  readonly #initialStates: States;
  readonly #leasesEnded: (draft: Draft, leases: readonly number[]) => void;
  #states: Record<string, object> | undefined;
  #scratch: Record<string, object> | undefined;
  #commitActions: DraftAction[] | undefined;
  #undoActions: DraftAction[] | undefined;
  #lastFencingToken: number;
  #resultBytes = 0;

  constructor(
    at: ApplyPoint,
    {
      states,
      token,
      level = 0,
      quotaBytes,
      definitions,
      observer,
      preparedDeletions,
    }: {
      readonly states: States;
      readonly token: number;
      readonly level?: number;
      readonly quotaBytes?: number | undefined;
      readonly definitions?: readonly MachineDefinition[] | undefined;
      readonly observer?: CallObserver | undefined;
      readonly preparedDeletions?: Map<number, object> | undefined;
    },
    leasesEnded: (draft: Draft, leases: readonly number[]) => void,
    quota?: QuotaMeter,
  ) {
    this.quota = quota;
    this.quotaBytes = quotaBytes;
    this.at = at;
    this.level = level;
    this.definitions = definitions;
    this.observer = observer;
    this.preparedDeletions = preparedDeletions;
    this.#initialStates = states;
    this.#lastFencingToken = token;
    this.#leasesEnded = leasesEnded;
  }

  /** Returns a machine's state, including this transaction's changes so far. */
  get<State extends object>({ name }: Slot<State>): State {
    return (this.#states ?? this.#initialStates)[name] as State;
  }

  /** The states of all machines, including the changes so far. */
  get states(): States {
    return this.#states ?? this.#initialStates;
  }

  /** Returns a machine's state as of the start of the transaction. */
  before<State extends object>({ name }: Slot<State>): State {
    return this.#initialStates[name] as State;
  }

  set<State extends object>({ name }: Slot<State>, state: State): void {
    this.#states ??= { ...this.#initialStates };
    this.#states[name] = state;
  }

  /** Returns a machine's scratch data for this transaction, creating it on first use. */
  scratch<Scratch extends object>({ name }: Slot, create: (draft: Draft) => Scratch): Scratch {
    const existingScratch = this.#scratch?.[name];
    if (existingScratch !== undefined) return existingScratch as Scratch;
    const scratch = create(this);
    this.#scratch ??= {};
    this.#scratch[name] = scratch;
    return scratch;
  }

  findScratch<Scratch extends object>({ name }: Slot): Scratch | undefined {
    return this.#scratch?.[name] as Scratch | undefined;
  }

  /** Defers an irreversible action until commit. Actions run in registration order. */
  onCommit(run: DraftAction): void {
    if (this.#commitActions === undefined) this.#commitActions = [run];
    else this.#commitActions.push(run);
  }

  /** Registers an undo action. If the transaction aborts, the actions run in reverse order. */
  onAbort(run: DraftAction): void {
    this.#undoActions ??= [];
    this.#undoActions.push(run);
  }

  /** Aborts the transaction with `reason` unless the condition holds. */
  require(isSatisfied: boolean, reason: string): void {
    if (!isSatisfied) throw new Aborted(reason);
  }

  /** Throws Aborted if the changes so far exceed the memory quota. */
  checkQuota(): void {
    this.quota?.check(this);
  }

  /** Counts user data towards the result size limit, and aborts if the limit is exceeded. */
  addResultBytes(sizeBytes: number): void {
    this.#resultBytes += sizeBytes;
    this.require(this.#resultBytes <= resultDataMaxBytes, 'answerTooLarge');
  }

  get resultBytes(): number {
    return this.#resultBytes;
  }

  /** Returns a new fencing token. Tokens increase strictly, even across a restore from backup. */
  nextToken(): number {
    this.#lastFencingToken += 1;
    return this.#lastFencingToken;
  }

  /** Notifies every machine that leases have ended, so that it deletes the attached data. */
  notifyLeasesEnded(leases: readonly number[]): void {
    this.#leasesEnded(this, leases);
  }

  /** Rolls back the transaction's in-place mutations. */
  abortInSteps(): Steps<void> {
    return this.#runInSteps(this.#undoActions?.reverse() ?? []);
  }

  /** Runs the deferred actions ahead of `commit`. The transaction can no longer abort. */
  prepareCommit(): Steps<void> {
    return this.#runInSteps(this.#commitActions?.splice(0) ?? []);
  }

  *#runInSteps(actions: readonly DraftAction[]): Steps<void> {
    const isStepOver = createRowCounter();
    for (const run of actions) {
      if (isStepOver()) yield;
      const steps = run(this);
      if (isSteps(steps)) yield* steps;
    }
  }

  /** Runs the deferred actions and returns the new states. The transaction can no longer abort. */
  commit(): { readonly states: States; readonly token: number } {
    for (const run of this.#commitActions ?? []) runToEnd(run(this));
    return { states: this.#states ?? this.#initialStates, token: this.#lastFencingToken };
  }
}
