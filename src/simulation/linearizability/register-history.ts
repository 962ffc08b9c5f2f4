import { unreachable } from '../../common/assert.ts';
import {
  checkLinearizability,
  defaultStepsMax,
  type Specification,
  type Timed,
} from './checker.ts';

/** The value of a key, or undefined if the key does not exist. */
export type KeyValue = string | undefined;

export type RegisterAction =
  | { readonly type: 'read'; readonly saw: KeyValue }
  | { readonly type: 'write'; readonly value: KeyValue }
  /** Adds to an integer. `saw` is the returned sum, if known. */
  | { readonly type: 'add'; readonly by: number; readonly saw: KeyValue }
  /** Writes if the key has the expected value. `wrote` is the outcome, if known. */
  | {
      readonly type: 'compareAndSet';
      readonly expected: KeyValue;
      readonly value: KeyValue;
      readonly wrote: boolean | undefined;
    };

/** A client operation on a single key. */
export type KeyOperation = Timed<RegisterAction> & { readonly key: string };

export type KeyVerdict =
  | { readonly type: 'linearizable'; readonly operations: number; readonly steps: number }
  | { readonly type: 'violated' | 'undecided'; readonly key: string; readonly detail: string };

/** Checks linearizability for each key separately, since the keys are independent. */
export function checkKeys(
  history: readonly KeyOperation[],
  stepsMax = defaultStepsMax,
): KeyVerdict {
  const operationsByKey = new Map<string, KeyOperation[]>();
  for (const timedOperation of history) {
    const operations = operationsByKey.get(timedOperation.key);
    if (operations === undefined) operationsByKey.set(timedOperation.key, [timedOperation]);
    else operations.push(timedOperation);
  }
  let steps = 0;
  for (const [key, operations] of operationsByKey) {
    const verdict = checkLinearizability(
      registerSpecification,
      operations.filter(constrainsHistory),
      stepsMax,
    );
    if (verdict.type !== 'linearizable') {
      return { type: verdict.type, key, detail: verdict.detail };
    }
    steps += verdict.steps;
  }
  return { type: 'linearizable', operations: history.length, steps };
}

/** Excludes reads that never returned, since they do not constrain the history. */
const constrainsHistory = ({ operation, returnedAt }: KeyOperation): boolean =>
  operation.type !== 'read' || returnedAt !== undefined;

type Register = { readonly value: KeyValue };

/** The sequential specification of a single key. */
const registerSpecification: Specification<Register, RegisterAction> = {
  initial: { value: undefined },
  step: (state, { operation: action, returnedAt }) => {
    const hasReturned = returnedAt !== undefined;
    switch (action.type) {
      case 'read':
        return action.saw === state.value ? state : undefined;
      case 'write':
        return { value: action.value };
      case 'add': {
        const sum = String(BigInt(state.value ?? '0') + BigInt(action.by));
        return hasReturned && action.saw !== sum ? undefined : { value: sum };
      }
      case 'compareAndSet': {
        const wouldWrite = state.value === action.expected;
        if (hasReturned && action.wrote !== wouldWrite) return undefined;
        return wouldWrite ? { value: action.value } : state;
      }
      default:
        return unreachable(action);
    }
  },
  spontaneousSteps: () => [],
  isReadOnly: action =>
    action.type === 'read' || (action.type === 'compareAndSet' && action.wrote === false),
  stateKey: ({ value }) => value ?? 'absent',
  describe: action => JSON.stringify(action),
};
