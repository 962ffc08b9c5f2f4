import { abortProblem } from '../../api/abort-problem.ts';
import { answerTo } from '../../api/core/operation-result.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { only, type TransactionResult } from '../../machines/runtime/transaction.ts';
import { commandTimeoutMs } from './with-client.ts';

/** Submits a transaction with a single operation and returns its result. */
export async function operate(
  client: ClusterClient,
  operation: Operation,
): Promise<TransactionResult> {
  const transaction = only(operation);
  return (await client.transact(transaction, { timeoutMs: commandTimeoutMs })).result;
}

/** Runs one operation and returns its output. Throws RequestProblem if the transaction aborts. */
export async function done<Op extends Operation['op']>(
  client: ClusterClient,
  operation: Operation & { readonly op: Op },
) {
  const result = await operate(client, operation);
  if (result.type === 'done') return answerTo(operation.op, result.answers[0]);
  throw abortProblem(result.reason);
}
