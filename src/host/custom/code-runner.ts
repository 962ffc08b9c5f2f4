import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { MonotonicMs } from '../../consensus/state/types.ts';
import { Aborted } from '../../machines/contract/draft.ts';
import { type ActiveMachine, customState, isActive } from '../../machines/custom/state.ts';
import type { HostContext } from '../core/host-context.ts';
import {
  batchMaxMs,
  executeTask,
  type Stop,
  type Task,
  type TaskEnvironment,
  type TaskResult,
} from './code-task.ts';
import { IsolatedCode } from './isolation/isolated-code.ts';
import type { CodeChannel } from './isolation/protocol.ts';
import { QueryQueue } from './query-queue.ts';

export type CodeLimits = Pick<TaskEnvironment, 'runWithin'> & {
  /** The time limit of a query, or of all commands in a transaction. */
  readonly callMs: number;
  readonly migrationMs: number;
  /** The process that runs user code. Without one, the server runs it. */
  readonly channel?: CodeChannel | undefined;
};

/**
 * How long the event loop waits for the code process. A result within this time costs no extra log
 * entry, and a later one delays no other request.
 */
const resultWaitMs = 2 * batchMaxMs;
/** User code may block the event loop this long without a pause. */
const busyMaxMs = 50;
/** The time that user code may run for each millisecond in which it does not. */
const busyPerIdle = 3;
/** How long health reports that a function was stopped. */
const reportMs = 60_000;

type Context = Pick<HostContext, 'clock' | 'timers' | 'applyLoop' | 'host'>;

/**
 * Runs one task of user code at a time, and pauses after one that has blocked the event loop for
 * long. So no number of slow calls can keep the server from sending heartbeats and serving other
 * requests.
 */
export class CodeRunner {
  readonly limits: CodeLimits;
  readonly queries: QueryQueue;
  readonly #context: Context;
  readonly #emit: (event: ClusterEvent) => void;
  readonly #isolated: IsolatedCode | undefined;
  readonly #waiters: (() => void)[] = [];
  #isBusy = false;
  /** The time at which the server will have had its share of time without user code. */
  #repaidAtMs = Number.NEGATIVE_INFINITY;
  #lastStop: { readonly problem: string; readonly atMs: MonotonicMs } | undefined;

  constructor(context: Context, limits: CodeLimits, emit: (event: ClusterEvent) => void) {
    this.#context = context;
    this.limits = limits;
    this.#emit = emit;
    this.queries = new QueryQueue(context, this);
    this.#isolated =
      limits.channel &&
      new IsolatedCode(limits.channel, {
        runWithin: limits.runWithin,
        getTerm: () => context.host.view().term,
        getOldestStamp: machine => this.#getOldestStamp(machine),
      });
  }

  /** Whether a task is running, or the pause after one lasts. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Calls `run` once it may start a task. Callers take turns. */
  whenFree(run: () => void): void {
    if (this.#isBusy) this.#waiters.push(run);
    else run();
  }

  /**
   * Runs a task, which requires that the runner is not busy. Returns a promise if the code process
   * needs longer than a short wait or, with `blocks`, than the task's time limit.
   */
  run(
    task: Task,
    records: readonly ActiveMachine[],
    blocks = false,
  ): TaskResult | Promise<TaskResult> {
    const { clock, timers, applyLoop } = this.#context;
    const { runWithin, callMs } = this.limits;
    const startMs = clock.monotonicNow();
    // Without an active machine, no user code runs.
    const result =
      this.#isolated && records.length > 0
        ? this.#isolated.run(task, records, resultWaitMs + (blocks ? task.limitMs : 0))
        : executeTask(task, records, {
            definitions: applyLoop.state.definitions ?? [],
            runWithin,
            slice: maxMs => timers.slice(maxMs),
          });
    const endMs = clock.monotonicNow();
    // Anything above the limit was a migration or a pause of the whole process.
    const blockedMs = Math.min(endMs - startMs, callMs + batchMaxMs);
    const owedMs = Math.max(0, this.#repaidAtMs - startMs) + blockedMs / busyPerIdle;
    this.#repaidAtMs = endMs + owedMs;
    const pause = owedMs > busyMaxMs / busyPerIdle ? this.#pause(owedMs) : undefined;
    if (pause !== undefined || result instanceof Promise) {
      this.#isBusy = true;
      void Promise.all([pause, result]).then(() => this.#release());
    }
    return result;
  }

  /** Other work can use up the time, so only a turn of the event loop ends the pause. */
  async #pause(durationMs: number): Promise<void> {
    const { timers } = this.#context;
    await new Promise<void>(end => timers.after(durationMs, end));
    await timers.yieldToEventLoop();
  }

  #release(): void {
    this.#isBusy = false;
    while (!this.#isBusy && this.#waiters.length > 0) this.#waiters.shift()?.();
  }

  /** Returns the stamp of the oldest state on which a call may still run. */
  #getOldestStamp(machine: string): number | undefined {
    const record = customState(this.#context.applyLoop.state.states).records.get(machine);
    return this.queries.getOldestStamp(machine) ?? (isActive(record) ? record.stamp : undefined);
  }

  /** Logs that a call was stopped, and returns its abort reason. */
  reportStop(kind: 'command' | 'query', machine: string, name: string, stop: Stop): string {
    const call = `the ${kind} "${name}" of the state machine "${machine}"`;
    const cause = stop.code === 'timeLimit' ? 'at the time limit' : 'after a crash';
    const problem = `stopped ${call} ${cause} in the last minute`;
    this.#lastStop = { problem, atMs: this.#context.clock.monotonicNow() };
    this.#emit({ type: 'machineStopped', why: `${call} ${stop.why}` });
    return new Aborted(`machineFailed ${stop.code} ${call} ${stop.why}`).reason;
  }

  listProblems(): string[] {
    const { problem, atMs = 0 } = this.#lastStop ?? {};
    const isRecent = problem !== undefined && this.#context.clock.monotonicNow() - atMs < reportMs;
    return isRecent ? [problem] : [];
  }
}
