import type { ClusterClient } from '../../client/cluster-client.ts';
import { createClusterClient } from '../../client/create-client.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { readStoredMetadata } from './stored-metadata.ts';

/**
 * Creates a client of a cluster on this machine. On a secured cluster it authenticates with a
 * server's certificate, preferring a server whose data directory shows it as a member.
 */
export function createLocalClient(configuration: LoadedConfiguration): ClusterClient {
  const names = Object.keys(configuration.nodes);
  const isMember = (id: string): boolean => {
    const { config } = readStoredMetadata(configuration.dataRoot, id) ?? {};
    return config?.members.some(member => member.id === id) === true;
  };
  const name = names.find(isMember) ?? names[0] ?? '';
  const identity = { kind: 'server', name } as const;
  return createClusterClient(configuration, { connectsAtOnce: false, identity });
}
