import { ClusterClient, uncheckedClient } from '../../client/cluster-client.ts';
import type { BackendAddress, BackendOptions, JobBackend } from './backend.ts';
import { GrpcBackend } from './grpc-backend.ts';
import { HttpBackend } from './http-backend.ts';

/** A client from `connect()`, or a gateway URL such as `http://127.0.0.1:8000`. */
export type Cluster = ClusterClient | string;

export const createBackend = (cluster: Cluster, options: BackendOptions = {}): JobBackend =>
  typeof cluster === 'string'
    ? new HttpBackend(cluster, options)
    : new GrpcBackend(uncheckedClient(cluster), options);

/** Creates a backend with its own connections from the address of another backend. */
export const reopenBackend = (address: BackendAddress): JobBackend =>
  address.type === 'http'
    ? new HttpBackend(address.url)
    : new GrpcBackend(uncheckedClient(new ClusterClient(address.options)), { ownsClient: true });
