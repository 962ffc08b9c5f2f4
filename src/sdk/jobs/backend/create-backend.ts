import type { ClusterClient } from '../../../client/cluster-client.ts';
import type { Client } from '../../client/client.ts';
import { type Connection, findConnection } from '../../client/transport/connection.ts';
import { resolveAccess } from '../../http/access-options.ts';
import { loadGrpc } from '../../load-grpc.ts';
import type { BackendAddress, BackendOptions, JobBackend } from './backend.ts';
import { HttpBackend } from './http-backend.ts';

/** A client from `createClient()` or `connect()`, or a gateway URL such as `http://127.0.0.1:8000`. */
export type Cluster = Client | ClusterClient | string;

/** Validates the credentials in `options`, which override the client's. `call` is for errors. */
export function createBackend(call: string, cluster: Cluster, options: BackendOptions): JobBackend {
  const connection: Connection =
    typeof cluster === 'string'
      ? { urls: [cluster], access: {} }
      : (findConnection(cluster) ?? { cluster: cluster as ClusterClient });
  if ('cluster' in connection) {
    const access = resolveAccess(call, connection.cluster, options);
    return createGrpcBackend(connection.cluster, { ...options, ...access });
  }
  const { urls, access: inherited, onRetry } = connection;
  const { token = inherited.token, ca = inherited.ca } = options;
  const access = resolveAccess(call, urls[0], { token, ca });
  const caFile = options.ca === undefined ? inherited.caFile : undefined;
  return new HttpBackend(urls, { ...options, ...access, caFile, onRetry });
}

function createGrpcBackend(cluster: ClusterClient, options: BackendOptions): JobBackend {
  const { ClusterClient, GrpcBackend, uncheckedClient } = loadGrpc();
  const { token, ca } = options;
  if (token === undefined && ca === undefined)
    return new GrpcBackend(uncheckedClient(cluster), options);
  // Open a separate client for the given token or CA. Credentials apply to a whole connection, and
  // the caller's client may have none.
  const security = { ...cluster.options.security, ...(token && { token }), ...(ca && { ca }) };
  const { servers } = cluster;
  const client = new ClusterClient({
    ...cluster.options,
    servers,
    security,
    connectsAtOnce: false,
  });
  return new GrpcBackend(uncheckedClient(client), { ...options, ownsClient: true });
}

/** Creates a backend with its own connections from the address of another backend. */
export function reopenBackend(address: BackendAddress): JobBackend {
  if (address.type === 'http') return new HttpBackend(address.urls, address.access);
  const { ClusterClient, GrpcBackend, uncheckedClient } = loadGrpc();
  return new GrpcBackend(uncheckedClient(new ClusterClient(address.options)), { ownsClient: true });
}
