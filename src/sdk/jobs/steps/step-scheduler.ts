import { timerMaxMs } from '../../../common/types.ts';

/**
 * A handler that has got an outcome since it last awaited a wait may be past that wait, as after
 * `Promise.race`. It has this long to go on before the job is suspended.
 */
const unclearWaitGraceMs = 200;

export type Wait = { readonly key: string; isAwaited: boolean };
type Delivery = { readonly order: number; readonly deliver: () => void };

/**
 * Decides when one run of a handler gets the outcome of each step, and when it can only wait. A
 * suspended run is abandoned with its promises pending, so no `catch` or `finally` sees it.
 */
export class StepScheduler {
  /** Resolves with the keys of the waiting steps once the handler cannot go on. */
  readonly blocked: Promise<string[]>;
  /** The number of outcomes that the handler has got. */
  turn = 0;
  /** Whether no further step may start. */
  isStopped = false;
  isSuspended = false;
  #onBlocked: (keys: string[]) => void = () => undefined;
  #onIdle: (() => void) | undefined;
  /** The number of calls that are neither waiting nor finished. */
  #activeCount = 0;
  readonly #waits = new Map<Wait, NodeJS.Timeout>();
  #hasAbandonedCall = false;
  #lastAwaitedTurn = -1;
  /** Sorted by descending order, unless `#isSorted` is false. */
  readonly #deliveries: Delivery[] = [];
  #isSorted = true;
  #isDelivering = false;
  #graceTimer: NodeJS.Timeout | undefined;

  constructor() {
    this.blocked = new Promise(resolve => {
      this.#onBlocked = resolve;
    });
  }

  /** Keeps the job from being suspended while the call runs. */
  async track<Value>(call: () => Promise<Value>): Promise<Value> {
    this.#changeActiveCount(1);
    try {
      return await call();
    } finally {
      this.#changeActiveCount(-1);
    }
  }

  /** Within `track`: pauses the call. The job may be suspended meanwhile. */
  pause(wait: Wait, ms: number): Promise<void> {
    if (this.isStopped) return this.abandon();
    return new Promise(resolve => {
      const resume = (): void => {
        this.#waits.delete(wait);
        this.#changeActiveCount(1);
        resolve();
      };
      this.#waits.set(wait, setTimeout(resume, Math.min(ms, timerMaxMs)));
      this.#changeActiveCount(-1);
    });
  }

  /** Within `track`: ends the call without an outcome. */
  abandon(): Promise<never> {
    this.#hasAbandonedCall = true;
    this.#changeActiveCount(-1);
    return new Promise(() => undefined);
  }

  markAwaited(wait: Wait): void {
    wait.isAwaited = true;
    this.#lastAwaitedTurn = this.turn;
    this.#changeActiveCount(0);
  }

  /**
   * Within `track`: resolves when the outcome with this order is next. Each gets an event-loop
   * iteration, in which the handler can ask for a stored outcome that precedes the remaining ones.
   */
  awaitTurn(order: number, load: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const deliver = (): void => {
        load()
          .then(() => {
            this.turn += 1;
          })
          .then(resolve, reject)
          .finally(() => setImmediate(() => this.#deliverNext()));
      };
      this.#deliveries.push({ order, deliver });
      this.#isSorted = false;
      if (!this.#isDelivering) setImmediate(() => this.#deliverNext());
      this.#isDelivering = true;
    });
  }

  #deliverNext(): void {
    if (!this.#isSorted) this.#deliveries.sort((a, b) => b.order - a.order);
    this.#isSorted = true;
    const next = this.#deliveries.pop();
    this.#isDelivering = next !== undefined;
    next?.deliver();
  }

  /** Ends all waits without an outcome. */
  stop(): void {
    this.isStopped = true;
    this.#hasAbandonedCall ||= this.#waits.size > 0;
    for (const timer of this.#waits.values()) clearTimeout(timer);
    this.#waits.clear();
    this.#changeActiveCount(0);
  }

  /** Stops, and resolves once the calls that have started have been recorded. */
  finish(): Promise<void> {
    this.stop();
    if (this.#activeCount === 0) return Promise.resolve();
    return new Promise(resolve => {
      this.#onIdle = resolve;
    });
  }

  #changeActiveCount(change: number): void {
    this.#activeCount += change;
    clearTimeout(this.#graceTimer);
    if (this.#activeCount > 0) return;
    this.#onIdle?.();
    // The handler first gets to react to the last outcome.
    if (this.#waits.size > 0 || this.#hasAbandonedCall) setImmediate(() => this.#checkBlocked());
  }

  #checkBlocked(): void {
    if (this.#activeCount > 0) return;
    if (this.#hasAbandonedCall) this.#onBlocked([]);
    if (![...this.#waits.keys()].some(({ isAwaited }) => isAwaited)) return;
    clearTimeout(this.#graceTimer);
    if (this.#lastAwaitedTurn === this.turn) this.#suspend();
    else this.#graceTimer = setTimeout(() => this.#suspend(), unclearWaitGraceMs);
  }

  #suspend(): void {
    this.isSuspended = true;
    this.#onBlocked([...this.#waits.keys()].map(({ key }) => key));
    this.stop();
  }
}
