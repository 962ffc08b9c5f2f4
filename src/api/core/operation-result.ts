import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Operation, OperationResult } from '../../machines/runtime/registry.ts';

export type ResultFor<Op extends Operation['op']> = Extract<OperationResult, { readonly op: Op }>;

/** Narrows a result to the type for operation `op`. Throws `notUnderstood` on a mismatch. */
export function expectResult<Op extends Operation['op']>(
  op: Op,
  result: OperationResult | undefined,
): ResultFor<Op> {
  if (result?.op === op) return result as ResultFor<Op>;
  throw new ClusterError('notUnderstood', `the server returned no result for operation ${op}`);
}
