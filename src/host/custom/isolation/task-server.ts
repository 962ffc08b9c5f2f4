import { assert } from '../../../common/assert.ts';
import { applyPatch } from '../../../machines/custom/patch.ts';
import type { MachineState } from '../../../machines/custom/run.ts';
import { type Row, readState } from '../../../machines/custom/snapshot.ts';
import type { ActiveMachine } from '../../../machines/custom/state.ts';
import { executeTask, type Task, type TaskEnvironment, type TaskResult } from '../code-task.ts';
import { ListingAllowance } from '../listing-allowance.ts';
import type { CodeRequest, CodeResponse, CopyChange, CopyId } from './protocol.ts';

export type TaskServerEnvironment = TaskEnvironment & {
  /** Called when the running task may take up to `limitMs` from now. */
  onExtended(limitMs: number): void;
};

const toKey = ({ name, stamp }: CopyId): string => `${name} ${stamp}`;

/** Runs in the code process. It keeps copies of the machines' states, and runs tasks on them. */
export class TaskServer {
  readonly #environment: TaskServerEnvironment;
  readonly #copies = new Map<string, MachineState>();
  #rows: Row[] = [];

  constructor(environment: TaskServerEnvironment) {
    this.#environment = environment;
  }

  get copyCount(): number {
    return this.#copies.size;
  }

  handle({ changes, work }: CodeRequest): CodeResponse {
    for (const change of changes) this.#apply(change);
    if (work === undefined) return { transactions: [], answers: [], stop: undefined };
    const records = work.records.map(record => ({ ...record, state: this.#get(record) }));
    const result = this.#execute(work.task, records);
    const transactions = result.transactions.map(({ after, ...outcome }) => {
      for (const record of after.values()) this.#copies.set(toKey(record), record.state);
      return { ...outcome, after: [...after].map(([name, { stamp }]) => ({ name, stamp })) };
    });
    return { ...result, transactions };
  }

  /** A running time limit cannot be raised, so a task that has earned more time starts again. */
  #execute(task: Task, records: readonly ActiveMachine[]): TaskResult {
    const allowance = new ListingAllowance();
    const extend = (): void => this.#environment.onExtended(task.limitMs + allowance.extraMs);
    for (;;) {
      const { extraMs } = allowance;
      const extended = { ...task, limitMs: task.limitMs + extraMs };
      const run = (): TaskResult => executeTask(extended, records, this.#environment);
      const result = task.type === 'migration' ? run() : allowance.measure(run, extend);
      if (result.stop === undefined || allowance.extraMs === extraMs) return result;
      extend();
    }
  }

  #apply(change: CopyChange): void {
    const key = toKey(change);
    if (change.type === 'drop') this.#copies.delete(key);
    else if (change.type === 'patch') {
      const base = this.#get({ name: change.name, stamp: change.fromStamp });
      this.#copies.set(key, applyPatch(base, change.patch));
    } else {
      this.#rows.push(...change.rows);
      if (!change.isLast) return;
      this.#copies.set(key, readState(this.#rows));
      this.#rows = [];
    }
  }

  #get(id: CopyId): MachineState {
    const state = this.#copies.get(toKey(id));
    assert(state !== undefined, 'the server must send a state before it uses it');
    return state;
  }
}
