import type { ConditionReport } from '../conditions/condition.ts';
import { FairQueue } from './fair-queue.ts';
import { toQueueKey } from './scheduler.ts';

/** A request that costs at most this many rows never waits. */
export const cheapMaxRows = 32;
/** A queue that has not been empty for this long is reported. */
export const reportedWaitMs = 2000;

export type ScheduledRequest = {
  /** The name of the query or the operation. */
  readonly kind: string;
  /** Names the caller, for its turns and for the operator. */
  readonly caller: string;
  readonly rows: number;
  readonly waitMaxMs: number;
};

type Environment = {
  readonly clock: { monotonicNow(): number };
  readonly timers: {
    after(delayMs: number, run: () => void): () => void;
    yieldToEventLoop(): Promise<void>;
  };
};

export type CostLimits = {
  /** No request starts while the running ones cost this much. One that comes alone always starts. */
  getBudgetRows(): number;
  /** Whether a finished request still counts until the next iteration of the event loop. */
  readonly isPerIteration: boolean;
  readonly waitingMax: number;
};

type Waiter = ScheduledRequest & { end(hasStarted: boolean): void };

/**
 * Bounds the expensive requests that run at once, so that any number of them leaves time for
 * heartbeats and cheap requests. Callers take turns. So do the kinds and the sizes of one caller's
 * requests, because all clients of an unsecured gateway appear as one.
 */
export class CostLimiter {
  readonly #environment: Environment;
  readonly #limits: CostLimits;
  readonly #waiting = new FairQueue(() => new Set<Waiter>());
  readonly #waiters = new Set<Waiter>();
  #waitingSinceMs = 0;
  #runningRows = 0;
  #finishedRows = 0;
  #isTurnScheduled = false;

  constructor(environment: Environment, limits: CostLimits) {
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
    if (!this.hasWaiters) this.#waitingSinceMs = clock.monotonicNow();
    return new Promise(resolve => {
      const end = (hasStarted: boolean): void => {
        cancelTimer();
        this.#waiters.delete(waiter);
        queue.delete(waiter);
        resolve(hasStarted);
      };
      const waiter = { end, ...request };
      const { kind, caller, rows, waitMaxMs } = request;
      const cancelTimer = timers.after(waitMaxMs, () => end(false));
      const queue = this.#waiting.open(`${toQueueKey(rows)} ${kind} ${caller}`, rows).add(waiter);
      this.#waiters.add(waiter);
      this.#scheduleTurn();
    });
  }

  finish(rows: number): void {
    if (rows <= cheapMaxRows) return;
    this.#runningRows -= rows;
    if (this.#limits.isPerIteration) this.#finishedRows += rows;
    // Only a turn forgets finished requests. Without an early one, steady traffic would keep waiting.
    const isTurnDue =
      this.#finishedRows > 0 && 4 * this.#finishedRows >= this.#limits.getBudgetRows();
    if (this.hasWaiters || isTurnDue) this.#scheduleTurn();
  }

  /** Ends every wait with false. */
  refuseWaiters(): void {
    for (const waiter of [...this.#waiters]) waiter.end(false);
  }

  /** While requests keep waiting, reports the kind and the caller with the most work. */
  listConditions(server: string, noun: string, remedy: string): ConditionReport[] {
    const durationMs = this.#environment.clock.monotonicNow() - this.#waitingSinceMs;
    if (!this.hasWaiters || durationMs < reportedWaitMs) return [];
    const rowsBySource = new Map<string, number>();
    for (const { kind, caller, rows } of this.#waiters) {
      const source = `${kind} from ${caller}`;
      rowsBySource.set(source, (rowsBySource.get(source) ?? 0) + rows);
    }
    const [[source = ''] = []] = [...rowsBySource].sort(([, a], [, b]) => b - a);
    const cause = `${server} is delaying ${this.#waiters.size} expensive ${noun}, mainly ${source}`;
    return [{ code: 'overloaded', cause, remedy }];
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
      const [waiter, next] = this.#waiting.first ?? [];
      if (waiter === undefined) return;
      this.#runningRows += waiter.rows;
      waiter.end(true);
      this.#waiting.charge(next?.rows);
    }
  }
}
