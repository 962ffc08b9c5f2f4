import type { ClusterClient } from '../../client/cluster-client.ts';
import { canonicalHost, resolveLocalhost } from '../../common/addresses.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { NodeStatus } from '../../machines/services/node.ts';
import { AgentServer, type AgentServerOptions } from '../proxy/agent-server.ts';
import { PublishedPorts } from '../proxy/published-ports.ts';
import { RouteFollower } from './route-follower.ts';

type ServiceProxy = {
  status(): Pick<NodeStatus, 'door' | 'listensOn'>;
  /** Reloads the routing table until its version (a count of changes) reaches `changes`. */
  wake(changes: number): void;
  close(): void;
};

/** Starts the node's service proxy, which serves published ports, tunnels and service logs. */
export async function startProxy(
  node: string,
  { nodes, workloads, localServer }: LoadedConfiguration,
  { client, ...options }: { readonly client: ClusterClient } & Omit<AgentServerOptions, 'host'>,
): Promise<ServiceProxy> {
  const addresses = ['127.0.0.1', ...(workloads?.allow.addresses ?? [])].map(canonicalHost);
  // Never bind a server's port, even if it is free: that server may be restarting.
  const serverPorts = new Set(Object.values(nodes).map(({ port }) => port));
  const bind = localServer?.bind;
  if (bind?.port !== undefined) serverPorts.add(bind.port);
  const ports = new PublishedPorts(
    ({ host, port }) => addresses.includes(canonicalHost(host)) && !serverPorts.has(port),
  );
  const follower = new RouteFollower(client, node, ports);
  const { host: configuredHost = 'localhost' } = nodes[node] ?? {};
  const host = resolveLocalhost(configuredHost);
  const bindHost = resolveLocalhost(bind?.host ?? host);
  const server = await AgentServer.start({ ...options, host, bindHost }).catch((error: Error) => {
    process.stderr.write(`other nodes cannot reach the services of ${node}: ${error.message}\n`);
    return undefined;
  });
  return {
    status: () => ({ door: server?.endpoint, listensOn: ports.listensOn }),
    wake: changes => follower.wake(changes),
    close: () => {
      follower.close();
      ports.close();
      server?.close();
    },
  };
}
