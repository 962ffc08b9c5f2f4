import { formatBytes } from '../format-bytes.ts';
import type { ConditionReport } from './condition.ts';

/** The fraction of the memory quota from which it counts as nearly exhausted. */
export const quotaWarningFraction = 0.8;
/** From this fraction of the memory quota on, ordinary writes no longer fit. */
const quotaFullFraction = 0.98;
/** Maximum number of servers that are named as setting the quota. */
const listedServersMax = 8;

type Budgets = readonly { readonly id: string; readonly budgetBytes: number | null | undefined }[];

/** Returns a phrase such as `, set by n1`. Empty if no known budget equals the quota. */
export function formatQuotaSetters(quotaBytes: number, members: Budgets): string {
  const ids = members
    .filter(({ budgetBytes }) => budgetBytes === quotaBytes)
    .map(({ id }) => id)
    .sort((a, b) => a.localeCompare(b));
  const omitted = ids.splice(listedServersMax);
  const suffix = omitted.length === 0 ? '' : ` and ${omitted.length} more`;
  return ids.length === 0 ? '' : `, set by ${ids.join(', ')}${suffix}`;
}

/** Reports a nearly exhausted memory quota, and names the members whose budget it is. */
export function reportLowQuota(
  { usedBytes, quotaBytes }: { readonly usedBytes: number; readonly quotaBytes: number },
  members: Budgets,
): ConditionReport[] {
  const fraction = usedBytes / quotaBytes;
  if (fraction < quotaWarningFraction) return [];
  const cause =
    `the cluster has used ${Math.floor(100 * fraction)} % of the memory quota of ` +
    `${formatBytes(quotaBytes)}${formatQuotaSetters(quotaBytes, members)} (writes that would ` +
    'exceed it are rejected)';
  const severity = fraction >= quotaFullFraction ? 'error' : 'warning';
  return [{ code: 'quotaLow', servers: [], cause, severity }];
}
