import {
  Server,
  ServerCredentials,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { HealthImplementation, type ServingStatus } from 'grpc-health-check';
import type { Endpoint } from '../../common/addresses.ts';
import type { Usage } from '../../common/resource-usage.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import type { Connection } from '../../security/tls-acceptor.ts';
import { ConnectionIndex } from './call-security.ts';
import { serverOptions, toGrpcAddress } from './channel-options.ts';
import { Listener } from './listener.ts';
import { reflectionServices } from './reflection.ts';
import { allowMassCancellation, limitStreams } from './server-limits.ts';
import { countBuffers } from './stream-buffers.ts';
import { StreamLimiter } from './stream-limiter.ts';

export type GrpcService = {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
};

export type GrpcServer = {
  /** Sets the server-wide status that the standard gRPC health service reports. */
  setHealth(servingStatus: ServingStatus): void;
  /** Listens on an additional endpoint. Throws a StartupError on failure. */
  listen(endpoint: Endpoint): Promise<void>;
  /** Stops listening on the endpoint. Its connections get a short time to drain. */
  stopListening(endpoint: Endpoint): void;
  /** Returns the use of connections on each endpoint. */
  listConnections(): readonly Usage[];
  /** Returns the use of streams on the connection that is closest to a limit. */
  getStreamUsage(): Usage;
  close(): Promise<void>;
};

export type GrpcServerOptions = {
  /** How long to retry a port that is in use, in milliseconds. Defaults to 0. */
  readonly retryMs?: number;
  /** Called with a log message when the server has to wait for its port. */
  readonly waiting?: (text: string) => void;
  /** The maximum concurrent connections per endpoint. Defaults to 2048. */
  readonly connectionsMax?: number;
  /** How long a new connection may take to send the HTTP/2 preface. Defaults to 5000 ms. */
  readonly prefaceTimeoutMs?: number;
  /** Called when an incoming connection is rejected. */
  readonly refused?: (address: string, reason: string) => void;
  /** Called when an incoming connection is admitted. */
  readonly admitted?: (connection: Connection) => void;
  /**
   * The certificates and the security mode, which decides whether TLS is accepted or required. By
   * default the server accepts only plaintext, and only on loopback.
   */
  readonly credentials?: CredentialStore;
  /** Adds access control to the reflection service, which is public by default. */
  readonly protectReflection?: (service: GrpcService) => GrpcService;
};

/** How long connections may drain after the server stops listening on their endpoint. */
const drainTimeoutMs = 1000;
const listenerDefaults = {
  retryMs: 0,
  waiting: () => undefined,
  // Each client process uses a connection, and there must always be capacity left for peers.
  connectionsMax: 2048,
  prefaceTimeoutMs: 5000,
  refused: () => undefined,
};

/**
 * Starts a gRPC server with the given services, health and reflection. Throws a StartupError if it
 * cannot listen.
 */
export async function startGrpcServer(
  endpoint: Endpoint,
  services: readonly GrpcService[],
  options: GrpcServerOptions = {},
): Promise<GrpcServer> {
  const connections = new ConnectionIndex();
  const streams = new StreamLimiter();
  const interceptors = [countBuffers, limitStreams(streams), connections.interceptor];
  const server = new Server({ ...serverOptions, interceptors });
  allowMassCancellation(server);
  for (const { definition, implementation } of services) {
    server.addService(definition, implementation);
  }
  const health = new HealthImplementation({ '': 'NOT_SERVING' });
  health.addToServer(server);
  for (const reflection of reflectionServices) {
    const { definition, implementation } = options.protectReflection?.(reflection) ?? reflection;
    server.addService(definition, implementation);
  }
  const listeners = new Map<string, Awaited<ReturnType<typeof listenAt>>>();
  const listen = async (address: Endpoint): Promise<void> => {
    listeners.set(toGrpcAddress(address), await listenAt(server, address, connections, options));
  };
  await listen(endpoint);
  return {
    setHealth: servingStatus => health.setStatus('', servingStatus),
    listen,
    listConnections: () => Array.from(listeners.values(), ({ listener }) => listener.connections),
    getStreamUsage: () => streams.usage,
    stopListening: address => {
      const removedListener = listeners.get(toGrpcAddress(address));
      listeners.delete(toGrpcAddress(address));
      removedListener?.listener.close();
      removedListener?.injector.drain(drainTimeoutMs);
      removedListener?.injector.destroy();
    },
    close: () => {
      for (const { listener, injector } of listeners.values()) {
        listener.close();
        // `forceShutdown` does not close injected connections; grpc-js would keep serving them.
        injector.drain(0);
      }
      server.forceShutdown();
      return Promise.resolve();
    },
  };
}

async function listenAt(
  server: Server,
  address: Endpoint,
  connections: ConnectionIndex,
  options: GrpcServerOptions,
) {
  // grpc-js gets insecure credentials because our listener terminates TLS. That lets one port serve
  // both TLS and plaintext.
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const admit = (connection: Connection): void => {
    connections.add(connection);
    options.admitted?.(connection);
    injector.injectConnection(connection.socket);
  };
  try {
    return {
      injector,
      listener: await Listener.open(address, { ...listenerDefaults, ...options, admit }),
    };
  } catch (error) {
    injector.destroy();
    throw error;
  }
}
