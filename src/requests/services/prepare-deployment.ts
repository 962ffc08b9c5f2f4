import { refuseLosses } from '../../api/core/confirmation.ts';
import type { DeploymentRequest } from '../../api/services/parse-deployment.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import { listReplacedServices, readDeployedServices } from './replaced-services.ts';
import { listVolumeWarnings } from './volume-warnings.ts';

type PrepareOptions = {
  readonly workloads: Pick<Workloads, 'placement'> | undefined;
  /** Whether a request that removes services it does not name gets a warning instead of an error. */
  readonly acceptsLoss: boolean;
  readonly timeoutMs: number;
};

/**
 * Collects fresh load reports from a majority of servers if the placement is by `ballot`, and returns
 * the request's warnings with those that depend on the cluster. Call it before a plan or a deploy.
 */
export async function prepareDeployment(
  client: ClusterClient,
  request: DeploymentRequest,
  { workloads, acceptsLoss, timeoutMs }: PrepareOptions,
): Promise<readonly string[]> {
  const { desired, warnings } = request;
  const deployed = await readDeployedServices(client, desired.name, timeoutMs);
  const losses = listReplacedServices(request, deployed);
  if (!acceptsLoss) refuseLosses(losses);
  if (workloads?.placement === 'ballot')
    await client.query('services.ballot', {}, { consistency: 'quorum' }, timeoutMs);
  return [...warnings, ...losses, ...(await listVolumeWarnings(client, desired, timeoutMs))];
}
