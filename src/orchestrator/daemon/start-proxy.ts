import type { Server } from 'node:net';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { canonicalHost, type Endpoint, resolveLocalhost } from '../../common/addresses.ts';
import { describeListenError } from '../../common/errors/listen-errors.ts';
import { unprivilegedPortMin } from '../../common/network.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { AgentEndpoint, NodeStatus } from '../../machines/services/node.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import type { Discovery } from '../discovery/discovery.ts';
import type { AgentSecurity } from '../proxy/agent-guard.ts';
import { AgentServer, type AgentServerOptions } from '../proxy/agent-server.ts';
import type { ProxyTarget } from '../proxy/dial.ts';
import type { Route } from '../proxy/port-forwarders.ts';
import { PublishedPorts } from '../proxy/published-ports.ts';
import type { Predecessor } from './handover.ts';
import { SavedTable } from './saved-table.ts';
import { TableFollower } from './table-follower.ts';

export type ServiceProxy = {
  status(): Pick<NodeStatus, 'door' | 'listensOn'>;
  /** Reloads the routing table until its version (a count of changes) reaches `changes`. */
  wake(changes: number): void;
  /** Whether it has what it needs to take the traffic over from its predecessor. */
  isReady(): boolean;
  /** Accepts connections on all inherited sockets, and lets the predecessor drain. */
  takeOver(): Promise<void>;
  /** Keeps serving with the current routes. Returns the listening sockets by key. */
  release(): ReadonlyMap<string, Server>;
  /** After `release`, stops listening. Open connections continue. */
  drain(): void;
  close(): Promise<void>;
};

type ProxyOptions = Pick<
  AgentServerOptions,
  'logs' | 'isLocalInstance' | 'serveVolume' | 'serveExec'
> & {
  readonly client: ClusterClient;
  readonly credentials: CredentialStore;
  readonly discovery: Discovery;
  /** The agent's directory. */
  readonly directory: string;
  readonly predecessor: Predecessor | undefined;
};

const authCheckTimeoutMs = 5000;
const agentKeyPrefix = 'agent ';

/** Starts the node's service proxy, which serves published ports, tunnels and service logs. */
export async function startProxy(
  node: string,
  configuration: LoadedConfiguration,
  { client, credentials, discovery, directory, predecessor, ...options }: ProxyOptions,
): Promise<ServiceProxy> {
  const { nodes, workloads, localServer } = configuration;
  const ports = new PublishedPorts(createPortFilter(configuration), key =>
    predecessor?.takeSocket(key),
  );
  const followers = followTables(node, ports, {
    client,
    credentials,
    discovery,
    directory,
    predecessor,
  });
  const { host: configuredHost = 'localhost' } = nodes[node] ?? {};
  const host = resolveLocalhost(configuredHost);
  const bindHost = resolveLocalhost(localServer?.bind.host ?? host);
  const port = workloads?.agentPort;
  const agentKey = `${agentKeyPrefix}${JSON.stringify([host, bindHost, port])}`;
  const server = await AgentServer.start({
    ...options,
    host,
    bindHost,
    security: createAgentSecurity(client, credentials),
    port,
    inherited: await inheritAgentSocket(predecessor, agentKey),
    findTunnel: (target, protocol) => discovery.findTunnel(target, protocol),
  }).catch((error: Error) => {
    process.stderr.write(
      `other nodes cannot reach the services of ${node}: ${describeListenError(error)}\n`,
    );
    return undefined;
  });
  return {
    status: () => ({ door: server?.endpoint, listensOn: ports.listensOn }),
    wake: changes => {
      for (const follower of followers) follower.wake(changes);
    },
    isReady: () =>
      followers.every(({ hasTable }) => hasTable) && discovery.isReady && server?.isReady !== false,
    takeOver: async () => {
      server?.takeOver();
      await predecessor?.drain();
    },
    release: () => {
      for (const follower of followers) follower.close();
      discovery.release();
      return new Map([
        ...ports.listeners,
        ...(server ? [[agentKey, server.listener] as const] : []),
      ]);
    },
    drain: () => {
      ports.close();
      server?.drain();
      discovery.drain();
    },
    close: async () => {
      for (const follower of followers) follower.close();
      ports.close();
      server?.close();
      await discovery.close();
    },
  };
}

/** Returns a function that says whether a port may be published. It follows edits of the allow list. */
function createPortFilter({ nodes, workloads, localServer }: LoadedConfiguration) {
  // Never bind a server's port, even if it is free: that server may be restarting.
  const serverPorts = new Set(
    [...Object.values(nodes), localServer?.bind].map(address => address?.port),
  );
  return ({ host, port }: Endpoint): boolean =>
    ['127.0.0.1', ...(workloads?.allow.addresses ?? [])]
      .map(canonicalHost)
      .includes(canonicalHost(host)) &&
    !serverPorts.has(port) &&
    (port >= unprivilegedPortMin || workloads?.allow.lowPorts === true);
}

function followTables(
  node: string,
  ports: PublishedPorts,
  {
    client,
    credentials,
    discovery,
    directory,
    predecessor,
  }: Omit<ProxyOptions, keyof AgentServerOptions>,
) {
  const hasPredecessor = predecessor !== undefined;
  // A restarted server publishes its agent's endpoint only after a moment, so the last one is kept.
  const agentsByNode = new Map<string, AgentEndpoint>();
  return [
    new TableFollower(client, node, {
      name: 'services.routes' as const,
      input: {},
      startsCurrent: false,
      saved: new SavedTable<QueryResult<'services.routes'>>(
        directory,
        '.routes.json',
        hasPredecessor,
      ),
      apply: ({ routes, doors: agents }) => {
        for (const agent of agents) agentsByNode.set(agent.node, agent.door);
        ports.setRoutes(toProxyRoutes(routes, agentsByNode, node, credentials));
      },
    }),
    new TableFollower(client, node, {
      name: 'services.networks' as const,
      input: { node },
      startsCurrent: true,
      saved: new SavedTable<QueryResult<'services.networks'>>(
        directory,
        '.networks.json',
        hasPredecessor,
      ),
      apply: table => discovery.update(table),
    }),
  ];
}

/** Returns the predecessor's socket for other agents. One with other settings must free its port. */
async function inheritAgentSocket(
  predecessor: Predecessor | undefined,
  key: string,
): Promise<AgentServerOptions['inherited']> {
  const fd = predecessor?.takeSocket(key);
  const endpoint = predecessor?.endpoint;
  if (fd !== undefined && endpoint !== undefined) return { fd, endpoint };
  await predecessor?.drain(other => other.startsWith(agentKeyPrefix));
  return undefined;
}

function toProxyRoutes(
  routes: QueryResult<'services.routes'>['routes'],
  agentsByNode: ReadonlyMap<string, AgentEndpoint>,
  localNode: string,
  credentials: CredentialStore,
): Route<ProxyTarget>[] {
  return routes.map(({ published: { host, port, protocol }, targets }) => ({
    place: { host, port },
    protocol,
    targets: targets.flatMap(({ node, address }): ProxyTarget | ProxyTarget[] => {
      if (node === localNode) return { address, agent: undefined };
      const agent = agentsByNode.get(node);
      // Skip instances on a remote node that has no agent to tunnel through. Their addresses are
      // local to that node and would reach an unrelated process here.
      return agent === undefined ? [] : { address, agent: { ...agent, node, credentials } };
    }),
  }));
}

const createAgentSecurity = (
  client: ClusterClient,
  credentials: CredentialStore,
): AgentSecurity => ({
  credentials,
  authorizeLogs: token => client.withToken(token).authorize('services.read', authCheckTimeoutMs),
  authorizeExec: token => client.withToken(token).authorize('services.exec', authCheckTimeoutMs),
  isMember: name => client.servers.some(({ id }) => id === name),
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
