import type { DeploymentRequest } from '../../api/services/parse-deployment.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import { listVolumeWarnings } from './volume-warnings.ts';

/**
 * Collects fresh load reports from a majority of servers if the placement is by `ballot`, and returns
 * the request's warnings with those that depend on the cluster. Call it before a plan or a deploy.
 */
export async function prepareDeployment(
  client: ClusterClient,
  { desired, warnings }: DeploymentRequest,
  workloads: Pick<Workloads, 'placement'> | undefined,
  timeoutMs: number,
): Promise<readonly string[]> {
  if (workloads?.placement === 'ballot')
    await client.query('services.ballot', {}, { consistency: 'quorum' }, timeoutMs);
  return [...warnings, ...(await listVolumeWarnings(client, desired, timeoutMs))];
}
