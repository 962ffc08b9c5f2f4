import { parseCallExpiry } from '../../common/call-key.ts';
import { isStale } from '../../machines/runtime/apply/machine-calls.ts';
import type { AppliedItem } from '../../machines/runtime/replicated-state.ts';
import type { Coverage } from '../core/coverage.ts';

/** Counts the results of an entry that their clients handle without telling the workloads. */
export function countResults(items: readonly AppliedItem[], coverage: Coverage): void {
  if (items.length > 1) coverage.increment('requests batched in one entry');
  for (const { result } of items) {
    if (isStale(result)) coverage.increment('stale effects');
    if (result.type !== 'aborted') continue;
    if (result.reason.startsWith('batchMissing')) coverage.increment('append group out of order');
    if (parseCallExpiry(result.reason) !== undefined) coverage.increment('late SDK write refused');
  }
}
