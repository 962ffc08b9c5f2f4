import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import type { JournalState } from '../../../src/machines/journal/state.ts';
import type { KeysState } from '../../../src/machines/kv/state.ts';
import {
  type Command,
  encodeCommand,
  type Idempotency,
} from '../../../src/machines/runtime/command.ts';
import {
  captureState,
  StateBuilder,
} from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation, OperationResult } from '../../../src/machines/runtime/registry.ts';
import {
  type AppliedItem,
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import { toSessionId } from '../../../src/machines/runtime/retries/session-ids.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';

export type Item = {
  readonly sequence: number;
  readonly named?: Idempotency;
  readonly transaction: Partial<Transaction>;
};

/** Applies commands to a replicated state as consecutive log entries. */
export class LogHarness {
  state: ReplicatedState;
  term = 1;
  wallMs = 1000;
  /** The session that `transact` uses. */
  session = 0;
  #sequence = 0;

  constructor(state: ReplicatedState = createReplicatedState()) {
    this.state = state;
  }

  apply(payload: Uint8Array): readonly AppliedItem[] {
    const index = this.state.appliedIndex + 1;
    const { term, wallMs } = this;
    return applyEntry(this.state, { index, term, wallMs, kind: 'command', payload });
  }

  run(command: Command): readonly AppliedItem[] {
    return this.apply(encodeCommand(command));
  }

  open(): number {
    this.run({ type: 'openSession', nonce: 'x' });
    this.session = toSessionId(this.state, this.state.appliedIndex);
    return this.session;
  }

  tick(operations: readonly Operation[] = [], idempotencyMaxBytes?: number): void {
    this.run({ type: 'tick', idempotencyMaxBytes, operations });
  }

  /** Applies one entry that contains several transactions. */
  entry(
    items: readonly Item[],
    { session = this.session, ackedBelow = 0 } = {},
  ): readonly AppliedItem[] {
    const commandItems = items.map(({ sequence, named: idempotency, transaction }) => ({
      sequence,
      idempotency,
      transaction: { compare: [], success: [], failure: [], ...transaction },
    }));
    return this.run({ type: 'transact', session, ackedBelow, items: commandItems });
  }

  /** Applies the session's next transaction in its own entry. */
  transact(transaction: Partial<Transaction>, idempotency?: Idempotency): Result {
    this.#sequence += 1;
    const item = {
      sequence: this.#sequence,
      transaction,
      ...(idempotency && { named: idempotency }),
    };
    const [outcome] = this.entry([item], { ackedBelow: this.#sequence });
    if (outcome === undefined) throw new Error('the entry produced no result for the transaction');
    return outcome.result;
  }

  /** Applies the operations and returns their results. Throws if the transaction fails. */
  do(...success: Operation[]): readonly OperationResult[] {
    const result = this.transact({ success });
    if (result.type !== 'done') throw new Error(JSON.stringify(result));
    return result.answers;
  }

  get journal(): JournalState {
    return this.state.states['journal'] as JournalState;
  }

  get keys(): KeysState {
    return this.state.states['keys'] as KeysState;
  }

  value(key: string): string | undefined {
    return this.keys.keys.get(encodeUtf8(key))?.value;
  }

  /** Replaces the state with one restored from its snapshot. */
  restart(): void {
    const { definitions } = this.state;
    this.state = restoreState(captureRecords(this.state), this.state);
    if (definitions !== undefined) this.state.definitions = definitions;
  }
}

/** Serializes a state's snapshot records to a string for comparison. */
export const serializeState = (state: ReplicatedState): string =>
  captureRecords(state)
    .map(record => Buffer.from(record).toString('latin1'))
    .join('\n');

export const captureRecords = (state: ReplicatedState): readonly Uint8Array[] => [
  ...captureState(state),
];

export function restoreState(
  records: Iterable<Uint8Array>,
  { limits }: Pick<ReplicatedState, 'limits'>,
): ReplicatedState {
  const builder = new StateBuilder(limits);
  // Copy each record, as reading it from a file would.
  for (const record of records) builder.add(Uint8Array.from(record));
  return builder.finish();
}

export const append = (batchId: string, count = 1): Operation => ({
  op: 'journal.append',
  batchId,
  count,
  data: Buffer.from(`[${'{},'.repeat(count - 1)}{}]`),
});
export const acquire = (lock: string, holder: string, ttlMs = 1000): Operation => ({
  op: 'keys.acquire',
  lock: lock as never,
  holder,
  waits: false,
  ttlMs,
  lease: undefined,
});
