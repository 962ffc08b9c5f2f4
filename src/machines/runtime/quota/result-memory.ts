import { resultWeights, sumBytes } from '../../contract/memory-estimate.ts';
import type { OperationResult } from '../registry.ts';
import type { Result } from '../result.ts';
import { getOperationRule } from '../transaction.ts';

/** Estimated memory of a result that a session keeps for retries, without the values it returns. */
export function resultBytes(result: Result): number {
  if (result.type === 'remembered') return resultWeights.object + resultBytes(result.result);
  if (result.type !== 'done') return 2 * resultWeights.object;
  return resultWeights.object + sumBytes(result.answers, measureAnswer);
}

const measureAnswer = (answer: OperationResult): number =>
  resultWeights.object + getOperationRule(answer).resultBytes(answer);
