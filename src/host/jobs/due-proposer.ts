import { MinHeap } from '../../common/collections/min-heap.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { Steps } from '../../common/steps.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { HostContext } from '../core/host-context.ts';
import { encodeTick } from './commands.ts';
import { DueIndex, type DueRow } from './due-index.ts';

/** A round ends when its operations add this many jobs. One round is in flight at a time. */
export const jobsPerRoundMax = 500;
/** Shortest delay before a row is proposed again after a refusal. */
const retryDelayMs = 1000;
/** Each retry is a log entry, so the delay grows with the number of rows that wait for one. */
export const retriesPerSecondMax = 500;
/** Maximum timer delay, so that changes of the wall clock are noticed. */
const timerDelayMaxMs = 60_000;
/** The two clocks are read at different times, which must not reset the timer at every entry. */
const timerToleranceMs = 2;

/** The due time of a row that this server cannot evaluate. It is never reached. */
export const unknownDueMs = Number.MAX_VALUE;

export type Proposal = { readonly operation: Operation; readonly jobCount: number };

/** A replicated table whose rows add jobs when they are due. */
export type DueTable<Row extends object> = {
  getRows(): PersistentMap<Row>;
  /** The clock of the due times. */
  now(): number;
  /** Returns Infinity if the row is never due. It is called once for each version of a row. */
  findDueMs(row: Row): number;
  /** Whether nothing may be proposed now. */
  isHeld(): boolean;
  /** Builds the operation for a due row. Unless it is refused, it must replace or remove the row. */
  prepare(item: Pick<DueRow<Row>, 'row' | 'isRefused'>): Steps<Proposal>;
};

export type LateRow = { readonly lateMs: number; readonly isRefused: boolean };

type Prepared<Row> = { readonly item: DueRow<Row>; readonly operation: Operation };

/**
 * On the leader, proposes the operations of a table's due rows: the most overdue first, and many in
 * one entry. It works in time slices.
 *
 * The operations of an entry are atomic, so one that is refused, as for a full queue, undoes the
 * others. All of them are then repeated at once, each in an entry of its own.
 */
export class DueProposer<Row extends object> {
  readonly #context: HostContext;
  readonly #table: DueTable<Row>;
  /** Undefined unless this server leads. */
  #index: DueIndex<Row> | undefined;
  #leadsSinceMs = 0;
  /** Rows that wait to be proposed again, by monotonic time. */
  readonly #retries = new MinHeap<DueRow<Row>>();
  /** The row whose preparation continues in the next slice. */
  #preparing: { readonly item: DueRow<Row>; readonly steps: Steps<Proposal> } | undefined;
  #inFlightCount = 0;
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, table: DueTable<Row>) {
    this.#context = context;
    this.#table = table;
  }

  start(): void {
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#update());
  }

  stop(): void {
    this.#unsubscribe();
    this.#reset();
  }

  /** Lists the overdue rows. Time before this server's election does not count. */
  listLateRows(): LateRow[] {
    const { host } = this.#context;
    if (this.#index === undefined || host.view().role !== 'leader') return [];
    const nowMs = this.#table.now();
    const ledMs = host.now() - this.#leadsSinceMs;
    return this.#index
      .listDueBefore(nowMs)
      .map(({ dueMs, isRefused }) => ({ lateMs: Math.min(ledMs, nowMs - dueMs), isRefused }));
  }

  /** Counts the rows with `unknownDueMs`. */
  countUnknownRows(): number {
    const rows = this.#index?.listDueBefore(Number.POSITIVE_INFINITY) ?? [];
    return rows.filter(({ dueMs }) => dueMs === unknownDueMs).length;
  }

  readonly #work = (): void => this.#index && this.#update(true);

  #update(isAdmitted = false): void {
    const { host, timers } = this.#context;
    if (host.view().role !== 'leader') {
      if (this.#index !== undefined) this.#reset();
      return;
    }
    const rows = this.#table.getRows();
    if (this.#index === undefined) {
      if (rows.size === 0) return;
      this.#index = new DueIndex(rows, row => this.#table.findDueMs(row));
      this.#leadsSinceMs = host.now();
    }
    const index = this.#index;
    index.follow(rows);
    this.#releaseRetries(index);
    if (!isAdmitted && this.#findDelayMs() <= 0) {
      timers.scheduler.wake(this.#work, 'schedules');
      return;
    }
    if (!index.isComplete) index.fill(() => timers.scheduler.isOver);
    if (this.#isRoundDue(index) && !this.#isHeld()) this.#propose(this.#prepareRound(index));
    this.#sleep();
  }

  #isRoundDue({ first }: DueIndex<Row>): boolean {
    return this.#inFlightCount === 0 && first !== undefined && first.dueMs <= this.#table.now();
  }

  /** The operations add jobs, so they wait for disk space as clients do. */
  #isHeld(): boolean {
    const { host } = this.#context;
    return this.#table.isHeld() || host.view().listFullDisks(0, host.now()).length > 0;
  }

  #releaseRetries(index: DueIndex<Row>): void {
    while ((this.#retries.firstKey ?? Number.POSITIVE_INFINITY) <= this.#context.host.now()) {
      const item = this.#retries.removeFirst();
      if (item !== undefined) index.enqueue(item);
    }
  }

  #prepareRound(index: DueIndex<Row>): Prepared<Row>[] {
    const { scheduler } = this.#context.timers;
    const nowMs = this.#table.now();
    const round: Prepared<Row>[] = [];
    let jobCount = 0;
    do {
      // A long preparation would never end if every more overdue row restarted it.
      if (this.#preparing !== undefined && !index.has(this.#preparing.item))
        this.#preparing = undefined;
      const item = this.#preparing?.item ?? index.first;
      if (item === undefined || item.dueMs > nowMs) {
        this.#preparing = undefined;
        break;
      }
      this.#preparing ??= { item, steps: this.#table.prepare(item) };
      const step = this.#preparing.steps.next();
      if (step.done !== true) continue;
      this.#preparing = undefined;
      index.dequeue(item);
      round.push({ item, operation: step.value.operation });
      jobCount += Math.max(1, step.value.jobCount);
    } while (jobCount < jobsPerRoundMax && !scheduler.isOver);
    return round;
  }

  #propose(round: readonly Prepared<Row>[]): void {
    const { requests } = this.#context;
    const entries = [
      round.filter(({ item }) => !item.isIsolated),
      ...round.filter(({ item }) => item.isIsolated).map(prepared => [prepared]),
    ].filter(({ length }) => length > 0);
    if (entries.length === 0) return;
    const payloads = entries.map(entry => encodeTick(...entry.map(({ operation }) => operation)));
    this.#inFlightCount = entries.length;
    let resultCount = 0;
    requests.propose(payloads, result => {
      const items = (entries[resultCount] ?? []).map(({ item }) => item);
      resultCount += 1;
      if (result.type !== 'appended') this.#finishEntry(items, false);
      else requests.appliedAt(result.position, isApplied => this.#finishEntry(items, isApplied));
    });
  }

  #finishEntry(items: readonly DueRow<Row>[], isApplied: boolean): void {
    this.#inFlightCount -= 1;
    const index = this.#index;
    if (index === undefined) return;
    index.follow(this.#table.getRows());
    for (const item of items.filter(candidate => index.has(candidate))) {
      item.isIsolated ||= isApplied;
      item.isRefused ||= isApplied && items.length === 1;
      if (isApplied && items.length > 1) index.enqueue(item);
      else this.#retryLater(item);
    }
    // An applied entry is followed by an update.
    if (!isApplied) this.#sleep();
  }

  #retryLater(item: DueRow<Row>): void {
    const delayMs = Math.max(retryDelayMs, (1000 * this.#retries.size) / retriesPerSecondMax);
    this.#retries.insert(this.#context.host.now() + delayMs, item);
  }

  #sleep(): void {
    const { host, timers } = this.#context;
    const delayMs = this.#findDelayMs();
    if (delayMs === Number.POSITIVE_INFINITY) return;
    const boundedMs = Math.min(timerDelayMaxMs, Math.max(0, delayMs));
    const atMs = host.now() + boundedMs;
    if (boundedMs > 0 && this.#timer !== undefined && this.#timer.atMs < atMs + timerToleranceMs)
      return;
    this.#timer?.cancel();
    const cancel = timers.after(boundedMs, () => {
      this.#timer = undefined;
      this.#update();
    });
    this.#timer = { atMs, cancel };
  }

  /** Returns the time until there is work that no applied entry announces. */
  #findDelayMs(): number {
    const never = Number.POSITIVE_INFINITY;
    if (this.#index === undefined) return never;
    if (!this.#index.isComplete) return 0;
    if (this.#inFlightCount > 0) return never;
    const untilDueMs = (this.#index.first?.dueMs ?? never) - this.#table.now();
    if (untilDueMs <= 0 && this.#isHeld()) {
      this.#preparing = undefined;
      return retryDelayMs;
    }
    return Math.min(untilDueMs, (this.#retries.firstKey ?? never) - this.#context.host.now());
  }

  #reset(): void {
    this.#index = undefined;
    this.#preparing = undefined;
    this.#retries.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
