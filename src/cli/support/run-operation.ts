import { requireAnswer } from '../../api/transaction-result.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { commandTimeoutMs } from './command-timeout.ts';

/** Runs one operation and returns its output. Throws RequestProblem if the transaction aborts. */
export async function runOperation<Op extends Operation['op']>(
  client: ClusterClient,
  operation: Operation & { readonly op: Op },
  timeoutMs = commandTimeoutMs,
) {
  const { result } = await client.transact(singleOperation(operation), { timeoutMs });
  return requireAnswer<Op>(operation.op, result);
}
