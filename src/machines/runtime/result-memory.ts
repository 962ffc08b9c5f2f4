import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import type { OperationResult } from './registry.ts';
import type { Result } from './result.ts';

const objectBytes = 200;
const outcomeBytes = 64;

/** Estimated memory of a result that a session keeps for retries, without the values it returns. */
export function resultBytes(result: Result): number {
  if (result.type === 'remembered') return objectBytes + resultBytes(result.result);
  if (result.type !== 'done') return 2 * objectBytes;
  return objectBytes * (1 + result.answers.length) + sumBytes(result.answers, contentBytes);
}

function contentBytes(answer: OperationResult): number {
  switch (answer.op) {
    case 'keys.put':
    case 'keys.add':
      return answer.item.key.length + stringBytes(answer.item.type);
    case 'keys.delete':
      return answer.previous.length * objectBytes;
    case 'keys.range':
      return answer.items.length * objectBytes;
    case 'custom.call':
      // The text may take two bytes per character, of which the session counts one.
      return answer.result?.length ?? 0;
    case 'jobs.add':
    case 'jobs.addDeduplicated':
      return answer.jobs.length * outcomeBytes;
    case 'jobs.clean':
      return sumBytes(answer.ids, stringBytes);
    case 'jobs.settle':
    case 'jobs.steer':
      return answer.outcomes.length * outcomeBytes;
    case 'services.deploy':
    case 'services.scale':
    case 'services.rollBack':
      return answer.placed.length * objectBytes;
    default:
      return 0;
  }
}
