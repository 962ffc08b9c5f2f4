/** Something that a client did, with the times at which it called and was answered. */
export type Timed<Operation> = {
  readonly calledAt: number;
  /** Undefined: never answered. It may have happened at any time since its call, or not at all. */
  readonly returnedAt: number | undefined;
  readonly operation: Operation;
};

/** What one object is, and does: all that the search has to know of it. */
export type Kind<State, Operation> = {
  readonly initial: State;
  /**
   * What an operation makes of a state; undefined when its answer cannot come from that state. Some
   * moment of it lies before `beforeMs`: the next answer that has no place yet.
   */
  step(state: State, timed: Timed<Operation>, beforeMs: number): State | undefined;
  /** What may become of a state by itself before a time: something expires. */
  byItself(state: State, beforeMs: number): readonly State[];
  /**
   * It never changes anything, to go by its answer: placed as early as it can be, it forbids
   * nothing that it would not forbid later. (A write of what is there already is no look: the same
   * write may be what brings it back, later.)
   */
  isLook(operation: Operation): boolean;
  /**
   * The same for states from which the same may follow. What it leaves out must follow from which
   * operations have a place, in whatever order.
   */
  textOf(state: State): string;
  tell(operation: Operation): string;
};

export type HistoryVerdict =
  | { readonly type: 'linearizable'; readonly steps: number }
  | { readonly type: 'violated'; readonly detail: string; readonly steps: number }
  /** The budget was used up. To be taken for a failure: it proves nothing. */
  | { readonly type: 'undecided'; readonly detail: string; readonly steps: number };

export const stepsMaxDefault = 300_000_000;

/**
 * Is there an order of the operations on one object, each at some moment between its call and its
 * answer, in which every answer is right? The search of Wing and Gong ("Testing and verifying
 * concurrent objects", 1993) with the memory of Lowe ("Testing for linearizability", 2017): what
 * was tried in vain is not tried again. Objects that have nothing to do with each other are judged
 * alone.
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
  const budget = `no verdict after ${stepsMax} steps, which is all that this search may take; `;
  return { type, steps, detail: (type === 'undecided' ? budget : '') + search.whereStuck };
}

/** An event of the history in a linked list; calls and answers that are placed are taken out. */
type Node = {
  readonly place: number;
  readonly at: number;
  readonly isCall: boolean;
  /** Of a call: its answer, if there is one. */
  answer: Node | undefined;
  previous: Node | undefined;
  next: Node | undefined;
};

type Choice<State> = { readonly stateBefore: State } & (
  | {
      readonly type: 'operation';
      readonly call: Node;
      /** It forbids nothing: what cannot be done behind it cannot be done without it. */
      readonly isFree: boolean;
    }
  /** What happened by itself, in the order in which the kind tells of it. */
  | { readonly type: 'byItself'; readonly place: number }
);

/** Depth first: places one operation after the other, and takes the last one back when stuck. */
class Search<State, Operation> {
  steps = 0;
  readonly #kind: Kind<State, Operation>;
  readonly #operations: readonly Timed<Operation>[];
  readonly #stepsMax: number;
  readonly #head: Node;
  readonly #choices: Choice<State>[] = [];
  readonly #placed: Uint32Array;
  readonly #hashes: Int32Array;
  /** Sets of placed operations, with the state that they led to, from which nothing was found. */
  readonly #tried = new Map<string, Uint32Array[]>();
  #hash = 0;
  #state: State;
  /** Answered operations that have no place yet. */
  #missing: number;
  /** The next answer of those. */
  #beforeMs = 0;
  /** How far it got at best. */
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
      // The answer of an operation without a place, or the end: time may help, or was wrong before.
      this.#noteHowFar(node);
      if (this.#letHappen(0)) {
        node = this.#fromTheFirst();
        continue;
      }
      const next = this.#goBack();
      if (next === 'nowhere') return 'violated';
      node = next;
    }
    return 'linearizable';
  }

  /** The operation that has no place even where it got furthest. */
  get whereStuck(): string {
    const { missing, node, state } = this.#best ?? { missing: this.#missing, state: this.#state };
    const answered = this.#operations.filter(({ returnedAt }) => returnedAt !== undefined).length;
    const stuck = node && this.#operations[node.place];
    const of = `${answered - missing} of ${answered} answers have a place in the best order`;
    if (stuck === undefined) return of;
    return (
      `${of}; behind them is no place for: ${this.#kind.tell(stuck.operation)} (called at ` +
      `${stuck.calledAt}, answered at ${stuck.returnedAt}), where the state is: ` +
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

  /** Lets the operation happen next, if that is possible and was not tried before. */
  #place(call: Node): boolean {
    const timed = this.#operations[call.place];
    if (timed === undefined) return false;
    const after = this.#kind.step(this.#state, timed, this.#beforeMs);
    if (after === undefined) return false;
    const isSame = after === this.#state || this.#textOf(after) === this.#textOf(this.#state);
    const isAnswered = timed.returnedAt !== undefined;
    // What changes nothing, and was not answered, need not have happened.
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

  /** The first thing, from a place on, that may happen by itself and was not tried before. */
  #letHappen(from: number): boolean {
    const all = this.#kind.byItself(this.#state, this.#beforeMs);
    for (let place = from; place < all.length; place += 1) {
      const after = all[place] as State;
      if (!this.#isNew(after)) continue;
      this.#choices.push({ type: 'byItself', place, stateBefore: this.#state });
      this.#state = after;
      return true;
    }
    return false;
  }

  /** Undoes what was chosen last, and tells where to go on looking. */
  #goBack(): Node | undefined | 'nowhere' {
    for (let choice = this.#choices.pop(); choice !== undefined; choice = this.#choices.pop()) {
      this.#state = choice.stateBefore;
      if (choice.type === 'operation') {
        this.#takeBack(choice.call);
        this.#fromTheFirst();
        if (!choice.isFree) return choice.call.next;
      } else if (this.#letHappen(choice.place + 1)) return this.#fromTheFirst();
    }
    return 'nowhere';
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

/** Calls and answers in the order of their times; at one time, calls first. */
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

/** The reverse of `takeOut`, in the reverse order: each node still knows its neighbours. */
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

/** A number for each place, so that the hash of a set is the exclusive or of its members. */
function hashesFor(count: number): Int32Array {
  const hashes = new Int32Array(count);
  let value = 0x9e3779b9 | 0;
  for (let place = 0; place < count; place += 1) {
    value = (Math.imul(value ^ (value >>> 15), 0x85ebca6b) + 0x6d2b79f5) | 0;
    hashes[place] = value ^ (value >>> 13);
  }
  return hashes;
}
