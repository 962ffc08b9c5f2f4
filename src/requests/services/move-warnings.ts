import type { ClusterClient } from '../../client/cluster-client.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { heartbeatLagMaxMs } from '../../machines/services/scheduling/placement.ts';
import { readVolumes } from './read-volumes.ts';

const describeRisk = (server: string): string =>
  `${server} may still run the service on its old volumes, so both copies may run until that ` +
  'server is back. Make sure that the old machine is off, or stop the service there';

/** Returns the warnings for a move to empty volumes. Call it before the move changes the records. */
export async function listEmptyMoveWarnings(
  client: Pick<ClusterClient, 'query'>,
  instanceId: string,
  timeoutMs: number,
): Promise<readonly string[]> {
  try {
    const servers = await findUnreachableServers(client, instanceId, timeoutMs);
    return servers.map(server => describeRisk(`${server} is unreachable and`));
  } catch (error) {
    if (!isAccessError(error)) throw error;
    return [describeRisk('if the old server is unreachable, it')];
  }
}

async function findUnreachableServers(
  client: Pick<ClusterClient, 'query'>,
  instanceId: string,
  timeoutMs: number,
): Promise<readonly string[]> {
  const all = await client.query(
    'services.instances',
    { node: undefined },
    leaseReadOptions,
    timeoutMs,
  );
  const instance = all.answer.instances.find(({ id }) => id === instanceId);
  if (instance === undefined) return [];
  const { deployment, services, replica } = instance;
  const [{ answer: fleet }, { volumes }] = await Promise.all([
    client.query('services.nodes', {}, leaseReadOptions, timeoutMs),
    readVolumes(client, deployment, leaseReadOptions, timeoutMs),
  ]);
  const oldServers = volumes
    .filter(volume => volume.isShared || volume.replica === replica)
    .filter(volume => volume.services.some(service => services.includes(service)))
    .map(({ node }) => node);
  const newestMs = Math.max(...fleet.nodes.map(({ renewedAtMs }) => renewedAtMs));
  return fleet.nodes
    .filter(({ isLost, renewedAtMs }) => isLost || newestMs - renewedAtMs > heartbeatLagMaxMs)
    .map(({ name }) => name)
    .filter(name => oldServers.includes(name));
}
