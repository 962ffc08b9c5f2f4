import { type ByteString, endOfKey, utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Answer, Operation } from '../../machines/runtime/registry.ts';
import type { Transaction, TransactionResult } from '../../machines/runtime/transaction.ts';
import { SimulationFailure } from '../core/failure.ts';
import type { Random } from '../core/random.ts';
import type { RegisterAction } from '../linearizability/register-history.ts';

/** A single-key write, both as a transaction and as an action for the linearizability check. */
export type KeyWrite = {
  readonly key: ByteString;
  readonly transaction: Transaction;
  readonly action: RegisterAction;
  /** Returns the action with its observed result filled in. */
  actionDone(result: TransactionResult): RegisterAction;
};

const texts = ['a', 'b'].map(utf8BytesOf);
const numbers = ['n', 'm'].map(utf8BytesOf);

export const anyKey = (random: Random): ByteString =>
  random.pick([...texts, ...numbers] as [ByteString, ...ByteString[]]);

export function randomKeyWrite(random: Random, value: string): KeyWrite {
  if (random.chance(0.4)) return addition(random.pick(numbers as [ByteString, ...ByteString[]]));
  const key = random.pick(texts as [ByteString, ...ByteString[]]);
  if (random.chance(0.2)) return deletion(key);
  return random.chance(0.3) ? compareAndSet(key, value) : assignment(key, value);
}

const only = (operation: Operation): Transaction => ({
  compare: [],
  success: [operation],
  failure: [],
});

const put = (key: ByteString, value: string): Operation => ({
  op: 'keys.put',
  key,
  value: utf8BytesOf(value),
  type: 'text/plain',
  ttlMs: undefined,
  lease: undefined,
  wantsPrevious: false,
});

function assignment(key: ByteString, value: string): KeyWrite {
  const action: RegisterAction = { type: 'write', value };
  return { key, transaction: only(put(key, value)), action, actionDone: () => action };
}

function deletion(key: ByteString): KeyWrite {
  const action: RegisterAction = { type: 'write', value: undefined };
  const range = { start: key, end: endOfKey(key) };
  const transaction = only({ op: 'keys.delete', ...range, wantsPrevious: false });
  return { key, transaction, action, actionDone: () => action };
}

/** Creates the key if it does not exist. */
function compareAndSet(key: ByteString, value: string): KeyWrite {
  const action: RegisterAction = {
    type: 'compareAndSet',
    expected: undefined,
    value,
    wrote: undefined,
  };
  const absent = { start: key, end: endOfKey(key), is: '=', number: 0 } as const;
  return {
    key,
    transaction: {
      compare: [{ on: 'keys.version', ...absent }],
      success: [put(key, value)],
      failure: [],
    },
    action,
    actionDone: result => ({ ...action, wrote: done(result).succeeded }),
  };
}

function addition(key: ByteString): KeyWrite {
  const action: RegisterAction = { type: 'add', by: 1, saw: undefined };
  return {
    key,
    transaction: only({ op: 'keys.add', key, by: 1 }),
    action,
    actionDone: result => ({ ...action, saw: addedIn(done(result).answers) }),
  };
}

function addedIn([answer]: readonly Answer[]): string | undefined {
  return answer?.op === 'keys.add' ? answer.item.value : undefined;
}

function done(result: TransactionResult): Extract<TransactionResult, { type: 'done' }> {
  if (result.type === 'done') return result;
  throw new SimulationFailure(`a transaction returned ${result.type}, expected done`);
}
