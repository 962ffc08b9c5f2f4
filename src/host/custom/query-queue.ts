import { whenReady } from '../../common/platform/when-ready.ts';
import { mebibyte } from '../../common/types.ts';
import type { ActiveMachine } from '../../machines/custom/state.ts';
import type { HostContext } from '../core/host-context.ts';
import type { Answer, QueryCall, Stop, Task, TaskResult } from './code-task.ts';

const waitMaxMs = 10_000;
/** A stopped query fails at once for this long. Otherwise its retries would keep the server busy. */
const banMs = 10_000;
const batchMaxQueries = 256;
const batchMaxLength = mebibyte;

type WaitingQuery = {
  readonly call: QueryCall;
  readonly record: ActiveMachine;
  readonly deadlineMs: number;
  readonly resolve: (answer: Answer | undefined) => void;
  readonly reject: (error: unknown) => void;
};

/** The part of `CodeRunner` that queries need. */
type Runner = {
  readonly limits: { readonly callMs: number };
  whenFree(run: () => void): void;
  run(task: Task, records: readonly ActiveMachine[]): TaskResult | Promise<TaskResult>;
  reportStop(kind: 'query', machine: string, name: string, stop: Stop): string;
};

type Ban = { readonly call: QueryCall; readonly answer: Answer; readonly untilMs: number };

/** The queries that wait for user code. Those of one turn of the event loop form a task. */
export class QueryQueue {
  readonly #context: Pick<HostContext, 'clock' | 'timers'>;
  readonly #runner: Runner;
  readonly #waiting = new Set<WaitingQuery>();
  #bans: readonly Ban[] = [];
  #isDraining = false;

  constructor(context: Pick<HostContext, 'clock' | 'timers'>, runner: Runner) {
    this.#context = context;
    this.#runner = runner;
  }

  /** Runs a query on the given state. Resolves to undefined if it has waited for over `waitMs`. */
  run(call: QueryCall, record: ActiveMachine, waitMs = waitMaxMs): Promise<Answer | undefined> {
    return new Promise((resolve, reject) => {
      const deadlineMs = this.#context.clock.monotonicNow() + Math.min(waitMs, waitMaxMs);
      this.#waiting.add({ call, record, deadlineMs, resolve, reject });
      if (!this.#isDraining) void this.#drain();
    });
  }

  getOldestStamp(machine: string): number | undefined {
    for (const { record } of this.#waiting) if (record.name === machine) return record.stamp;
    return undefined;
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    while (this.#waiting.size > 0) {
      await this.#context.timers.yieldToEventLoop();
      // The task must start within the callback, or the next waiter would take the turn.
      await new Promise<void>(end => this.#runner.whenFree(() => end(this.#runBatch())));
    }
    this.#isDraining = false;
  }

  async #runBatch(): Promise<void> {
    const { batch, records } = this.#selectBatch();
    if (batch.length === 0) return;
    const queries = batch.map(({ call }) => call);
    const task = { type: 'queries', queries, limitMs: this.#runner.limits.callMs } as const;
    try {
      await whenReady(this.#runner.run(task, records), result => this.#finish(batch, result));
    } catch (error) {
      for (const query of batch) if (this.#waiting.delete(query)) query.reject(error);
    }
  }

  /** Selects the leading queries that agree on each machine's state, and ends those that cannot run. */
  #selectBatch(): { readonly batch: WaitingQuery[]; readonly records: ActiveMachine[] } {
    const nowMs = this.#context.clock.monotonicNow();
    this.#bans = this.#bans.filter(({ untilMs }) => untilMs > nowMs);
    const batch: WaitingQuery[] = [];
    const records = new Map<string, ActiveMachine>();
    let length = 0;
    for (const query of this.#waiting) {
      const { call, record, deadlineMs } = query;
      const ban = this.#bans.find(other => isSameQuery(other.call, call));
      if (ban !== undefined || deadlineMs < nowMs) {
        this.#answer(query, ban?.answer);
        continue;
      }
      if ((records.get(record.name) ?? record) !== record) break;
      records.set(record.name, record);
      length += call.input?.length ?? 0;
      if (batch.push(query) === batchMaxQueries || length >= batchMaxLength) break;
    }
    return { batch, records: [...records.values()] };
  }

  #finish(batch: readonly WaitingQuery[], { answers, stop }: TaskResult): void {
    for (const [item, answer] of answers.entries())
      this.#answer(batch[item] as WaitingQuery, answer);
    if (stop === undefined) return;
    const query = batch[stop.position[0]] as WaitingQuery;
    const { call } = query;
    const failure = this.#runner.reportStop('query', call.machine, call.query, stop);
    const answer = { result: undefined, failure };
    const untilMs = this.#context.clock.monotonicNow() + banMs;
    this.#bans = [...this.#bans, { call, answer, untilMs }];
    this.#answer(query, answer);
  }

  #answer(query: WaitingQuery, answer: Answer | undefined): void {
    this.#waiting.delete(query);
    query.resolve(answer);
  }
}

const isSameQuery = (a: QueryCall, b: QueryCall): boolean =>
  a.machine === b.machine && a.query === b.query && a.input === b.input;
