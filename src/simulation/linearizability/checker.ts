/** A client operation with its call and return times. */
export type Timed<Operation> = {
  readonly calledAt: number;
  /**
   * When the client got the response. If undefined, the operation may have taken effect at any time
   * after the call, or never.
   */
  readonly returnedAt: number | undefined;
  readonly operation: Operation;
};

/** The sequential specification against which a history is checked. */
export type Specification<State, Operation> = {
  readonly initial: State;
  /**
   * Returns the state after the operation, or undefined if its result is impossible in this state.
   * The operation takes effect by `earliestReturnMs`, the earliest return that is not yet
   * linearized.
   */
  step(state: State, timedOperation: Timed<Operation>, earliestReturnMs: number): State | undefined;
  /**
   * Returns the states reachable by `earliestReturnMs` without a client operation, such as by lease
   * expiry.
   */
  spontaneousSteps(state: State, earliestReturnMs: number): readonly State[];
  /**
   * Returns whether the operation, given its result, changes no state. Linearizing such an
   * operation as early as possible rules out no order. Rewriting the current value is not
   * read-only, because the same write could restore that value if linearized later.
   */
  isReadOnly(operation: Operation): boolean;
  /**
   * Returns a memoization key that is equal for equivalent states. Anything it omits must be
   * determined by the set of linearized operations, regardless of their order.
   */
  stateKey(state: State): string;
  describe(operation: Operation): string;
};

export type HistoryVerdict =
  | { readonly type: 'linearizable'; readonly steps: number }
  | { readonly type: 'violated'; readonly detail: string; readonly steps: number }
  /** The search reached its step limit. Callers must treat this as a failure. */
  | { readonly type: 'undecided'; readonly detail: string; readonly steps: number };

export const defaultStepsMax = 300_000_000;

/**
 * Checks whether the history of one object is linearizable. Uses the search of Wing and Gong
 * ("Testing and verifying concurrent objects", 1993) with the memoization of Lowe ("Testing for
 * linearizability", 2017). Check independent objects separately.
 */
export function checkLinearizability<State, Operation>(
  spec: Specification<State, Operation>,
  operations: readonly Timed<Operation>[],
  stepsMax = defaultStepsMax,
): HistoryVerdict {
  const search = new LinearizationSearch(spec, operations, stepsMax);
  const type = search.run();
  const { steps } = search;
  if (type === 'linearizable') return { type, steps };
  const stepLimitMessage = `no verdict within the limit of ${stepsMax} search steps; `;
  return {
    type,
    steps,
    detail: (type === 'undecided' ? stepLimitMessage : '') + search.failureDetail,
  };
}

/** A call or return event in a linked list. The events of linearized operations are unlinked. */
type EventNode = {
  readonly index: number;
  readonly at: number;
  readonly isCall: boolean;
  /** For a call event, the matching return event, if any. */
  returnEvent: EventNode | undefined;
  previous: EventNode | undefined;
  next: EventNode | undefined;
};

type SearchChoice<State> = { readonly stateBefore: State } & (
  | {
      readonly type: 'operation';
      readonly call: EventNode;
      /**
       * Whether the operation is read-only, so that backtracking need not try alternatives to it.
       */
      readonly isReadOnly: boolean;
    }
  /**
   * A state change without a client operation, such as a lease expiry. `index` is its position in
   * the result of `spontaneousSteps`.
   */
  | { readonly type: 'spontaneous'; readonly index: number }
);

/** A depth-first search that linearizes one operation at a time and backtracks when stuck. */
class LinearizationSearch<State, Operation> {
  steps = 0;
  readonly #spec: Specification<State, Operation>;
  readonly #operations: readonly Timed<Operation>[];
  readonly #stepsMax: number;
  readonly #head: EventNode;
  readonly #choices: SearchChoice<State>[] = [];
  readonly #linearizedBitset: Uint32Array;
  readonly #operationHashes: Int32Array;
  /** The visited combinations of a state and a set of linearized operations. */
  readonly #visitedStates = new Map<string, Uint32Array[]>();
  #linearizedSetHash = 0;
  #state: State;
  /** The number of completed operations that are not yet linearized. */
  #unlinearizedCount: number;
  /** The earliest return time among the operations that are not yet linearized. */
  #earliestReturnMs = 0;
  /** The furthest point that the search reached, for the failure message. */
  #furthestProgress:
    | { unlinearizedCount: number; node: EventNode | undefined; state: State }
    | undefined;

  constructor(
    spec: Specification<State, Operation>,
    operations: readonly Timed<Operation>[],
    stepsMax: number,
  ) {
    this.#spec = spec;
    this.#operations = operations;
    this.#stepsMax = stepsMax;
    this.#state = spec.initial;
    this.#head = buildEventList(operations);
    this.#linearizedBitset = new Uint32Array(Math.ceil(operations.length / 32));
    this.#operationHashes = createHashes(operations.length);
    this.#unlinearizedCount = operations.filter(
      ({ returnedAt }) => returnedAt !== undefined,
    ).length;
  }

  run(): HistoryVerdict['type'] {
    let node = this.#restartScan();
    while (this.#unlinearizedCount > 0) {
      this.steps += 1;
      if (this.steps > this.#stepsMax) return 'undecided';
      if (node?.isCall === true) {
        node = this.#tryLinearize(node) ? this.#restartScan() : node.next;
        continue;
      }
      // No pending operation can be linearized next. Try a state change that needs no client, such
      // as a lease expiry, and otherwise backtrack.
      this.#recordProgress(node);
      if (this.#trySpontaneous(0)) {
        node = this.#restartScan();
        continue;
      }
      const next = this.#backtrack();
      if (next === 'exhausted') return 'violated';
      node = next;
    }
    return 'linearizable';
  }

  /** Describes the operation that blocks the longest partial linearization. */
  get failureDetail(): string {
    const { unlinearizedCount, node, state } = this.#furthestProgress ?? {
      unlinearizedCount: this.#unlinearizedCount,
      state: this.#state,
    };
    const completedCount = this.#operations.filter(
      ({ returnedAt }) => returnedAt !== undefined,
    ).length;
    const blockingOperation = node && this.#operations[node.index];
    const progress = `linearized ${completedCount - unlinearizedCount} of ${completedCount} completed operations`;
    if (blockingOperation === undefined) return progress;
    return (
      `${progress}; cannot linearize: ${this.#spec.describe(blockingOperation.operation)} (called at ` +
      `${blockingOperation.calledAt}, returned at ${blockingOperation.returnedAt}) in state: ${this.#stateKey(state)}`
    );
  }

  #recordProgress(node: EventNode | undefined): void {
    if (
      this.#furthestProgress !== undefined &&
      this.#furthestProgress.unlinearizedCount <= this.#unlinearizedCount
    )
      return;
    this.#furthestProgress = {
      unlinearizedCount: this.#unlinearizedCount,
      node,
      state: this.#state,
    };
  }

  #restartScan(): EventNode | undefined {
    const first = this.#head.next;
    let node = first;
    while (node?.isCall === true) node = node.next;
    this.#earliestReturnMs = node?.at ?? Number.POSITIVE_INFINITY;
    return first;
  }

  /** Linearizes the operation next, unless that is impossible or was already tried. */
  #tryLinearize(call: EventNode): boolean {
    const timedOperation = this.#operations[call.index];
    if (timedOperation === undefined) return false;
    const nextState = this.#spec.step(this.#state, timedOperation, this.#earliestReturnMs);
    if (nextState === undefined) return false;
    const isStateUnchanged =
      nextState === this.#state || this.#stateKey(nextState) === this.#stateKey(this.#state);
    const hasReturned = timedOperation.returnedAt !== undefined;
    // An operation that never returned and changes nothing can be treated as not executed.
    if (isStateUnchanged && !hasReturned) return false;
    const isReadOnly = isStateUnchanged && this.#spec.isReadOnly(timedOperation.operation);
    this.#toggleLinearized(call.index);
    if (!isReadOnly && !this.#markVisited(nextState)) {
      this.#toggleLinearized(call.index);
      return false;
    }
    this.#choices.push({ type: 'operation', call, isReadOnly, stateBefore: this.#state });
    this.#state = nextState;
    unlinkOperation(call);
    if (hasReturned) this.#unlinearizedCount -= 1;
    return true;
  }

  /**
   * Applies the next untried state change that needs no client operation, such as a lease expiry.
   * `from` is the first candidate to try.
   */
  #trySpontaneous(from: number): boolean {
    const spontaneousSteps = this.#spec.spontaneousSteps(this.#state, this.#earliestReturnMs);
    for (let index = from; index < spontaneousSteps.length; index += 1) {
      const nextState = spontaneousSteps[index] as State;
      if (!this.#markVisited(nextState)) continue;
      this.#choices.push({ type: 'spontaneous', index, stateBefore: this.#state });
      this.#state = nextState;
      return true;
    }
    return false;
  }

  /**
   * Backtracks to the latest choice with an alternative and returns the node at which to resume.
   */
  #backtrack(): EventNode | undefined | 'exhausted' {
    for (let choice = this.#choices.pop(); choice !== undefined; choice = this.#choices.pop()) {
      this.#state = choice.stateBefore;
      if (choice.type === 'operation') {
        this.#undo(choice.call);
        this.#restartScan();
        if (!choice.isReadOnly) return choice.call.next;
      } else if (this.#trySpontaneous(choice.index + 1)) return this.#restartScan();
    }
    return 'exhausted';
  }

  #undo(call: EventNode): void {
    this.#toggleLinearized(call.index);
    relinkOperation(call);
    if (call.returnEvent !== undefined) this.#unlinearizedCount += 1;
  }

  #toggleLinearized(index: number): void {
    const word = index >> 5;
    this.#linearizedBitset[word] = (this.#linearizedBitset[word] ?? 0) ^ (1 << (index & 31));
    this.#linearizedSetHash ^= this.#operationHashes[index] ?? 0;
  }

  #stateKey(state: State): string {
    return this.#spec.stateKey(state);
  }

  #markVisited(state: State): boolean {
    const key = `${this.#linearizedSetHash} ${this.#stateKey(state)}`;
    const visitedSets = this.#visitedStates.get(key);
    if (visitedSets === undefined) {
      this.#visitedStates.set(key, [this.#linearizedBitset.slice()]);
      return true;
    }
    const isSameSet = (set: Uint32Array): boolean =>
      set.every((word, index) => word === this.#linearizedBitset[index]);
    if (visitedSets.some(isSameSet)) return false;
    visitedSets.push(this.#linearizedBitset.slice());
    return true;
  }
}

/** Builds the list of call and return events in time order. Calls go first on ties. */
function buildEventList(operations: readonly Timed<unknown>[]): EventNode {
  const emptyLinks = { returnEvent: undefined, previous: undefined, next: undefined };
  const nodes: EventNode[] = [];
  for (const [index, { calledAt, returnedAt }] of operations.entries()) {
    const returnEvent: EventNode | undefined =
      returnedAt === undefined
        ? undefined
        : { ...emptyLinks, index, at: returnedAt, isCall: false };
    nodes.push({ ...emptyLinks, index, at: calledAt, isCall: true, returnEvent });
    if (returnEvent !== undefined) nodes.push(returnEvent);
  }
  nodes.sort((a, b) => a.at - b.at || Number(b.isCall) - Number(a.isCall));
  const head: EventNode = { ...emptyLinks, index: -1, at: 0, isCall: false };
  let lastNode = head;
  for (const node of nodes) {
    lastNode.next = node;
    node.previous = lastNode;
    lastNode = node;
  }
  return head;
}

function unlinkOperation(call: EventNode): void {
  unlink(call);
  if (call.returnEvent !== undefined) unlink(call.returnEvent);
}

/** Undoes `unlinkOperation` in reverse order. Unlinked nodes still point to their neighbours. */
function relinkOperation(call: EventNode): void {
  if (call.returnEvent !== undefined) link(call.returnEvent);
  link(call);
}

function unlink(node: EventNode): void {
  if (node.previous !== undefined) node.previous.next = node.next;
  if (node.next !== undefined) node.next.previous = node.previous;
}

function link(node: EventNode): void {
  if (node.next !== undefined) node.next.previous = node;
  if (node.previous !== undefined) node.previous.next = node;
}

/** Returns one Zobrist hash per operation. The hash of a set is the XOR of its members' hashes. */
function createHashes(count: number): Int32Array {
  const hashes = new Int32Array(count);
  let value = 0x9e3779b9 | 0;
  for (let index = 0; index < count; index += 1) {
    value = (Math.imul(value ^ (value >>> 15), 0x85ebca6b) + 0x6d2b79f5) | 0;
    hashes[index] = value ^ (value >>> 13);
  }
  return hashes;
}
