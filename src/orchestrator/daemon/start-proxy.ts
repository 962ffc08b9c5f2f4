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

const checkTimeoutMs = 5000;

/** Starts the node's service proxy, which serves published ports, tunnels and service logs. */
export async function startProxy(
  node: string,
  { nodes, workloads, localServer }: LoadedConfiguration,
  { client, credentials, ...options }: ProxyOptions,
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
  const security = createAgentSecurity(client, credentials);
  const server = await AgentServer.start({ ...options, host, bindHost, security }).catch(
    (error: Error) => {
      process.stderr.write(`other nodes cannot reach the services of ${node}: ${error.message}\n`);
      return undefined;
    },
  );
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

const createAgentSecurity = (
  client: ClusterClient,
  credentials: CredentialStore,
): AgentSecurity => ({
  credentials,
  authorizeLogs: token => client.withToken(token).authorize('services.read', checkTimeoutMs),
  listRevokedSerials: async () => {
    const read = await client.query(
      'auth.revokedSerials',
      {},
      { consistency: 'local' },
      checkTimeoutMs,
    );
    return read.answer.serials;
  },
});
