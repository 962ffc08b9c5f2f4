import { staleEffectsReason } from '../../contract/call-effects.ts';
import { Aborted, Draft, type States } from '../../contract/draft.ts';
import type { Operation } from '../registry.ts';
import type { Result } from '../result.ts';
import { conditionsHold, type Transaction } from '../transaction.ts';
import type { LogClock } from './log-clock.ts';

/* Finds the calls of custom state machines in a transaction, for the leader that runs them. */

export type CallOperation = Extract<Operation, { readonly op: 'custom.call' }>;

const isCall = (operation: Operation): operation is CallOperation => operation.op === 'custom.call';

export const hasCalls = ({ success, failure }: Transaction): boolean =>
  success.some(isCall) || failure.some(isCall);

export const findFirstCall = ({ success, failure }: Transaction): CallOperation | undefined =>
  success.find(isCall) ?? failure.find(isCall);

export const callsMachine = ({ success, failure }: Transaction, machine: string): boolean =>
  [...success, ...failure].some(operation => isCall(operation) && operation.machine === machine);

/** Whether the transaction has neither an effect nor a result, and its commands must run again. */
export const isStale = (result: Result): boolean =>
  result.type === 'aborted' && result.reason === staleEffectsReason;

type State = {
  readonly states: States;
  readonly token: number;
  readonly level: number;
  readonly clock: LogClock;
  readonly appliedIndex: number;
};

/** Returns the branch that the transaction would take on this state, with its calls. */
export function predictCalls(
  state: State,
  { compare, success, failure }: Transaction,
): { readonly succeeded: boolean; readonly calls: readonly CallOperation[] } {
  try {
    const succeeded = compare.length === 0 || conditionsHold(createReader(state), compare);
    return { succeeded, calls: (succeeded ? success : failure).filter(isCall) };
  } catch (error) {
    if (!(error instanceof Aborted)) throw error;
    return { succeeded: false, calls: [] };
  }
}

/** Conditions only read, so the draft needs neither a commit nor an abort. */
const createReader = (state: State): Draft =>
  new Draft({ ...state.clock, index: state.appliedIndex, item: 0 }, state, () => undefined);
