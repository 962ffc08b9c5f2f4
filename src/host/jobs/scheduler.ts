import type { Calendar } from '../../common/platform/calendar.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { ClockStep } from '../../machines/runtime/log-clock.ts';
import {
  occurrencesPerFireMax,
  type SchedulesState,
  schedules,
  schedulesSlot,
} from '../../machines/schedules/machine.ts';
import { nextOccurrence, occurrencesBetween } from '../../machines/schedules/occurrences.ts';
import type { ScheduleRecord } from '../../machines/schedules/schedule.ts';
import type { HostContext } from '../core/host-context.ts';
import type { Timekeeper } from '../time/timekeeper.ts';

/**
 * A scheduled run that is overdue by more than this counts as missed, as after an outage or a clock
 * step.
 */
const missedAfterMs = 10_000;
/** Delay before retrying when the proposal is rejected or the queue is full. */
const retryDelayMs = 1000;
/** Maximum timer delay, so that changes of the wall clock are noticed. */
const timerDelayMaxMs = 60_000;

type ClockSteps = Pick<Timekeeper, 'isStepPending' | 'lastStep'>;

/**
 * On the leader, proposes a schedule's job when it is due by the leader's wall clock. The time of
 * the last run is replicated, so each run happens once even if two leaders propose it.
 */
export class Scheduler {
  readonly #context: HostContext;
  readonly #calendar: Calendar;
  readonly #clockSteps: ClockSteps;
  #lastScannedStep: ClockStep | undefined;
  /**
   * Caches the next due time of each schedule. Changing a schedule replaces its record, which
   * invalidates the cached time.
   */
  readonly #nextRunCache = new WeakMap<ScheduleRecord, number>();
  /** Schedules that were recently fired without effect, for example because the queue is full. */
  #recentlyFiredSchedules = new WeakSet<ScheduleRecord>();
  #nextScanAtMs = Number.POSITIVE_INFINITY;
  #lastScannedSchedules: SchedulesState['schedules'] | undefined;
  #isProposalInFlight = false;
  #cancelTimer: (() => void) | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, calendar: Calendar, clockSteps: ClockSteps) {
    this.#context = context;
    this.#calendar = calendar;
    this.#clockSteps = clockSteps;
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
    const { schedules: allSchedules } = states[schedulesSlot.name] as SchedulesState;
    const isReadyLeader = host.view().role === 'leader' && level >= schedules.since;
    if (!isReadyLeader || allSchedules.size === 0 || this.#isProposalInFlight) {
      this.#lastScannedSchedules = undefined;
      return;
    }
    const nowMs = host.wallNow();
    const { lastStep } = this.#clockSteps;
    const isUnchanged =
      allSchedules === this.#lastScannedSchedules && lastStep === this.#lastScannedStep;
    if (isUnchanged && nowMs < this.#nextScanAtMs) return;
    // The schedules are still dated by the old clock, so the step would look like an outage.
    if (this.#clockSteps.isStepPending) {
      this.#setTimer(retryDelayMs);
      return;
    }
    this.#lastScannedStep = lastStep;
    this.#lastScannedSchedules = allSchedules;
    // A schedule adds jobs, so it waits for disk space as clients do. It then applies `missed`.
    if (host.view().listFullDisks(0, host.now()).length > 0) {
      this.#sleepUntil(nowMs + retryDelayMs, nowMs);
      return;
    }
    let nextRunAtMs = Number.POSITIVE_INFINITY;
    for (const [, schedule] of allSchedules.entries()) {
      const runAtMs = this.#recentlyFiredSchedules.has(schedule)
        ? nowMs + retryDelayMs
        : this.#getNextRunAtMs(schedule);
      if (runAtMs <= nowMs) {
        this.#fireSchedule(schedule, nowMs);
        return;
      }
      nextRunAtMs = Math.min(nextRunAtMs, runAtMs);
    }
    this.#sleepUntil(nextRunAtMs, nowMs);
  }

  #getNextRunAtMs(schedule: ScheduleRecord): number {
    const cachedRunAtMs = this.#nextRunCache.get(schedule);
    if (cachedRunAtMs !== undefined) return cachedRunAtMs;
    const { timing, throughMs } = schedule;
    const nextRunAtMs =
      nextOccurrence(timing, throughMs, this.#calendar) ?? Number.POSITIVE_INFINITY;
    this.#nextRunCache.set(schedule, nextRunAtMs);
    return nextRunAtMs;
  }

  #fireSchedule(schedule: ScheduleRecord, nowMs: number): void {
    const { id, timing, missed, throughMs } = schedule;
    this.#recentlyFiredSchedules.add(schedule);
    const occurrencesMax = missed === 'all' ? occurrencesPerFireMax : 1;
    const runTimesMs = occurrencesBetween(
      timing,
      { throughMs, nowMs },
      occurrencesMax,
      this.#calendar,
    );
    const lastRunAtMs = runTimesMs.at(-1) ?? nowMs;
    const isSkipped = missed === 'skip' && nowMs - lastRunAtMs > missedAfterMs;
    this.#propose({
      op: 'schedules.fire',
      id,
      slotsMs: isSkipped ? [] : this.#mergeSteppedOver(runTimesMs),
      throughMs: lastRunAtMs,
    });
  }

  /** Of the times that the last step of the clock jumped over, keeps only the latest. */
  #mergeSteppedOver(timesMs: readonly number[]): readonly number[] {
    const { fromMs = 0, toMs = 0 } = this.#clockSteps.lastStep ?? {};
    const latestMs = timesMs.findLast(atMs => atMs <= toMs) ?? 0;
    return timesMs.filter(atMs => atMs <= fromMs || atMs >= latestMs);
  }

  #propose(operation: {
    readonly op: 'schedules.fire';
    readonly id: string;
    readonly slotsMs: readonly number[];
    readonly throughMs: number;
  }): void {
    const { requests } = this.#context;
    const tick = { type: 'tick', idempotencyMaxBytes: undefined, operations: [operation] } as const;
    this.#isProposalInFlight = true;
    const clearInFlight = (): void => {
      this.#isProposalInFlight = false;
    };
    requests.propose([encodeCommand(tick)], result => {
      if (result.type === 'appended') requests.appliedAt(result.position, clearInFlight);
      else {
        clearInFlight();
        this.#setTimer(retryDelayMs);
      }
    });
  }

  #sleepUntil(atMs: number, nowMs: number): void {
    this.#nextScanAtMs = atMs;
    this.#setTimer(Math.min(timerDelayMaxMs, Math.max(1, atMs - nowMs)));
  }

  #setTimer(delayMs: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#context.timers.after(delayMs, () => {
      this.#cancelTimer = undefined;
      this.#lastScannedSchedules = undefined;
      this.#recentlyFiredSchedules = new WeakSet();
      this.#scanSchedules();
    });
  }
}
