import { cutText } from '../../common/codec/byte-string.ts';

/** Where an entry stands in the log, and when it is. */
export type Moment = {
  readonly term: number;
  readonly index: number;
  /** Place of the transaction among those of its entry. */
  readonly item: number;
  /** By the clock of the log, which stands still between leaders: delays count by it. */
  readonly nowMs: number;
  /** What the leader believed that people's clocks show: for dates, and for people. */
  readonly wallMs: number;
};

/** The states of all machines, each under its machine's name. */
export type States = Readonly<Record<string, object>>;

/** The place of one machine's state among those of all machines. */
export type Slot<State extends object = object, Name extends string = string> = {
  readonly name: Name;
  readonly create: () => State;
};

export const reasonMaxBytes = 300;

/** An operation cannot be done: then its whole transaction has no effect. Part of an answer. */
export class Aborted extends Error {
  override readonly name = 'Aborted';
  /** A word for programs, such as `lockHeld`, and what there is to say beside it. */
  readonly reason: string;

  constructor(reason: string) {
    super(reason);
    // It is remembered with the answer.
    this.reason = cutText(reason, reasonMaxBytes);
  }
}

/** Values that one transaction may return: its answer is remembered for retries. */
const answerMaxBytes = 64 * 1024;

/**
 * What a transaction has made so far: kept as a whole, or forgotten as a whole.
 *
 * A state is a value that is never changed but replaced, so that what is forgotten leaves nothing
 * behind. Parts of it may be tables, which are changed where they stand: that is put off to the end
 * with `finally`, when nothing can go wrong any more; or it is done at once, so that the operations
 * behind it see it, and `ifAborted` says how it is undone.
 */
export class Draft {
  readonly at: Moment;
  /** Whether all comparisons hold: known before the first operation is applied. */
  succeeded = true;
  readonly #before: States;
  readonly #leaseEnded: (draft: Draft, lease: number) => void;
  readonly #quotaCheck: ((draft: Draft) => void) | undefined;
  #states: Record<string, object> | undefined;
  #notes: Record<string, object> | undefined;
  #last: ((draft: Draft) => void)[] | undefined;
  #undoing: (() => void)[] | undefined;
  #token: number;
  #answerBytes = 0;

  constructor(
    at: Moment,
    { states, token }: { readonly states: States; readonly token: number },
    leaseEnded: (draft: Draft, lease: number) => void,
    quotaCheck?: (draft: Draft) => void,
  ) {
    this.#quotaCheck = quotaCheck;
    this.at = at;
    this.#before = states;
    this.#token = token;
    this.#leaseEnded = leaseEnded;
  }

  /** The state as the transaction has made it so far. */
  get<State extends object>({ name }: Slot<State>): State {
    return (this.#states ?? this.#before)[name] as State;
  }

  /** The states of all machines, including the changes so far. */
  get states(): States {
    return this.#states ?? this.#before;
  }

  /** The state as the transaction found it. */
  before<State extends object>({ name }: Slot<State>): State {
    return this.#before[name] as State;
  }

  set<State extends object>({ name }: Slot<State>, state: State): void {
    this.#states ??= { ...this.#before };
    this.#states[name] = state;
  }

  /** What a machine wants to remember until the transaction ends; made when first asked for. */
  notes<Notes extends object>({ name }: Slot, create: (draft: Draft) => Notes): Notes {
    const known = this.#notes?.[name];
    if (known !== undefined) return known as Notes;
    const notes = create(this);
    this.#notes ??= {};
    this.#notes[name] = notes;
    return notes;
  }

  /** Runs when everything has passed, in the order of the calls: for what cannot be undone. */
  finally(run: (draft: Draft) => void): void {
    if (this.#last === undefined) this.#last = [run];
    else this.#last.push(run);
  }

  /** Runs when nothing comes of the transaction, the last one first: undoes what was done. */
  ifAborted(run: () => void): void {
    this.#undoing ??= [];
    this.#undoing.push(run);
  }

  /** Ends the transaction without effect unless it holds. */
  demand(holds: boolean, reason: string): void {
    if (!holds) throw new Aborted(reason);
  }

  /** Throws Aborted if the changes so far exceed the memory quota. */
  checkQuota(): void {
    this.#quotaCheck?.(this);
  }

  /** The answer carries so many bytes of people's values. */
  carry(sizeBytes: number): void {
    this.#answerBytes += sizeBytes;
    this.demand(this.#answerBytes <= answerMaxBytes, 'answerTooLarge');
  }

  get answerBytes(): number {
    return this.#answerBytes;
  }

  /** Greater than all before it, in this cluster and in that which it was restored from. */
  nextToken(): number {
    this.#token += 1;
    return this.#token;
  }

  /** A lease is over: whatever hangs on it, in any machine, goes with it. */
  endLease(lease: number): void {
    this.#leaseEnded(this, lease);
  }

  /** Nothing of the transaction has happened. */
  abort(): void {
    for (const undo of this.#undoing?.reverse() ?? []) undo();
  }

  /** What the transaction has made. From here on it has happened. */
  commit(): { readonly states: States; readonly token: number } {
    for (const run of this.#last ?? []) run(this);
    return { states: this.#states ?? this.#before, token: this.#token };
  }
}
