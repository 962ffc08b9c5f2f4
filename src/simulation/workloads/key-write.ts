import { type ByteString, encodeUtf8, endOfKey } from '../../common/codec/byte-string.ts';
import type { Operation, OperationResult } from '../../machines/runtime/registry.ts';
import {
  singleOperation,
  type Transaction,
  type TransactionResult,
} from '../../machines/runtime/transaction.ts';
import { SimulationFailure } from '../core/failure.ts';
import type { Random } from '../core/random.ts';
import type { RegisterAction } from '../linearizability/register-history.ts';

/** A single-key write, both as a transaction and as an action for the linearizability check. */
export type KeyWrite = {
  readonly key: ByteString;
  readonly transaction: Transaction;
  readonly action: RegisterAction;
  /** Returns the action with its observed result filled in. */
  withResult(result: TransactionResult): RegisterAction;
};

const stringKeys = ['a', 'b'].map(encodeUtf8);
const counterKeys = ['n', 'm'].map(encodeUtf8);

export const randomKey = (random: Random): ByteString =>
  random.pick([...stringKeys, ...counterKeys] as [ByteString, ...ByteString[]]);

export function randomKeyWrite(random: Random, value: string): KeyWrite {
  if (random.chance(0.4))
    return createAddition(random.pick(counterKeys as [ByteString, ...ByteString[]]));
  const key = random.pick(stringKeys as [ByteString, ...ByteString[]]);
  if (random.chance(0.2)) return createDeletion(key);
  return random.chance(0.3) ? createCompareAndSet(key, value) : createAssignment(key, value);
}

const createPut = (key: ByteString, value: string): Operation => ({
  op: 'keys.put',
  key,
  value: encodeUtf8(value),
  type: 'text/plain',
  ttlMs: undefined,
  lease: undefined,
  wantsPrevious: false,
});

function createAssignment(key: ByteString, value: string): KeyWrite {
  const action: RegisterAction = { type: 'write', value };
  return {
    key,
    transaction: singleOperation(createPut(key, value)),
    action,
    withResult: () => action,
  };
}

function createDeletion(key: ByteString): KeyWrite {
  const action: RegisterAction = { type: 'write', value: undefined };
  const range = { start: key, end: endOfKey(key) };
  const transaction = singleOperation({ op: 'keys.delete', ...range, wantsPrevious: false });
  return { key, transaction, action, withResult: () => action };
}

/** Creates the key if it does not exist. */
function createCompareAndSet(key: ByteString, value: string): KeyWrite {
  const action: RegisterAction = {
    type: 'compareAndSet',
    expected: undefined,
    value,
    wrote: undefined,
  };
  const absentComparison = { start: key, end: endOfKey(key), is: '=', number: 0 } as const;
  return {
    key,
    transaction: {
      compare: [{ on: 'keys.version', ...absentComparison }],
      success: [createPut(key, value)],
      failure: [],
    },
    action,
    withResult: result => ({ ...action, wrote: requireDone(result).succeeded }),
  };
}

function createAddition(key: ByteString): KeyWrite {
  const action: RegisterAction = { type: 'add', by: 1, saw: undefined };
  return {
    key,
    transaction: singleOperation({ op: 'keys.add', key, by: 1 }),
    action,
    withResult: result => ({ ...action, saw: extractSum(requireDone(result).answers) }),
  };
}

function extractSum([answer]: readonly OperationResult[]): string | undefined {
  return answer?.op === 'keys.add' ? answer.item.value : undefined;
}

function requireDone(result: TransactionResult): Extract<TransactionResult, { type: 'done' }> {
  if (result.type === 'done') return result;
  throw new SimulationFailure(`a transaction returned ${result.type}, expected done`);
}
