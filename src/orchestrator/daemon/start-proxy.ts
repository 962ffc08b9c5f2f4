import type { ClusterClient } from '../../client/cluster-client.ts';
import { canonicalHost, resolveLocalhost } from '../../common/addresses.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { NodeStatus } from '../../machines/services/node.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import type { AgentSecurity } from '../proxy/agent-guard.ts';
import { AgentServer, type AgentServerOptions } from '../proxy/agent-server.ts';
import { PublishedPorts } from '../proxy/published-ports.ts';
import { RouteFollower } from './route-follower.ts';

type ServiceProxy = {
  status(): Pick<NodeStatus, 'door' | 'listensOn'>;
  /** Reloads the routing table until its version (a count of changes) reaches `changes`. */
  wake(changes: number): void;
  close(): void;
};

type ProxyOptions = Pick<AgentServerOptions, 'logs' | 'isLocalInstance'> & {
  readonly client: ClusterClient;
  readonly credentials: CredentialStore;
};

const authCheckTimeoutMs = 5000;

/** Starts the node's service proxy, which serves published ports, tunnels and service logs. */
export async function startProxy(
  node: string,
  { nodes, workloads, localServer }: LoadedConfiguration,
  { client, credentials, ...options }: ProxyOptions,
): Promise<ServiceProxy> {
  const allowedHosts = ['127.0.0.1', ...(workloads?.allow.addresses ?? [])].map(canonicalHost);
  // Never bind a server's port, even if it is free: that server may be restarting.
  const serverPorts = new Set(Object.values(nodes).map(({ port }) => port));
  const bindAddress = localServer?.bind;
  if (bindAddress?.port !== undefined) serverPorts.add(bindAddress.port);
  const ports = new PublishedPorts(
    ({ host, port }) => allowedHosts.includes(canonicalHost(host)) && !serverPorts.has(port),
  );
  const routeFollower = new RouteFollower(client, node, ports);
  const { host: configuredHost = 'localhost' } = nodes[node] ?? {};
  const host = resolveLocalhost(configuredHost);
  const bindHost = resolveLocalhost(bindAddress?.host ?? host);
  const security = createAgentSecurity(client, credentials);
  const server = await AgentServer.start({ ...options, host, bindHost, security }).catch(
    (error: Error) => {
      process.stderr.write(`other nodes cannot reach the services of ${node}: ${error.message}\n`);
      return undefined;
    },
  );
  return {
    status: () => ({ door: server?.endpoint, listensOn: ports.listensOn }),
    wake: changes => routeFollower.wake(changes),
    close: () => {
      routeFollower.close();
      ports.close();
      server?.close();
    },
  };
}

const createAgentSecurity = (
  client: ClusterClient,
  credentials: CredentialStore,
): AgentSecurity => ({
  credentials,
  authorizeLogs: token => client.withToken(token).authorize('services.read', authCheckTimeoutMs),
  listRevokedSerials: async () => {
    const queryResult = await client.query(
      'auth.revokedSerials',
      {},
      { consistency: 'local' },
      authCheckTimeoutMs,
    );
    return queryResult.answer.serials;
  },
});
