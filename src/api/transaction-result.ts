import type { Operation } from '../machines/runtime/registry.ts';
import type { TransactionResult } from '../machines/runtime/transaction.ts';
import { abortProblem } from './abort-problem.ts';
import { expectResult, type ResultFor } from './core/operation-result.ts';

/** Returns the result of a transaction that was applied. Throws a RequestProblem if it aborted. */
export function requireApplied(
  result: TransactionResult,
): TransactionResult & { readonly type: 'done' } {
  if (result.type === 'aborted') throw abortProblem(result.reason);
  return result;
}

/** Returns the result of a transaction's only operation. Throws a RequestProblem if it aborted. */
export const requireAnswer = <Op extends Operation['op']>(
  op: Op,
  result: TransactionResult,
): ResultFor<Op> => expectResult(op, requireApplied(result).answers[0]);
