import { z } from 'zod';
import { isAppend } from '../../machines/journal/appends.ts';
import { operationsMax, type Transaction } from '../../machines/runtime/transaction.ts';
import { RequestProblem } from '../core/problem.ts';

const batchId = z.uuid({ error: 'expected a UUID' });

/** The parameters with which a client keeps several transactions of appends in flight, in order. */
export const appendOrderQuery = z.strictObject({
  batch: batchId.optional(),
  follows: batchId.optional(),
});
export type AppendOrder = z.output<typeof appendOrderQuery>;

/** Names the first batch of a transaction, and makes the transaction depend on an earlier batch. */
export function withAppendOrder(
  transaction: Transaction,
  { batch, follows }: AppendOrder = {},
): Transaction {
  if (batch === undefined && follows === undefined) return transaction;
  const {
    compare,
    success: [first, ...others],
    failure,
  } = transaction;
  const hasRoom = transaction.success.length + failure.length < operationsMax;
  if (first === undefined || !isAppend(first) || compare.length > 0 || !hasRoom) {
    throw new RequestProblem(
      'badParameter',
      `"batch" and "follows" need a transaction that begins with an append, and has no comparisons and fewer than ${operationsMax} operations`,
      'Omit the parameters, or send the appends in a transaction of their own.',
    );
  }
  const named = { ...first, batchId: batch ?? first.batchId };
  // The check comes last, so that the results keep their positions.
  return { compare, success: [named, ...others, { op: 'journal.endGroup', follows }], failure };
}
