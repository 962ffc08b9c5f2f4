/** A client operation with its call and return times. */
export type Timed<Operation> = {
  readonly calledAt: number;
  /** Undefined if it never returned: it may take effect at any time after the call, or never. */
  readonly returnedAt: number | undefined;
  readonly operation: Operation;
};

/** The sequential specification against which a history is checked. */
export type Kind<State, Operation> = {
  readonly initial: State;
  /**
   * Returns the state after the operation, or undefined if its result is impossible in this state.
   * The operation takes effect by `beforeMs`, the earliest return that is not yet linearized.
   */
  step(state: State, timed: Timed<Operation>, beforeMs: number): State | undefined;
  /**
   * Returns the states reachable by `beforeMs` without a client operation, such as by lease expiry.
   */
  byItself(state: State, beforeMs: number): readonly State[];
  /**
   * Returns whether the operation, given its result, changes no state. Linearizing such an
   * operation as early as possible rules out no order. Rewriting the current value is not
   * read-only, because the same write could restore that value if linearized later.
   */
  isLook(operation: Operation): boolean;
  /**
   * Returns a memoization key that is equal for equivalent states. Anything it omits must be
   * determined by the set of linearized operations, regardless of their order.
   */
  textOf(state: State): string;
  tell(operation: Operation): string;
};

export type HistoryVerdict =
  | { readonly type: 'linearizable'; readonly steps: number }
  | { readonly type: 'violated'; readonly detail: string; readonly steps: number }
  /** The search reached its step limit. Callers must treat this as a failure. */
  | { readonly type: 'undecided'; readonly detail: string; readonly steps: number };

export const stepsMaxDefault = 300_000_000;

/**
 * Checks whether the history of one object is linearizable. Uses the search of Wing and Gong
 * ("Testing and verifying concurrent objects", 1993) with the memoization of Lowe ("Testing for
 * linearizability", 2017). Check independent objects separately.
 */
export function judge<State, Operation>(
  kind: Kind<State, Operation>,
  operations: readonly Timed<Operation>[],
  stepsMax = stepsMaxDefault,
): HistoryVerdict {
  const search = new Search(kind, operations, stepsMax);
  const type = search.run();
  const { steps } = search;
  if (type === 'linearizable') return { type, steps };
  const budget = `no verdict within the limit of ${stepsMax} search steps; `;
  return { type, steps, detail: (type === 'undecided' ? budget : '') + search.whereStuck };
}

/** A call or return event in a linked list. The events of linearized operations are unlinked. */
type Node = {
  readonly place: number;
  readonly at: number;
  readonly isCall: boolean;
  /** For a call event, the matching return event, if any. */
  answer: Node | undefined;
  previous: Node | undefined;
  next: Node | undefined;
};

type Choice<State> = { readonly stateBefore: State } & (
  | {
      readonly type: 'operation';
      readonly call: Node;
      /**
       * Whether the operation is read-only, so that backtracking need not try alternatives to it.
       */
      readonly isFree: boolean;
    }
  /** A spontaneous transition, identified by its index in the specification's list. */
  | { readonly type: 'spontaneous'; readonly place: number }
);

/** A depth-first search that linearizes one operation at a time and backtracks when stuck. */
class Search<State, Operation> {
  steps = 0;
  readonly #kind: Kind<State, Operation>;
  readonly #operations: readonly Timed<Operation>[];
  readonly #stepsMax: number;
  readonly #head: Node;
  readonly #choices: Choice<State>[] = [];
  readonly #placed: Uint32Array;
  readonly #hashes: Int32Array;
  /** The visited combinations of a state and a set of linearized operations. */
  readonly #tried = new Map<string, Uint32Array[]>();
  #hash = 0;
  #state: State;
  /** The number of completed operations that are not yet linearized. */
  #missing: number;
  /** The earliest return time among the operations that are not yet linearized. */
  #beforeMs = 0;
  /** The furthest point that the search reached, for the failure message. */
  #best: { missing: number; node: Node | undefined; state: State } | undefined;

  constructor(
    kind: Kind<State, Operation>,
    operations: readonly Timed<Operation>[],
    stepsMax: number,
  ) {
    this.#kind = kind;
    this.#operations = operations;
    this.#stepsMax = stepsMax;
    this.#state = kind.initial;
    this.#head = listOf(operations);
    this.#placed = new Uint32Array(Math.ceil(operations.length / 32));
    this.#hashes = hashesFor(operations.length);
    this.#missing = operations.filter(({ returnedAt }) => returnedAt !== undefined).length;
  }

  run(): HistoryVerdict['type'] {
    let node = this.#fromTheFirst();
    while (this.#missing > 0) {
      this.steps += 1;
      if (this.steps > this.#stepsMax) return 'undecided';
      if (node?.isCall === true) {
        node = this.#place(node) ? this.#fromTheFirst() : node.next;
        continue;
      }
      // No pending call can go next. Try a spontaneous transition, and otherwise backtrack.
      this.#noteHowFar(node);
      if (this.#letHappen(0)) {
        node = this.#fromTheFirst();
        continue;
      }
      const next = this.#goBack();
      if (next === 'exhausted') return 'violated';
      node = next;
    }
    return 'linearizable';
  }

  /** Describes the operation that blocks the longest partial linearization. */
  get whereStuck(): string {
    const { missing, node, state } = this.#best ?? { missing: this.#missing, state: this.#state };
    const answered = this.#operations.filter(({ returnedAt }) => returnedAt !== undefined).length;
    const stuck = node && this.#operations[node.place];
    const of = `linearized ${answered - missing} of ${answered} completed operations`;
    if (stuck === undefined) return of;
    return (
      `${of}; cannot linearize: ${this.#kind.tell(stuck.operation)} (called at ` +
      `${stuck.calledAt}, returned at ${stuck.returnedAt}) in state: ${this.#textOf(state)}` +
      this.#textOf(state)
    );
  }

  #noteHowFar(node: Node | undefined): void {
    if (this.#best !== undefined && this.#best.missing <= this.#missing) return;
    this.#best = { missing: this.#missing, node, state: this.#state };
  }

  #fromTheFirst(): Node | undefined {
    const first = this.#head.next;
    let node = first;
    while (node?.isCall === true) node = node.next;
    this.#beforeMs = node?.at ?? Number.POSITIVE_INFINITY;
    return first;
  }

  /** Linearizes the operation next, unless that is impossible or was already tried. */
  #place(call: Node): boolean {
    const timed = this.#operations[call.place];
    if (timed === undefined) return false;
    const after = this.#kind.step(this.#state, timed, this.#beforeMs);
    if (after === undefined) return false;
    const isSame = after === this.#state || this.#textOf(after) === this.#textOf(this.#state);
    const isAnswered = timed.returnedAt !== undefined;
    // An operation that never returned and changes nothing can be treated as not executed.
    if (isSame && !isAnswered) return false;
    const isFree = isSame && this.#kind.isLook(timed.operation);
    this.#flip(call.place);
    if (!isFree && !this.#isNew(after)) {
      this.#flip(call.place);
      return false;
    }
    this.#choices.push({ type: 'operation', call, isFree, stateBefore: this.#state });
    this.#state = after;
    takeOut(call);
    if (isAnswered) this.#missing -= 1;
    return true;
  }

  /** Takes the first untried spontaneous transition at or after index `from`. */
  #letHappen(from: number): boolean {
    const all = this.#kind.byItself(this.#state, this.#beforeMs);
    for (let place = from; place < all.length; place += 1) {
      const after = all[place] as State;
      if (!this.#isNew(after)) continue;
      this.#choices.push({ type: 'spontaneous', place, stateBefore: this.#state });
      this.#state = after;
      return true;
    }
    return false;
  }

  /**
   * Backtracks to the latest choice with an alternative and returns the node at which to resume.
   */
  #goBack(): Node | undefined | 'exhausted' {
    for (let choice = this.#choices.pop(); choice !== undefined; choice = this.#choices.pop()) {
      this.#state = choice.stateBefore;
      if (choice.type === 'operation') {
        this.#takeBack(choice.call);
        this.#fromTheFirst();
        if (!choice.isFree) return choice.call.next;
      } else if (this.#letHappen(choice.place + 1)) return this.#fromTheFirst();
    }
    return 'exhausted';
  }

  #takeBack(call: Node): void {
    this.#flip(call.place);
    putBack(call);
    if (call.answer !== undefined) this.#missing += 1;
  }

  #flip(place: number): void {
    const word = place >> 5;
    this.#placed[word] = (this.#placed[word] ?? 0) ^ (1 << (place & 31));
    this.#hash ^= this.#hashes[place] ?? 0;
  }

  #textOf(state: State): string {
    return this.#kind.textOf(state);
  }

  #isNew(state: State): boolean {
    const key = `${this.#hash} ${this.#textOf(state)}`;
    const known = this.#tried.get(key);
    if (known === undefined) {
      this.#tried.set(key, [this.#placed.slice()]);
      return true;
    }
    const isSame = (set: Uint32Array): boolean =>
      set.every((word, place) => word === this.#placed[place]);
    if (known.some(isSame)) return false;
    known.push(this.#placed.slice());
    return true;
  }
}

/** Builds the list of call and return events in time order. Calls go first on ties. */
function listOf(operations: readonly Timed<unknown>[]): Node {
  const none = { answer: undefined, previous: undefined, next: undefined };
  const nodes: Node[] = [];
  for (const [place, { calledAt, returnedAt }] of operations.entries()) {
    const answer: Node | undefined =
      returnedAt === undefined ? undefined : { ...none, place, at: returnedAt, isCall: false };
    nodes.push({ ...none, place, at: calledAt, isCall: true, answer });
    if (answer !== undefined) nodes.push(answer);
  }
  nodes.sort((a, b) => a.at - b.at || Number(b.isCall) - Number(a.isCall));
  const head: Node = { ...none, place: -1, at: 0, isCall: false };
  let last = head;
  for (const node of nodes) {
    last.next = node;
    node.previous = last;
    last = node;
  }
  return head;
}

function takeOut(call: Node): void {
  unlink(call);
  if (call.answer !== undefined) unlink(call.answer);
}

/** Undoes `unlinkOperation` in reverse order. Unlinked nodes still point to their neighbours. */
function putBack(call: Node): void {
  if (call.answer !== undefined) link(call.answer);
  link(call);
}

function unlink(node: Node): void {
  if (node.previous !== undefined) node.previous.next = node.next;
  if (node.next !== undefined) node.next.previous = node.previous;
}

function link(node: Node): void {
  if (node.next !== undefined) node.next.previous = node;
  if (node.previous !== undefined) node.previous.next = node;
}

/** Returns one Zobrist hash per operation. The hash of a set is the XOR of its members' hashes. */
function hashesFor(count: number): Int32Array {
  const hashes = new Int32Array(count);
  let value = 0x9e3779b9 | 0;
  for (let place = 0; place < count; place += 1) {
    value = (Math.imul(value ^ (value >>> 15), 0x85ebca6b) + 0x6d2b79f5) | 0;
    hashes[place] = value ^ (value >>> 13);
  }
  return hashes;
}
