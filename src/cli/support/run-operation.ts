import { requireAnswer } from '../../api/transaction-result.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { singleOperation, type TransactionResult } from '../../machines/runtime/transaction.ts';
import { commandTimeoutMs } from './command-timeout.ts';

/** Submits a transaction with a single operation and returns its result. */
export async function submitOperation(
  client: ClusterClient,
  operation: Operation,
  timeoutMs = commandTimeoutMs,
): Promise<TransactionResult> {
  const transaction = singleOperation(operation);
  return (await client.transact(transaction, { timeoutMs })).result;
}

/** Runs one operation and returns its output. Throws RequestProblem if the transaction aborts. */
export async function runOperation<Op extends Operation['op']>(
  client: ClusterClient,
  operation: Operation & { readonly op: Op },
  timeoutMs = commandTimeoutMs,
) {
  return requireAnswer<Op>(operation.op, await submitOperation(client, operation, timeoutMs));
}
