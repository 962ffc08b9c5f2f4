import type { Operation } from '../../machines/runtime/registry.ts';
import { singleOperation, type Transaction } from '../../machines/runtime/transaction.ts';
import type { Random } from '../core/random.ts';
import { lotteryName } from '../models/custom/lottery-machine.ts';

/**
 * Returns a call of the lottery, or adds calls to both branches of a random transaction. Its
 * conditions and aborts make the leader's guesses wrong.
 */
export function addLotteryCalls(random: Random, base: Transaction, owner: string): Transaction {
  const createCall = (): Operation => ({
    op: 'custom.call',
    machine: lotteryName,
    command: random.pick(['take', 'release'] as const),
    input: JSON.stringify(owner),
    minVersion: undefined,
  });
  if (random.chance(0.4)) return singleOperation(createCall());
  const withCalls = (operations: readonly Operation[]): Operation[] => [
    createCall(),
    ...operations,
    ...(random.chance(0.3) ? [createCall()] : []),
  ];
  return { ...base, success: withCalls(base.success), failure: withCalls(base.failure) };
}
