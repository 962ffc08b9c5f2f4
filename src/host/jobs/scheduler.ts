import type { Calendar } from '../../common/platform/calendar.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import {
  type SchedulesState,
  schedules,
  schedulesSlot,
  slotsPerFireMax,
} from '../../machines/schedules/machine.ts';
import { slotAfter, slotsBetween } from '../../machines/schedules/occurrences.ts';
import type { Scheduled } from '../../machines/schedules/schedule.ts';
import type { HostContext } from '../core/host-context.ts';

/** A run that is later than this counts as missed, as after an outage or a clock jump. */
const punctualMs = 10_000;
/** Delay before retrying when the proposal is rejected or the queue is full. */
const retryMs = 1000;
/** Maximum timer delay, so that changes of the wall clock are noticed. */
const sleepMaxMs = 60_000;

/**
 * On the leader, proposes the jobs of schedules when they are due by its wall clock. The last fired
 * slot is replicated, so each slot fires once even if two leaders propose it.
 */
export class Scheduler {
  readonly #context: HostContext;
  readonly #calendar: Calendar;
  /** Caches the next due time of each schedule. A changed schedule is a new object. */
  readonly #next = new WeakMap<Scheduled, number>();
  /** Schedules that were recently fired without effect, for example because the queue is full. */
  #tried = new WeakSet<Scheduled>();
  #looksAtMs = Number.POSITIVE_INFINITY;
  #seen: SchedulesState['schedules'] | undefined;
  #isProposed = false;
  #callOff: (() => void) | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, calendar: Calendar) {
    this.#context = context;
    this.#calendar = calendar;
  }

  start(): void {
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#look());
  }

  stop(): void {
    this.#unsubscribe();
    this.#callOff?.();
  }

  /** Fires the first due schedule. Scans only if one may be due or the schedules have changed. */
  #look(): void {
    const { host, applyLoop } = this.#context;
    const { states, level } = applyLoop.state;
    const { schedules: all } = states[schedulesSlot.name] as SchedulesState;
    const isServing = host.view().role === 'leader' && level >= schedules.since;
    if (!isServing || all.size === 0 || this.#isProposed) {
      this.#seen = undefined;
      return;
    }
    const nowMs = host.wallNow();
    if (all === this.#seen && nowMs < this.#looksAtMs) return;
    this.#seen = all;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [, scheduled] of all.entries()) {
      const slotMs = this.#tried.has(scheduled) ? nowMs + retryMs : this.#nextOf(scheduled);
      if (slotMs <= nowMs) {
        this.#fire(scheduled, nowMs);
        return;
      }
      nextMs = Math.min(nextMs, slotMs);
    }
    this.#sleepUntil(nextMs, nowMs);
  }

  #nextOf(scheduled: Scheduled): number {
    const known = this.#next.get(scheduled);
    if (known !== undefined) return known;
    const { timing, throughMs } = scheduled;
    const nextMs = slotAfter(timing, throughMs, this.#calendar) ?? Number.POSITIVE_INFINITY;
    this.#next.set(scheduled, nextMs);
    return nextMs;
  }

  #fire(scheduled: Scheduled, nowMs: number): void {
    const { id, timing, missed, throughMs } = scheduled;
    this.#tried.add(scheduled);
    const max = missed === 'all' ? slotsPerFireMax : 1;
    const slotsMs = slotsBetween(timing, { throughMs, nowMs }, max, this.#calendar);
    const lastMs = slotsMs.at(-1) ?? nowMs;
    const isSkipped = missed === 'skip' && nowMs - lastMs > punctualMs;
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
    const end = (): void => {
      this.#isProposed = false;
    };
    requests.propose([encodeCommand(tick)], answer => {
      if (answer.type === 'appended') requests.appliedAt(answer.position, end);
      else {
        end();
        this.#sleep(retryMs);
      }
    });
  }

  #sleepUntil(atMs: number, nowMs: number): void {
    this.#looksAtMs = atMs;
    this.#sleep(Math.min(sleepMaxMs, Math.max(1, atMs - nowMs)));
  }

  #sleep(delayMs: number): void {
    this.#callOff?.();
    this.#callOff = this.#context.timers.after(delayMs, () => {
      this.#callOff = undefined;
      this.#seen = undefined;
      this.#tried = new WeakSet();
      this.#look();
    });
  }
}
