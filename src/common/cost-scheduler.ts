import { FairQueue } from './collections/fair-queue.ts';

/** A request that costs at most this many rows never waits. */
export const cheapMaxRows = 32;
/** A queue that has not been empty for this long is reported. */
export const reportedWaitMs = 2000;
/** Requests of one caller form separate flows if their costs differ by about this factor. */
const costClassFactor = 8;

export type ScheduledRequest = {
  /** The name of the query or the operation. */
  readonly kind: string;
  /** Names the caller, for its turns and for the operator. */
  readonly caller: string;
  readonly rows: number;
  readonly waitMaxMs: number;
};

export type SchedulerEnvironment = {
  readonly clock: { monotonicNow(): number };
  readonly timers: {
    after(delayMs: number, run: () => void): () => void;
    yieldToEventLoop(): Promise<void>;
  };
};

export type SchedulerLimits = {
  /** No request starts while the running ones cost this much. One that comes alone always starts. */
  getBudgetRows(): number;
  /** Whether a finished request still counts until the next turn of the event loop. */
  readonly isPerTurn: boolean;
  readonly waitingMax: number;
};

type Waiter = ScheduledRequest & { end(hasStarted: boolean): void };

/**
 * Bounds the expensive requests that run at once, so that any number of them leaves time for
 * heartbeats and cheap requests. Callers take turns. So do the kinds and the sizes of one caller's
 * requests, because all clients of an unsecured gateway appear as one.
 */
export class CostScheduler {
  readonly #environment: SchedulerEnvironment;
  readonly #limits: SchedulerLimits;
  #queue = new FairQueue<Waiter>();
  /** The members of `#queue` that have not timed out. */
  readonly #waiters = new Set<Waiter>();
  #waitingSinceMs = 0;
  #runningRows = 0;
  #finishedRows = 0;
  #isTurnScheduled = false;

  constructor(environment: SchedulerEnvironment, limits: SchedulerLimits) {
    this.#environment = environment;
    this.#limits = limits;
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  /** Returns whether a request may start at once. If so, call `finish` after it. */
  tryStart(rows: number): boolean {
    if (rows <= cheapMaxRows) return true;
    if (this.hasWaiters || !this.#hasRoom) return false;
    this.#runningRows += rows;
    return true;
  }

  /** Resolves to true when the request may start, or to false if it cannot wait any longer. */
  wait(request: ScheduledRequest): Promise<boolean> {
    if (this.#waiters.size >= this.#limits.waitingMax) return Promise.resolve(false);
    const { clock, timers } = this.#environment;
    if (!this.hasWaiters) {
      this.#queue = new FairQueue();
      this.#waitingSinceMs = clock.monotonicNow();
    }
    return new Promise(resolve => {
      const end = (hasStarted: boolean): void => {
        cancelTimer();
        this.#waiters.delete(waiter);
        resolve(hasStarted);
      };
      const waiter = { end, ...request };
      const { kind, caller, rows, waitMaxMs } = request;
      const cancelTimer = timers.after(waitMaxMs, () => end(false));
      const costClass = Math.floor(Math.log(rows) / Math.log(costClassFactor));
      this.#waiters.add(waiter);
      this.#queue.add(waiter, `${costClass} ${kind} ${caller}`, rows);
      this.#scheduleTurn();
    });
  }

  finish(rows: number): void {
    if (rows <= cheapMaxRows) return;
    this.#runningRows -= rows;
    if (this.#limits.isPerTurn) this.#finishedRows += rows;
    if (this.hasWaiters) this.#scheduleTurn();
  }

  /** Ends every wait with false. */
  refuseWaiters(): void {
    for (const waiter of [...this.#waiters]) waiter.end(false);
  }

  /**
   * While requests keep waiting, returns their number, and the kind and caller with the most work,
   * as in `keys.range from user report`.
   */
  findBacklog(): { readonly count: number; readonly source: string } | undefined {
    const durationMs = this.#environment.clock.monotonicNow() - this.#waitingSinceMs;
    if (!this.hasWaiters || durationMs < reportedWaitMs) return undefined;
    const rowsBySource = new Map<string, number>();
    for (const { kind, caller, rows } of this.#waiters) {
      const source = `${kind} from ${caller}`;
      rowsBySource.set(source, (rowsBySource.get(source) ?? 0) + rows);
    }
    const [[source = ''] = []] = [...rowsBySource].sort(([, a], [, b]) => b - a);
    return { count: this.#waiters.size, source };
  }

  get #hasRoom(): boolean {
    return this.#runningRows + this.#finishedRows < this.#limits.getBudgetRows();
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    void this.#environment.timers.yieldToEventLoop().then(() => this.#startWaiters());
  }

  #startWaiters(): void {
    this.#isTurnScheduled = false;
    this.#finishedRows = 0;
    while (this.#hasRoom) {
      const waiter = this.#queue.take();
      if (waiter === undefined) return;
      if (!this.#waiters.has(waiter)) continue;
      this.#runningRows += waiter.rows;
      waiter.end(true);
    }
  }
}
