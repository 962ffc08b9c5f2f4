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
  /** Increments an integer. `saw` is the returned sum, if known. */
  | { readonly type: 'add'; readonly by: 1; readonly saw: KeyValue }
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
      rankActions(operations.filter(constrainsHistory)),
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

/** An action with the number of increments without a response that were called before it. */
type RankedAction = RegisterAction & { readonly rank: number };

function rankActions(operations: readonly KeyOperation[]): Timed<RankedAction>[] {
  let rank = 0;
  return operations
    .toSorted((a, b) => a.calledAt - b.calledAt)
    .map(timed => {
      const isOptionalAdd = timed.operation.type === 'add' && timed.returnedAt === undefined;
      return { ...timed, operation: { ...timed.operation, rank: isOptionalAdd ? rank++ : rank } };
    });
}

type Register = {
  readonly value: KeyValue;
  /** Whether the last operation had no response, so that only a later one can prove it. */
  readonly isUnproven: boolean;
  /** The number of increments without a response that have taken effect. */
  readonly optionalAddCount: number;
};

/** Returns the value after an action, or undefined if its result is impossible. */
function applyAction(
  value: KeyValue,
  action: RegisterAction,
  hasReturned: boolean,
): { readonly value: KeyValue } | undefined {
  switch (action.type) {
    case 'read':
      return action.saw === value ? { value } : undefined;
    case 'write':
      return action;
    case 'add': {
      const sum = String(BigInt(value ?? '0') + BigInt(action.by));
      return hasReturned && action.saw !== sum ? undefined : { value: sum };
    }
    case 'compareAndSet': {
      const wouldWrite = value === action.expected;
      if (hasReturned && action.wrote !== wouldWrite) return undefined;
      return wouldWrite ? action : { value };
    }
    default:
      return unreachable(action);
  }
}

/**
 * The sequential specification of a single key. Operations without a response are optional, and a
 * search of all their subsets would not end. It therefore overwrites none of them at once, which
 * equals leaving it out, and takes the increments among them in the order of their calls.
 */
const registerSpecification: Specification<Register, RankedAction> = {
  initial: { value: undefined, isUnproven: false, optionalAddCount: 0 },
  step: (state, { operation: action, returnedAt }) => {
    const isOptional = returnedAt === undefined;
    const isOptionalAdd = isOptional && action.type === 'add';
    if (state.isUnproven && action.type === 'write') return undefined;
    if (isOptionalAdd && action.rank !== state.optionalAddCount) return undefined;
    const next = applyAction(state.value, action, !isOptional);
    if (next === undefined) return undefined;
    if (next.value === state.value && (isOptional || !state.isUnproven)) return state;
    const optionalAddCount = state.optionalAddCount + Number(isOptionalAdd);
    return { value: next.value, isUnproven: isOptional, optionalAddCount };
  },
  spontaneousSteps: () => [],
  isReadOnly: action =>
    action.type === 'read' || (action.type === 'compareAndSet' && action.wrote === false),
  stateKey: ({ value = 'absent', isUnproven }) => (isUnproven ? `${value} (unproven)` : value),
  describe: ({ rank: _, ...action }) => JSON.stringify(action),
};
