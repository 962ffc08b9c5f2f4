import { supportedFeatureLevel } from '../../../common/feature-levels.ts';
import type { Operation } from '../registry.ts';
import { getOperationRule, type Transaction } from '../transaction.ts';

/** Whether the operation is accepted when the disk or a write queue is full. See `WhenFull`. */
export const isRemedy = (operation: Operation, level = supportedFeatureLevel): boolean =>
  getOperationRule(operation).whenFull.isRemedy(operation, level);

/** Whether a transaction holds only remedies, whichever branch runs. */
export const isRemedyTransaction = ({ success, failure }: Transaction): boolean =>
  success.every(operation => isRemedy(operation)) &&
  failure.every(operation => isRemedy(operation));
