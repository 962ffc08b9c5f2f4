import { nextTurn, system, type Timer } from '../../../common/platform/system.ts';
import type { HandlerScope } from './handler-scope.ts';
import { ObservedPromise } from './observed-promise.ts';

/** How long a handler that awaits something other than its context has to reach its next step. */
export const otherWorkGraceMs = 200;

type Turn = () => Promise<void>;

/**
 * Settles the promises of one run of a handler in an order that depends only on the stored steps.
 * Each gets an event-loop iteration, in which the handler makes its next calls.
 *
 * Calls such as `log` store no outcome, so they come first, in the order in which they were awaited.
 * Their duration thus decides no race. The outcomes of steps follow by their stored `order`.
 */
export class TurnQueue {
  /** The number of outcomes that the handler has got, and the highest order among them. */
  outcomeCount = 0;
  highestOrder = 0;
  /** Resolves once the handler has reacted to everything in the queue. */
  drained: Promise<void> = Promise.resolve();
  isDraining = false;
  readonly #scope: HandlerScope;
  readonly #calls: Turn[] = [];
  /** Sorted by descending order, unless `#isSorted` is false. */
  readonly #outcomes: { readonly order: number; readonly turn: Turn }[] = [];
  #isSorted = true;
  /** The orders of the stored outcomes that the handler has yet to get, descending. */
  #expectedOrders: number[] = [];
  #graceTimer: Timer | undefined;
  #onAdded: (() => void) | undefined;

  constructor(scope: HandlerScope) {
    this.#scope = scope;
  }

  expect(orders: readonly number[]): void {
    this.#expectedOrders = orders.toSorted((a, b) => b - a);
  }

  /** Settles like `call`, in its turn. A call that the handler does not await delays nothing. */
  addCall<Value>(call: Promise<Value>): Promise<Value> {
    call.catch(() => undefined);
    let turn: Turn | undefined;
    const settled = new Promise<Value>((resolve, reject) => {
      turn = () => call.then(resolve, reject);
    });
    const onAwaited = (): void => {
      if (turn === undefined) return;
      this.#calls.push(turn);
      turn = undefined;
      this.#wake();
    };
    return new ObservedPromise(settled, { onAwaited });
  }

  /** Calls `load` when the outcome with this order is next, and settles like it. */
  addOutcome<Value>(order: number, load: () => Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const count = (): void => {
        this.outcomeCount += 1;
        this.highestOrder = Math.max(this.highestOrder, order);
      };
      this.#outcomes.push({ order, turn: () => load().finally(count).then(resolve, reject) });
      this.#isSorted = false;
      this.#wake();
    });
  }

  #wake(): void {
    this.#onAdded?.();
    if (!this.isDraining) this.drained = this.#drain();
  }

  async #drain(): Promise<void> {
    this.isDraining = true;
    for (;;) {
      await nextTurn();
      const turn = this.#calls.shift() ?? this.#takeOutcome();
      if (turn === undefined) break;
      await turn();
    }
    this.isDraining = false;
  }

  #takeOutcome(): Turn | undefined {
    if (!this.#isSorted) this.#outcomes.sort((a, b) => b.order - a.order);
    this.#isSorted = true;
    const next = this.#outcomes.at(-1);
    if (next === undefined) return undefined;
    if (next.order > (this.#expectedOrders.at(-1) ?? next.order))
      return () => this.#awaitExpected();
    system.clearTimeout(this.#graceTimer);
    this.#graceTimer = undefined;
    this.#expectedOrders.pop();
    this.#outcomes.pop();
    return next.turn;
  }

  /**
   * An earlier run got another outcome first. The handler may be on its way to that step, as when it
   * waits for a lock. If it does not arrive, an edit has removed the step.
   */
  #awaitExpected(): Promise<void> {
    this.#graceTimer ??= system.setTimeout(() => {
      this.#graceTimer = undefined;
      const { requestCount, heldLock } = this.#scope;
      // A handler that holds a lock may be waiting for itself.
      if (requestCount === 0 || heldLock !== undefined) this.#expectedOrders = [];
      this.#wake();
    }, otherWorkGraceMs);
    return new Promise(resolve => {
      this.#onAdded = resolve;
    });
  }
}
