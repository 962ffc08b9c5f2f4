import type { Volumes } from '../../api/services/volume-body.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';

/** Returns the volumes and moves of a deployment. A server of version 0.3.0 has none to report. */
export async function readVolumes(
  client: Pick<ClusterClient, 'query'>,
  deployment: string,
  readOptions: Parameters<ClusterClient['query']>[2],
  timeoutMs: number,
): Promise<Volumes> {
  try {
    const query = { deployment, node: undefined };
    return (await client.query('services.volumes', query, readOptions, timeoutMs)).answer;
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'notUnderstood')
      return { volumes: [], moves: [] };
    throw error;
  }
}
