import { ClusterClient, uncheckedClient } from '../../client/cluster-client.ts';
import type { BackendOptions, DoorAddress, JobDoor } from './backend.ts';
import { ClusterDoor } from './grpc-backend.ts';
import { HttpDoor } from './http-backend.ts';

/** A client from `connect()`, or a gateway URL such as `http://127.0.0.1:8000`. */
export type Cluster = ClusterClient | string;

export const doorTo = (cluster: Cluster, options: BackendOptions = {}): JobDoor =>
  typeof cluster === 'string'
    ? new HttpDoor(cluster, options)
    : new ClusterDoor(uncheckedClient(cluster), options);

/** Creates a backend with its own connections from the address of another backend. */
export const reopen = (address: DoorAddress): JobDoor =>
  address.type === 'http'
    ? new HttpDoor(address.url)
    : new ClusterDoor(uncheckedClient(new ClusterClient(address.options)), { ownsClient: true });
