import { whenReady } from '../../../common/platform/when-ready.ts';
import type { CallEffect } from '../../../machines/contract/call-effects.ts';
import { applyPatch } from '../../../machines/custom/patch.ts';
import type { MachineState } from '../../../machines/custom/run.ts';
import { type Row, writeState } from '../../../machines/custom/snapshot.ts';
import type { ActiveMachine } from '../../../machines/custom/state.ts';
import {
  type Task,
  type TaskResult,
  type TransactionOutcome,
  toTimeLimitStop,
} from '../code-task.ts';
import type { ChannelReply, CodeChannel, CodeRequest, CodeResponse } from './protocol.ts';
import { type MirrorOptions, StateMirror } from './state-mirror.ts';

const partMaxRows = 2000;
const partMaxLength = 256 * 1024;
/** The process builds the whole state when it receives the last part. */
const partLimitMs = 120_000;

type Attempt = {
  readonly task: Task;
  readonly records: readonly ActiveMachine[];
  /** The term in which the task was created, to which its stamps belong. */
  readonly term: number;
  readonly isRetry: boolean;
};

/** Runs tasks in the code process, so that neither a crash nor a long call affects the server. */
export class IsolatedCode {
  readonly #channel: CodeChannel;
  readonly #options: MirrorOptions;
  readonly #mirror: StateMirror;

  constructor(channel: CodeChannel, options: MirrorOptions) {
    this.#channel = channel;
    this.#options = options;
    this.#mirror = new StateMirror(options);
  }

  /** Runs a task. Returns a promise if that takes longer than `waitMs`, or a state must be sent. */
  run(
    task: Task,
    records: readonly ActiveMachine[],
    waitMs: number,
  ): TaskResult | Promise<TaskResult> {
    return this.#attempt({ task, records, term: this.#options.getTerm(), isRetry: false }, waitMs);
  }

  #attempt(attempt: Attempt, waitMs: number): TaskResult | Promise<TaskResult> {
    const { task, records, isRetry } = attempt;
    const missing = records.find(record => !this.#mirror.update(record));
    const sent = missing
      ? this.#sendState(missing, records)
      : this.#sendTask(task, records, waitMs);
    return whenReady(sent, reply => {
      if (reply.type === 'response') {
        if (missing) return this.#attempt(attempt, 0);
        return this.#read(attempt, JSON.parse(reply.json) as CodeResponse);
      }
      this.#mirror.clear();
      // No call of this task has ended the process, so a new one may succeed.
      if (reply.position === undefined && !isRetry)
        return this.#attempt({ ...attempt, isRetry: true }, 0);
      return { transactions: [], answers: [], stop: toStop(task, reply) };
    });
  }

  #sendTask(task: Task, records: readonly ActiveMachine[], waitMs: number) {
    const work = { task, records: records.map(({ state, ...record }) => record) };
    const request: CodeRequest = { changes: this.#mirror.takeChanges(records), work };
    return this.#channel.send(JSON.stringify(request), task.limitMs, waitMs);
  }

  async #sendState(record: ActiveMachine, used: readonly ActiveMachine[]): Promise<ChannelReply> {
    const { name, stamp } = record;
    this.#mirror.drop(name);
    const remainingRows = writeState(record.state);
    for (;;) {
      const { rows, isLast } = takePart(remainingRows);
      const part = { type: 'rows', name, stamp, rows, isLast } as const;
      const request: CodeRequest = { changes: [...this.#mirror.takeChanges(used), part] };
      const reply = await this.#channel.send(JSON.stringify(request), partLimitMs, 0);
      if (reply.type === 'ended') return reply;
      if (!isLast) continue;
      this.#mirror.add(record, undefined);
      return reply;
    }
  }

  /** Repeats the effects on this server's states, from which a new process gets its copies. */
  #read({ task, records, term }: Attempt, response: CodeResponse): TaskResult {
    const heads = new Map(records.map(record => [record.name, record]));
    const transactions = response.transactions.map((outcome, item): TransactionOutcome => {
      const calls = task.type === 'commands' ? task.transactions[item]?.calls : [];
      const after = new Map<string, ActiveMachine>();
      for (const { name, stamp } of outcome.after) {
        const head = heads.get(name) as ActiveMachine;
        after.set(name, head);
        if (stamp === head.stamp) continue;
        const effects = outcome.effects.filter((_, at) => calls?.[at]?.machine === name);
        const record = { ...head, state: effects.reduce(applyEffect, head.state), stamp };
        for (const map of [heads, after]) map.set(name, record);
        this.#mirror.add(record, term);
      }
      return { ...outcome, after };
    });
    return { ...response, transactions };
  }
}

const applyEffect = (state: MachineState, effect: CallEffect): MachineState =>
  effect.type === 'done' && effect.patch !== undefined ? applyPatch(state, effect.patch) : state;

function takePart(remainingRows: Iterator<Row>): { rows: Row[]; isLast: boolean } {
  const rows: Row[] = [];
  for (let length = 0; rows.length < partMaxRows && length < partMaxLength;) {
    const next = remainingRows.next();
    if (next.done) return { rows, isLast: true };
    const row = next.value;
    rows.push(row);
    length += ('json' in row ? row.json.length : 0) + ('key' in row ? row.key.length : 0);
  }
  return { rows, isLast: false };
}

function toStop(
  task: Task,
  { position, isTimeout, cause }: Extract<ChannelReply, { type: 'ended' }>,
): TaskResult['stop'] {
  if (position === undefined) {
    const why = `could not start, because the code process keeps ending (${cause})`;
    return { position: [0, 0], code: 'crashed', why };
  }
  if (isTimeout) return toTimeLimitStop(task, position);
  return { position, code: 'crashed', why: `crashed the code process (${cause})` };
}
