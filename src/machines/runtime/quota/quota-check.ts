import { quotaAbortReason } from '../../../common/errors/quota-error.ts';
import { Aborted, type Draft, type QuotaMeter, type QuotaUsage } from '../../contract/draft.ts';
import { getOutcomeQuotaFactor } from '../../jobs/quota-rules.ts';
import { compactToRevision, keysSlot, newestRevision } from '../../kv/state.ts';
import type { Operation } from '../registry.ts';
import type { ReplicatedState } from '../state-types.ts';
import { getOperationRule, type Transaction } from '../transaction.ts';
import {
  bookkeepingBytes,
  historyReserveBytes,
  totalMachineBytes,
  usedBytes,
} from './memory-usage.ts';

/**
 * Creates the quota meter for a transaction that has not started yet. Its check throws Aborted if
 * the transaction has grown the state and the result exceeds the quota.
 *
 * The check runs during apply, after deduplication, against a quota from the log. So all replicas
 * agree, writes in flight cannot overshoot, and a retry of a committed write gets its first result.
 */
export function createQuotaMeter(
  state: ReplicatedState,
  transaction: Transaction,
): QuotaMeter | undefined {
  const scripted = state.limits.scriptUsage?.(state.appliedIndex, transaction);
  const { quotaBytes } = scripted ?? state;
  if (quotaBytes === undefined) return undefined;
  const beforeBytes = totalMachineBytes(state);
  const toUsedBytes = (machineBytes: number): number =>
    scripted?.usedBytes ?? machineBytes + bookkeepingBytes(state);
  return {
    quotaBytes,
    measure: draft => ({ usedBytes: toUsedBytes(totalMachineBytes(draft)), quotaBytes }),
    check(draft) {
      const afterBytes = totalMachineBytes(draft);
      if (afterBytes <= beforeBytes) return;
      const neededBytes = toUsedBytes(afterBytes);
      const exceedsQuota = (operation: Operation): boolean =>
        neededBytes >
        quotaBytes * getOperationRule(operation).whenFull.quotaFactor(operation, draft);
      const allowedBytes = quotaBytes * (draft.completesJob ? getOutcomeQuotaFactor(draft) : 1);
      const branch = draft.succeeded ? transaction.success : transaction.failure;
      if (neededBytes > allowedBytes && branch.some(exceedsQuota))
        throw new Aborted(quotaAbortReason(neededBytes, quotaBytes));
      reclaimHistory(draft, historyReserveBytes(state) + Math.max(0, quotaBytes - neededBytes));
    },
  };
}

/** Returns undefined while there is no quota. */
export function measureQuota(state: ReplicatedState): QuotaUsage | undefined {
  const { limits, appliedIndex, quotaBytes } = state;
  if (limits.scriptUsage !== undefined) return limits.scriptUsage(appliedIndex);
  return quotaBytes === undefined ? undefined : { usedBytes: usedBytes(state), quotaBytes };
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
