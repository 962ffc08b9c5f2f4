import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';

/**
 * Collects fresh load reports from a majority of servers before placing services. Does nothing
 * unless `workloads.placement` is `ballot`.
 */
export async function collectLoadReports(
  client: ClusterClient,
  workloads: Pick<Workloads, 'placement'> | undefined,
  timeoutMs: number,
): Promise<void> {
  if (workloads?.placement !== 'ballot') return;
  await client.query('services.ballot', {}, { consistency: 'quorum' }, timeoutMs);
}
