import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';

type Volumes = Omit<QueryResult<'services.volumes'>, 'isTracked'>;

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

/** Describes where a deployment's data is, and the move in progress, if any. */
export const toVolumesBody = ({ volumes, moves: [move] }: Volumes) => ({
  volumes: volumes.map(({ name, kind, services, replica, isShared, node, isMovable, message }) => ({
    name,
    kind,
    services,
    replica: isShared ? null : replica,
    node,
    movable: isMovable,
    message,
  })),
  move:
    move === undefined
      ? null
      : {
          volumes: move.transfers.map(({ source }) => source.name),
          to: move.to,
          phase: move.phase,
        },
});
