import { ClusterError } from './cluster-error.ts';

/** The abort reason of a transaction that exceeds the memory quota. Part of replicated state. */
export const quotaAbortReason = (neededBytes: number, quotaBytes: number): string =>
  `quotaExceeded ${neededBytes} ${quotaBytes}`;

/**
 * Converts a transaction's abort reason to a ClusterError if the memory quota was exceeded. Returns
 * undefined for any other reason.
 */
export function parseQuotaError(reason: string): ClusterError | undefined {
  const [code, neededBytes, quotaBytes] = reason.split(' ');
  if (code !== 'quotaExceeded') return undefined;
  return new ClusterError(
    code,
    `the write would grow the cluster's state to at least ${neededBytes} bytes, above its memory ` +
      `quota of ${quotaBytes} bytes; delete data or raise the quota`,
  );
}
