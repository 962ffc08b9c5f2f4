import { mebibyte } from '../../common/types.ts';
import { findMetric, type MachineMetric } from '../../machines/runtime/metrics.ts';

const quotaWarningFraction = 0.8;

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

/**
 * Returns health warnings about the memory quota, as phrases to which the caller prepends the
 * server's name.
 */
export function listQuotaWarnings(metrics: readonly MachineMetric[]): string[] {
  const status = readMemoryStatus(metrics);
  if (!status?.isNearQuota) return [];
  const percent = Math.floor((100 * status.usedBytes) / status.quotaBytes);
  const quotaText = `the memory quota of ${Math.round(status.quotaBytes / mebibyte)} MiB`;
  return [`has used ${percent} % of ${quotaText} (writes that would exceed it are rejected)`];
}
