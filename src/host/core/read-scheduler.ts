import { FairQueue } from '../../common/collections/fair-queue.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Clock, Timers } from './environment.ts';

/** A read that costs at most this many rows never waits. */
export const cheapReadMaxRows = 32;
/** The rows that other reads may cost between two turns of the event loop: about 10 ms. */
export const rowsPerTurn = 10_000;
export const waitingReadsMax = 10_000;
/** A read that waits this long is reported. */
const reportedWaitMs = 2000;
/** Reads of one caller form separate flows if their costs differ by about this factor. */
const costClassFactor = 8;

export type ScheduledRead = {
  readonly query: string;
  /** Names the caller, for its turns and for the operator. */
  readonly caller: string;
  readonly rows: number;
  readonly waitMaxMs: number;
};

type Waiter = ScheduledRead & { readonly sinceMs: number; end(hasStarted: boolean): void };

/**
 * Spreads expensive reads over turns of the event loop, so that any number of them leaves time for
 * heartbeats and cheap requests. Callers take turns. So do the cheaper and the more expensive reads
 * of one caller, because all clients of an unsecured gateway appear as one.
 */
export class ReadScheduler {
  readonly #context: { readonly clock: Clock; readonly timers: Timers };
  readonly #queue = new FairQueue<Waiter>();
  /** The members of `#queue` that have not timed out, oldest first. */
  readonly #waiters = new Set<Waiter>();
  /** Started reads can wait at the read barrier and then run together, so they count until they end. */
  #runningRows = 0;
  #finishedRows = 0;
  #isTurnScheduled = false;

  constructor(context: { readonly clock: Clock; readonly timers: Timers }) {
    this.#context = context;
  }

  /** Returns whether a read may start at once. If so, call `finish` after it. */
  tryStart(rows: number): boolean {
    if (rows <= cheapReadMaxRows) return true;
    if (this.#queue.size > 0 || !this.#hasRoom) return false;
    this.#runningRows += rows;
    return true;
  }

  /** Resolves to true when the read may start, or to false if it cannot wait any longer. */
  wait(read: ScheduledRead): Promise<boolean> {
    if (this.#queue.size >= waitingReadsMax) return Promise.resolve(false);
    const { clock, timers } = this.#context;
    return new Promise(resolve => {
      const end = (hasStarted: boolean): void => {
        cancelTimer();
        this.#waiters.delete(waiter);
        resolve(hasStarted);
      };
      const waiter = { end, sinceMs: clock.monotonicNow(), ...read };
      const cancelTimer = timers.after(read.waitMaxMs, () => end(false));
      const costClass = Math.floor(Math.log(read.rows) / Math.log(costClassFactor));
      this.#waiters.add(waiter);
      this.#queue.add(waiter, `${costClass} ${read.caller}`, read.rows);
      this.#scheduleTurn();
    });
  }

  finish(rows: number): void {
    if (rows <= cheapReadMaxRows) return;
    this.#runningRows -= rows;
    this.#finishedRows += rows;
    if (this.#queue.size > 0) this.#scheduleTurn();
  }

  /** Names the caller and the query with the most waiting work, while a read has waited long. */
  listConditions(server: string): ConditionReport[] {
    const [oldest] = this.#waiters;
    if (oldest === undefined) return [];
    if (this.#context.clock.monotonicNow() - oldest.sinceMs < reportedWaitMs) return [];
    const rowsBySource = new Map<string, number>();
    for (const { query, caller, rows } of this.#waiters) {
      const source = `${query} from ${caller}`;
      rowsBySource.set(source, (rowsBySource.get(source) ?? 0) + rows);
    }
    const [[source] = []] = [...rowsBySource].sort(([, a], [, b]) => b - a);
    const cause = `${server} is delaying ${this.#waiters.size} expensive reads, mainly ${source}`;
    const remedy = 'Make that client read smaller pages or ranges, or fewer at once.';
    return [{ code: 'overloaded', cause, remedy }];
  }

  get #hasRoom(): boolean {
    return this.#runningRows + this.#finishedRows < rowsPerTurn;
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    void this.#context.timers.yieldToEventLoop().then(() => this.#startReads());
  }

  #startReads(): void {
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
