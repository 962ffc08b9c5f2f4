import { quotaAbortReason } from '../../common/errors/quota-error.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { compactToRevision, keysSlot, newestRevision } from '../kv/state.ts';
import {
  bookkeepingBytes,
  historyReserveBytes,
  type MeteredState,
  totalMachineBytes,
} from './memory-usage.ts';
import type { Operation } from './registry.ts';
import { getOperationRule, type Transaction } from './transaction.ts';

/**
 * Creates the quota check for a transaction that has not started yet. The check throws Aborted if
 * the transaction has grown the state and the result exceeds the quota.
 *
 * The check runs during apply, after deduplication, against a quota from the log. So all replicas
 * agree, writes in flight cannot overshoot, and a retry of a committed write gets its first result.
 */
export function createQuotaCheck(
  state: MeteredState,
  { success, failure }: Transaction,
): ((draft: Draft) => void) | undefined {
  const { quotaBytes } = state;
  if (quotaBytes === undefined) return undefined;
  const beforeBytes = totalMachineBytes(state.states);
  return draft => {
    const afterBytes = totalMachineBytes(draft.states);
    if (afterBytes <= beforeBytes) return;
    const neededBytes = afterBytes + bookkeepingBytes(state);
    const exceedsQuota = (operation: Operation): boolean =>
      neededBytes > quotaBytes * getOperationRule(operation).whenFull.quotaFactor(operation, draft);
    if (neededBytes > quotaBytes && (draft.succeeded ? success : failure).some(exceedsQuota)) {
      throw new Aborted(quotaAbortReason(neededBytes, quotaBytes));
    }
    reclaimHistory(draft, historyReserveBytes(state) + Math.max(0, quotaBytes - neededBytes));
  };
}

/**
 * History keeps its newest revision regardless of size, so a large range delete frees nothing until
 * the next write to a key. Compact that revision as soon as other state needs its memory.
 */
function reclaimHistory(draft: Draft, availableBytes: number): void {
  const keys = draft.get(keysSlot);
  if (keys.history.bytes <= availableBytes) return;
  draft.set(keysSlot, compactToRevision(keys, newestRevision(keys)));
}
