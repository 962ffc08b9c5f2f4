import { nextDeadline, step, type View, view } from '../../consensus/index.ts';
import type { Replica } from '../../consensus/state/replica.ts';
import type { Effect, Event, MonotonicMs, WallMs } from '../../consensus/state/types.ts';
import type { Clock, Timers } from './environment.ts';

/** Executes, in order, the effects that the consensus core returned for one event. */
export type StepRunner = (effects: readonly Effect[]) => void;

/** Maximum timer delay, after which the next deadline is recomputed. */
const timerDelayMaxMs = 1000;
/**
 * The offset between the wall clock and the monotonic clock may change by this much without
 * counting as a clock jump. The clocks are read at slightly different times, and one may have
 * millisecond resolution.
 */
const clockToleranceMs = 10;

/**
 * Drives the pure consensus core. It feeds the core one event at a time with the current time, runs
 * the resulting effects in order, and keeps one timer for the next deadline.
 */
export class Host {
  readonly #replica: Replica;
  readonly #view: View;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #inbox: Event[] = [];
  /**
   * Executes the effects that the consensus core returns. Undefined until `start` is called; events
   * before that are queued.
   */
  #stepRunner: StepRunner | undefined;
  #isDispatching = false;
  #isStopped = false;
  #cancelTimer: (() => void) | undefined;
  #timerDeadlineMs = Number.POSITIVE_INFINITY;
  #clockOffsetMs: number;

  constructor(replica: Replica, { clock, timers }: { clock: Clock; timers: Timers }) {
    this.#replica = replica;
    this.#view = view(replica);
    this.#clock = clock;
    this.#timers = timers;
    this.#clockOffsetMs = this.#measureClockOffsetMs();
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  view(): View {
    return this.#view;
  }

  now(): MonotonicMs {
    return this.#clock.monotonicNow();
  }

  /** Wall-clock time, for dates. It may jump: never use it for durations. */
  wallNow(): WallMs {
    return this.#clock.wallNow();
  }

  /**
   * Returns false, and notifies the core, if the clock has jumped. After a suspend, more time may
   * have passed than the monotonic clock shows, so leases that began earlier cannot be trusted.
   */
  checkClock(): boolean {
    if (!this.#hasClockJumped()) return true;
    this.dispatch({ type: 'clockJumped' });
    return false;
  }

  start(run: StepRunner): void {
    this.#stepRunner = run;
    this.dispatch({ type: 'tick' });
  }

  /** Handles the event synchronously, or queues it if another event is being handled. */
  dispatch(event: Event): void {
    this.#inbox.push(event);
    if (this.#isDispatching || this.#stepRunner === undefined) return;
    this.#isDispatching = true;
    try {
      this.#drainInbox(this.#stepRunner);
    } catch (error) {
      this.#fail(error);
    }
    this.#isDispatching = false;
    this.#scheduleTick();
  }

  #drainInbox(run: StepRunner): void {
    for (
      let nextEvent = this.#inbox.shift();
      nextEvent !== undefined;
      nextEvent = this.#inbox.shift()
    ) {
      if (this.#isStopped) return;
      // Check the clock first: the event may be a response that was sent before a suspend.
      if (this.#hasClockJumped()) run(step(this.#replica, { type: 'clockJumped' }, this.now()));
      run(step(this.#replica, nextEvent, this.now()));
    }
  }

  /**
   * Stops the host after handling an event threw, because the replica may be inconsistent. The
   * caller of `dispatch` might swallow the error, so it is also thrown from a timer, where nothing
   * catches it.
   */
  #fail(error: unknown): never {
    this.stop();
    this.#timers.after(0, () => {
      throw error;
    });
    throw error;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  /** Returns true once per clock jump. Small adjustments accumulate until they count as a jump. */
  #hasClockJumped(): boolean {
    const offsetMs = this.#measureClockOffsetMs();
    if (Math.abs(offsetMs - this.#clockOffsetMs) <= clockToleranceMs) return false;
    this.#clockOffsetMs = offsetMs;
    return true;
  }

  #measureClockOffsetMs(): number {
    return this.#clock.wallNow() - this.#clock.monotonicNow();
  }

  #scheduleTick(): void {
    if (this.#isStopped) return;
    const deadline = nextDeadline(this.#replica);
    if (this.#cancelTimer !== undefined && this.#timerDeadlineMs <= deadline) return;
    this.#cancelTimer?.();
    this.#timerDeadlineMs = deadline;
    const delayMs = Math.min(timerDelayMaxMs, Math.max(0, deadline - this.now()));
    this.#cancelTimer = this.#timers.after(delayMs, () => {
      this.#cancelTimer = undefined;
      this.dispatch({ type: 'tick' });
    });
  }
}
