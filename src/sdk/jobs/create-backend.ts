import type { ClusterClient } from '../../client/cluster-client.ts';
import { loadGrpc } from '../load-grpc.ts';
import type { BackendAddress, BackendOptions, JobBackend } from './backend.ts';
import { HttpBackend } from './http-backend.ts';

/** A client from `connect()`, or a gateway URL such as `http://127.0.0.1:8000`. */
export type Cluster = ClusterClient | string;

export function createBackend(cluster: Cluster, options: BackendOptions = {}): JobBackend {
  if (typeof cluster === 'string') return new HttpBackend(cluster, options);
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
  if (address.type === 'http') return new HttpBackend(address.url, address.access);
  const { ClusterClient, GrpcBackend, uncheckedClient } = loadGrpc();
  return new GrpcBackend(uncheckedClient(new ClusterClient(address.options)), { ownsClient: true });
}
