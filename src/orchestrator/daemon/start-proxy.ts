import type { ClusterClient } from '../../client/cluster-client.ts';
import { canonicalHost, hostName } from '../../common/addresses.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { NodeStanding } from '../../machines/services/node.ts';
import { AgentServer, type AgentServerOptions } from '../proxy/agent-server.ts';
import { PublishedPorts } from '../proxy/published-ports.ts';
import { RouteFollower } from './route-follower.ts';

type Reach = {
  standing(): Pick<NodeStanding, 'door' | 'listensOn'>;
  /** Services have changed so many times. */
  wake(changes: number): void;
  close(): void;
};

/** How services are reached through this node: their published ports, and what they write. */
export async function startReach(
  node: string,
  { nodes, workloads }: LoadedConfiguration,
  { client, ...options }: { readonly client: ClusterClient } & Omit<AgentServerOptions, 'host'>,
): Promise<Reach> {
  const addresses = ['127.0.0.1', ...(workloads?.allow.addresses ?? [])].map(canonicalHost);
  // Their owner may be about to come back.
  const ownPorts = new Set(Object.values(nodes).map(({ port }) => port));
  const ports = new PublishedPorts(
    ({ host, port }) => addresses.includes(canonicalHost(host)) && !ownPorts.has(port),
  );
  const follower = new RouteFollower(client, node, ports);
  const { host: named = 'localhost' } = nodes[node] ?? {};
  const host = hostName(named);
  const server = await AgentServer.start({ ...options, host }).catch((error: Error) => {
    process.stderr.write(`others cannot reach the services of ${node}: ${error.message}\n`);
    return undefined;
  });
  return {
    standing: () => ({ door: server?.door, listensOn: ports.listensOn }),
    wake: changes => follower.wake(changes),
    close: () => {
      follower.close();
      ports.close();
      server?.close();
    },
  };
}
