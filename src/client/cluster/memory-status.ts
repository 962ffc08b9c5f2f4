import { type ActiveCondition, toActiveCondition } from '../../common/conditions/condition.ts';
import { quotaWarningFraction, reportLowQuota } from '../../common/conditions/quota-report.ts';
import { findMetric, type MachineMetric } from '../../machines/runtime/metrics.ts';
import type { MemberView } from './member-view.ts';

export type MemoryStatus = {
  readonly usedBytes: number;
  readonly quotaBytes: number;
  /** At least 80 % of the quota is used. */
  readonly isNearQuota: boolean;
};

/** A server's memory usage. Undefined if it is unreachable or the cluster has no quota yet. */
export function readMemoryStatus(metrics: readonly MachineMetric[]): MemoryStatus | undefined {
  const quotaBytes = findMetric(metrics, 'memory', 'quotaBytes');
  if (quotaBytes === 0) return undefined;
  const usedBytes = findMetric(metrics, 'memory', 'usedBytes');
  return { usedBytes, quotaBytes, isNearQuota: usedBytes >= quotaWarningFraction * quotaBytes };
}

/** The usage on the server that reports the fullest quota. */
export const findHighestUsage = (members: readonly MemberView[]): MemoryStatus | undefined =>
  members
    .flatMap(({ figures }) => readMemoryStatus(figures) ?? [])
    .sort((a, b) => b.usedBytes / b.quotaBytes - a.usedBytes / a.quotaBytes)[0];

export const listBudgets = (members: readonly MemberView[]) =>
  members.map(({ id, fact }) => ({ id, budgetBytes: fact?.memoryBudgetBytes }));

/** Derives `quotaLow` from the servers' metrics, unless a leader has reported it. */
export function addLowQuota(
  conditions: readonly ActiveCondition[],
  members: readonly MemberView[],
): readonly ActiveCondition[] {
  const memory = findHighestUsage(members);
  if (memory === undefined || conditions.some(({ code }) => code === 'quotaLow')) return conditions;
  const reports = reportLowQuota(memory, listBudgets(members));
  return [...conditions, ...reports.map(report => toActiveCondition(report))];
}
