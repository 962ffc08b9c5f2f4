import type { CallEffect } from '../../machines/contract/call-effects.ts';
import type { MachineQueryContext } from '../../machines/contract/definition.ts';
import type { MachineCall } from '../../machines/custom/compute-effects.ts';
import { type ActiveMachine, isActive } from '../../machines/custom/state.ts';
import type { CommandItem } from '../../machines/runtime/command.ts';
import type { CodeRunner } from './code-runner.ts';
import {
  type Stop,
  type Task,
  type TaskResult,
  type TransactionOutcome,
  toTimeLimitStop,
} from './code-task.ts';
import type { SpeculativeState } from './speculative-state.ts';

/** A transaction that is about to run, with its predicted branch and the index of its entry. */
export type Plan = {
  readonly item: CommandItem;
  readonly index: number;
  readonly succeeded: boolean;
  readonly calls: readonly MachineCall[];
};

/** The outcomes of the leading transactions, with the time that their commands saw. */
export type Runs = {
  readonly time: MachineQueryContext;
  readonly outcomes: readonly TransactionOutcome[];
};

/** The abort reason of a stopped transaction, and the position of its stopped call. */
type Failure = { readonly reason: string; readonly position: number };

type Attempt = {
  readonly task: Task;
  readonly time: MachineQueryContext;
  readonly plans: readonly Plan[];
  readonly records: readonly ActiveMachine[];
};

/**
 * Runs the commands of transactions on the speculative state. A slow command ends in the code process
 * while the log grows. Its outcome is kept until the transaction is offered again.
 */
export class TransactionRunner {
  readonly #runner: CodeRunner;
  readonly #speculation: SpeculativeState;
  readonly #onLateResult: () => void;
  /** The transactions that were stopped. They do not run again. */
  readonly #stopped = new WeakMap<CommandItem, Failure>();
  /** The transactions during which the log must not grow, because they read their index. */
  readonly #blocking = new WeakSet<CommandItem>();
  #late: (Attempt & Runs) | undefined;
  /** Counts the calls of `reset`. */
  #epoch = 0;

  constructor(runner: CodeRunner, speculation: SpeculativeState, onLateResult: () => void) {
    this.#runner = runner;
    this.#speculation = speculation;
    this.#onLateResult = onLateResult;
  }

  /** Whether `run` can return or start anything. */
  get isReady(): boolean {
    return this.#late !== undefined || !this.#runner.isBusy;
  }

  /** Discards late results. Call it when the leadership ends: the next leader reuses their stamps. */
  reset(): void {
    this.#late = undefined;
    this.#epoch += 1;
  }

  /** Returns the outcomes of as many leading transactions as the limits allow, possibly of none. */
  run(plans: readonly Plan[], time: MachineQueryContext): Runs {
    const late = this.#takeLate(plans);
    if (late !== undefined) return late;
    const stoppedAt = plans.findIndex(({ item }) => this.#stopped.has(item));
    const runnable = stoppedAt < 0 ? plans : plans.slice(0, stoppedAt);
    const outcomes =
      runnable.length === 0 || this.#runner.isBusy ? [] : this.#start(runnable, time);
    const next = plans[outcomes.length];
    const failure = next && this.#stopped.get(next.item);
    if (next === undefined || failure === undefined) return { time, outcomes };
    return { time, outcomes: [...outcomes, this.#fail(next, failure, outcomes)] };
  }

  #start(plans: readonly Plan[], time: MachineQueryContext): readonly TransactionOutcome[] {
    const names = new Set(plans.flatMap(({ calls }) => calls.map(({ machine }) => machine)));
    const records = [...names].map(name => this.#speculation.getRecord(name)).filter(isActive);
    const task: Task = {
      type: 'commands',
      transactions: plans.map(({ calls, index }) => ({ calls, context: { ...time, index } })),
      lastStamp: this.#speculation.lastStamp,
      limitMs: this.#runner.limits.callMs,
    };
    const attempt = { task, time, plans, records };
    const result = this.#runner.run(task, records, this.#blocking.has((plans[0] as Plan).item));
    if (!(result instanceof Promise)) return this.#finish(attempt, result);
    const epoch = this.#epoch;
    void result.then(lateResult => {
      const outcomes = this.#finish(attempt, lateResult);
      if (epoch === this.#epoch) this.#late = { ...attempt, outcomes };
      this.#onLateResult();
    });
    return [];
  }

  #finish({ plans }: Attempt, { transactions, stop }: TaskResult): readonly TransactionOutcome[] {
    for (const { effects } of transactions) this.#speculation.noteStamps(effects);
    if (stop === undefined) return transactions;
    // A process that fails before its first call fails the first transaction that has one.
    const plan = plans.slice(stop.position[0]).find(({ calls }) => calls.length > 0);
    if (plan !== undefined) this.#stop(plan, stop);
    return transactions;
  }

  #stop({ item, calls }: Plan, stop: Stop): void {
    const [, position] = stop.position;
    const { machine, command } = calls[position] as MachineCall;
    const reason = this.#runner.reportStop('command', machine, command, stop);
    this.#stopped.set(item, { reason, position });
  }

  /**
   * Fails a transaction on the state that the earlier ones leave. The abort would undo the calls
   * before the stopped one, so they need no patch.
   */
  #fail(
    { calls }: Plan,
    { reason, position }: Failure,
    earlier: readonly TransactionOutcome[],
  ): TransactionOutcome {
    const effects: CallEffect[] = [];
    const after = new Map<string, ActiveMachine>();
    const reached = calls.slice(0, position + 1);
    for (const { machine } of reached) {
      const record =
        earlier.findLast(outcome => outcome.after.has(machine))?.after.get(machine) ??
        this.#speculation.getRecord(machine);
      if (!isActive(record)) break;
      after.set(machine, record);
      const { stamp } = record;
      effects.push(
        effects.length + 1 === reached.length
          ? { type: 'failed', fromStamp: stamp, reason }
          : { type: 'done', fromStamp: stamp, toStamp: stamp, patch: undefined, result: undefined },
      );
    }
    return { effects, hasReadIndex: false, after };
  }

  /** Returns the late outcomes that still hold for the leading plans, if there are any. */
  #takeLate(plans: readonly Plan[]): Runs | undefined {
    const late = this.#late;
    this.#late = undefined;
    const isCurrent = ({ name, stamp }: ActiveMachine): boolean =>
      this.#speculation.getRecord(name)?.stamp === stamp;
    if (late === undefined || !late.records.every(isCurrent)) return undefined;
    const outcomes: TransactionOutcome[] = [];
    for (const [position, outcome] of late.outcomes.entries()) {
      const [ran, plan] = [late.plans[position] as Plan, plans[position]];
      if (plan?.item !== ran.item || plan.succeeded !== ran.succeeded) break;
      if (outcome.hasReadIndex && plan.index !== ran.index) {
        // Blocking a second time would not help: the command takes longer than the server may wait.
        if (position === 0 && this.#blocking.has(ran.item))
          this.#stop(ran, toTimeLimitStop(late.task));
        this.#blocking.add(ran.item);
        break;
      }
      outcomes.push(outcome);
    }
    return outcomes.length === 0 ? undefined : { time: late.time, outcomes };
  }
}
