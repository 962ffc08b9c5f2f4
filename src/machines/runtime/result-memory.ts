import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import type { OperationResult } from './registry.ts';
import type { Result } from './result.ts';

const objectOverheadBytes = 200;
const bytesPerJobOutcome = 64;
const bytesPerNumber = 8;

/** Estimated memory of a result that a session keeps for retries, without the values it returns. */
export function resultBytes(result: Result): number {
  if (result.type === 'remembered') return objectOverheadBytes + resultBytes(result.result);
  if (result.type !== 'done') return 2 * objectOverheadBytes;
  return objectOverheadBytes * (1 + result.answers.length) + sumBytes(result.answers, contentBytes);
}

function contentBytes(operationResult: OperationResult): number {
  switch (operationResult.op) {
    case 'keys.put':
    case 'keys.add':
      return operationResult.item.key.length + stringBytes(operationResult.item.type);
    case 'keys.delete':
      return operationResult.previous.length * objectOverheadBytes;
    case 'keys.range':
      return operationResult.items.length * objectOverheadBytes;
    case 'etcd.txn':
      return operationResult.branches.length * bytesPerNumber;
    case 'custom.call':
      // The text may take two bytes per character, of which the session counts one.
      return operationResult.result?.length ?? 0;
    case 'jobs.add':
    case 'jobs.addDeduplicated':
    case 'jobs.addTraced':
      return operationResult.jobs.length * bytesPerJobOutcome;
    case 'bullmq.add':
      return sumBytes(operationResult.jobs, ({ id }) => bytesPerJobOutcome + stringBytes(id));
    case 'bullmq.recover':
    case 'bullmq.steerMany':
    case 'jobs.clean':
      return sumBytes(operationResult.ids, stringBytes);
    case 'jobs.settle':
    case 'jobs.steer':
      return operationResult.outcomes.length * bytesPerJobOutcome;
    case 'services.deploy':
    case 'services.scale':
    case 'services.rollBack':
      return operationResult.placed.length * objectOverheadBytes;
    default:
      return 0;
  }
}
