import assert from 'node:assert/strict';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { Scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { createBullmqScheduler } from '../../../src/host/jobs/bullmq-scheduler.ts';
import { ScheduleLateness } from '../../../src/host/jobs/schedule-lateness.ts';
import { createScheduler } from '../../../src/host/jobs/scheduler.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { decodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { operationsMax } from '../../../src/machines/runtime/transaction.ts';
import type { SchedulesState } from '../../../src/machines/schedules/machine.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

type Timer = { readonly atMs: number; readonly run: () => void };

const turnsAtOnceMax = 10_000;

/**
 * A leader with both schedulers and a manual clock. A cron pattern is a period in milliseconds, and
 * evaluating one costs 1 ms of a separate CPU clock, which ends time slices.
 */
export class ScheduleLeader {
  nowMs = 1_000_000;
  role = 'leader';
  /** The time from a proposal until it is applied. */
  commitMs = 0;
  isRejecting = false;
  cpuMs = 0;
  longestTurnMs = 0;
  /** The operations of each entry that the schedulers have proposed. */
  readonly entries: (readonly Operation[])[] = [];
  readonly lateness: ScheduleLateness;
  readonly #log = new LogHarness();
  readonly #timers = new Set<Timer>();
  readonly #listeners: (() => void)[] = [];
  readonly #entryWaiters: ((isApplied: boolean) => void)[] = [];

  constructor() {
    const context = {
      applyLoop: { state: this.#log.state },
      host: {
        view: () => ({ role: this.role, listFullDisks: () => [] }),
        now: () => this.nowMs,
        wallNow: () => this.nowMs,
      },
      requests: {
        onAdvance: (run: () => void) => this.#listeners.push(run),
        propose: (payloads: readonly Uint8Array[], callback: (result: object) => void) =>
          this.#propose(payloads, callback),
        appliedAt: (_: unknown, run: (isApplied: boolean) => void) => this.#entryWaiters.push(run),
      },
      timers: {
        after: (delayMs: number, run: () => void) => this.#after(delayMs, run),
        scheduler: new Scheduler({
          nowMs: () => this.cpuMs,
          atNextIteration: run => this.#after(0, run),
          afterCallbacks: run => this.#after(0, run),
        }),
      },
    } as never;
    const calendar = {
      next: (pattern: string, _: string, afterMs: number) => {
        this.cpuMs += 1;
        return (Math.floor(afterMs / Number(pattern)) + 1) * Number(pattern) || undefined;
      },
    };
    const clockSteps = { isStepPending: false, lastStep: undefined };
    const schedulers = {
      schedules: createScheduler(context, calendar, clockSteps),
      bullmq: createBullmqScheduler(context, calendar),
    };
    for (const scheduler of Object.values(schedulers)) scheduler.start();
    this.lateness = new ScheduleLateness(schedulers);
    this.#log.open();
    this.#log.run({ type: 'raiseLevel', level: supportedFeatureLevel });
  }

  /** Applies a client's operations. */
  write(...operations: Operation[]): void {
    this.#log.wallMs = this.nowMs;
    for (let first = 0; first < operations.length; first += operationsMax)
      this.#log.do(...operations.slice(first, first + operationsMax));
    this.setRole(this.role);
  }

  setRole(role: string): void {
    this.role = role;
    this.#runTurn(() => this.#announce());
    this.wait(0);
  }

  /** Advances the clock and runs the timers that become due. */
  wait(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    for (let turnCount = 0; ; turnCount += 1) {
      assert.ok(turnCount < turnsAtOnceMax, 'the scheduler works in an endless loop');
      const [timer] = [...this.#timers].sort((a, b) => a.atMs - b.atMs);
      if (timer === undefined || timer.atMs > endMs) break;
      if (timer.atMs > this.nowMs) turnCount = 0;
      this.nowMs = Math.max(this.nowMs, timer.atMs);
      this.#timers.delete(timer);
      this.#runTurn(timer.run);
    }
    this.nowMs = endMs;
  }

  countJobs(queue: string): number {
    return (this.#log.state.states['jobs'] as JobsState).table.queue(queue)?.size ?? 0;
  }

  /** The times for which a schedule has fired most recently. */
  listSlots(id: string): number[] {
    const { schedules } = this.#log.state.states['schedules'] as SchedulesState;
    return schedules.get(id)?.fires.map(({ slotMs }) => slotMs) ?? [];
  }

  #propose(payloads: readonly Uint8Array[], callback: (result: object) => void): void {
    for (const _ of payloads) callback({ type: this.isRejecting ? 'refused' : 'appended' });
    if (this.isRejecting) return;
    this.#after(this.commitMs, () => {
      this.#log.wallMs = this.nowMs;
      for (const payload of payloads) {
        const command = decodeCommand(payload);
        if (command.type === 'tick') this.entries.push(command.operations);
        this.#log.apply(payload);
        this.#entryWaiters.shift()?.(true);
      }
      this.#announce();
    });
  }

  #after(delayMs: number, run: () => void): () => void {
    const timer = { atMs: this.nowMs + delayMs, run };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  #announce(): void {
    for (const run of this.#listeners) run();
  }

  #runTurn(run: () => void): void {
    const startMs = this.cpuMs;
    run();
    this.longestTurnMs = Math.max(this.longestTurnMs, this.cpuMs - startMs);
  }
}
