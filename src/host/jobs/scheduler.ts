import type { Calendar } from '../../common/platform/calendar.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import {
  occurrencesPerFireMax,
  type SchedulesState,
  schedules,
  schedulesSlot,
} from '../../machines/schedules/machine.ts';
import { nextOccurrence, occurrencesBetween } from '../../machines/schedules/occurrences.ts';
import type { ScheduleRecord } from '../../machines/schedules/schedule.ts';
import type { HostContext } from '../core/host-context.ts';

/**
 * A scheduled run that is overdue by more than this counts as missed, as after an outage or a clock
 * jump.
 */
const missedAfterMs = 10_000;
/** Delay before retrying when the proposal is rejected or the queue is full. */
const retryMs = 1000;
/** Maximum timer delay, so that changes of the wall clock are noticed. */
const sleepMaxMs = 60_000;

/**
 * On the leader, proposes a schedule's job when it is due by the leader's wall clock. The time of
 * the last run is replicated, so each run happens once even if two leaders propose it.
 */
export class Scheduler {
  readonly #context: HostContext;
  readonly #calendar: Calendar;
  /**
   * Caches the next due time of each schedule. Changing a schedule replaces its record, which
   * invalidates the cached time.
   */
  readonly #nextSlotCache = new WeakMap<ScheduleRecord, number>();
  /** Schedules that were recently fired without effect, for example because the queue is full. */
  #recentlyFired = new WeakSet<ScheduleRecord>();
  #nextScanAtMs = Number.POSITIVE_INFINITY;
  #lastScanned: SchedulesState['schedules'] | undefined;
  #isProposed = false;
  #cancelTimer: (() => void) | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, calendar: Calendar) {
    this.#context = context;
    this.#calendar = calendar;
  }

  start(): void {
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#scanSchedules());
  }

  stop(): void {
    this.#unsubscribe();
    this.#cancelTimer?.();
  }

  /** Fires the first due schedule. Scans only if one may be due or the schedules have changed. */
  #scanSchedules(): void {
    const { host, applyLoop } = this.#context;
    const { states, level } = applyLoop.state;
    const { schedules: all } = states[schedulesSlot.name] as SchedulesState;
    const isServing = host.view().role === 'leader' && level >= schedules.since;
    if (!isServing || all.size === 0 || this.#isProposed) {
      this.#lastScanned = undefined;
      return;
    }
    const nowMs = host.wallNow();
    if (all === this.#lastScanned && nowMs < this.#nextScanAtMs) return;
    this.#lastScanned = all;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [, scheduled] of all.entries()) {
      const slotMs = this.#recentlyFired.has(scheduled)
        ? nowMs + retryMs
        : this.#getNextSlotMs(scheduled);
      if (slotMs <= nowMs) {
        this.#fireSchedule(scheduled, nowMs);
        return;
      }
      nextMs = Math.min(nextMs, slotMs);
    }
    this.#sleepUntil(nextMs, nowMs);
  }

  #getNextSlotMs(scheduled: ScheduleRecord): number {
    const cachedSlot = this.#nextSlotCache.get(scheduled);
    if (cachedSlot !== undefined) return cachedSlot;
    const { timing, throughMs } = scheduled;
    const nextMs = nextOccurrence(timing, throughMs, this.#calendar) ?? Number.POSITIVE_INFINITY;
    this.#nextSlotCache.set(scheduled, nextMs);
    return nextMs;
  }

  #fireSchedule(scheduled: ScheduleRecord, nowMs: number): void {
    const { id, timing, missed, throughMs } = scheduled;
    this.#recentlyFired.add(scheduled);
    const max = missed === 'all' ? occurrencesPerFireMax : 1;
    const slotsMs = occurrencesBetween(timing, { throughMs, nowMs }, max, this.#calendar);
    const lastMs = slotsMs.at(-1) ?? nowMs;
    const isSkipped = missed === 'skip' && nowMs - lastMs > missedAfterMs;
    this.#propose({
      op: 'schedules.fire',
      id,
      slotsMs: isSkipped ? [] : slotsMs,
      throughMs: lastMs,
    });
  }

  #propose(operation: {
    readonly op: 'schedules.fire';
    readonly id: string;
    readonly slotsMs: readonly number[];
    readonly throughMs: number;
  }): void {
    const { requests } = this.#context;
    const tick = { type: 'tick', idempotencyMaxBytes: undefined, operations: [operation] } as const;
    this.#isProposed = true;
    const finish = (): void => {
      this.#isProposed = false;
    };
    requests.propose([encodeCommand(tick)], result => {
      if (result.type === 'appended') requests.appliedAt(result.position, finish);
      else {
        finish();
        this.#setTimer(retryMs);
      }
    });
  }

  #sleepUntil(atMs: number, nowMs: number): void {
    this.#nextScanAtMs = atMs;
    this.#setTimer(Math.min(sleepMaxMs, Math.max(1, atMs - nowMs)));
  }

  #setTimer(delayMs: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#context.timers.after(delayMs, () => {
      this.#cancelTimer = undefined;
      this.#lastScanned = undefined;
      this.#recentlyFired = new WeakSet();
      this.#scanSchedules();
    });
  }
}
