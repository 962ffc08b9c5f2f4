import type { BackendFactory, KeyPrefixOptions } from 'bullmq';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { parseGatewayUrl } from '../../common/addresses.ts';
import { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';
import { defaultPrefix } from '../../machines/bullmq/names.ts';
import type { Client } from '../client/client.ts';
import { isClusterClient, resolveConnection } from '../client/create-client.ts';
import { type Connection, findConnection } from '../client/transport/connection.ts';
import { loadGrpc } from '../load-grpc.ts';
import { Session } from '../session/session.ts';
import { Backend } from './backend.ts';
import { Channel } from './channel.ts';
import { RedisAddresses, rejectDatabase } from './connection-option.ts';
import { HttpBullTransport } from './transport.ts';

/** The time limit of a call, including its retries. It spans several elections. */
const timeoutMs = 30_000;

/**
 * Creates a BullMQ 6 backend that stores queues in a Gossip-Raft cluster. It takes a client from
 * `createClient()` or `connect()`, or a gateway URL. BullMQ's `connection` option is then not used,
 * and is refused if it selects a database other than 0, or a second server for one queue.
 *
 * ```js
 * setDefaultBackendFactory(createBackendFactory('http://127.0.0.1:8000'));
 * ```
 */
export function createBackendFactory(cluster: Client | ClusterClient | string): BackendFactory {
  const connection = toConnection(cluster);
  const [transport, onRetry] =
    'cluster' in connection
      ? [new (loadGrpc().GrpcBullTransport)(connection.cluster), undefined]
      : [new HttpBullTransport(connection.urls, connection.access), connection.onRetry];
  const channel = new Channel(new Session(transport, { timeoutMs, onRetry }));
  const addresses = new RedisAddresses();
  return (name, options, { blocking, withBlockingConnection } = {}) => {
    rejectDatabase(options.connection);
    const { prefix = defaultPrefix } = options as KeyPrefixOptions;
    // A FlowProducer has no queue.
    if (name !== '') addresses.check(`${prefix}:${name}`, options.connection);
    const role = withBlockingConnection ? 'worker' : blocking ? 'listener' : 'other';
    return new Backend(channel, name, options, role);
  };
}

function toConnection(cluster: unknown): Connection {
  const call = 'createBackendFactory';
  if (typeof cluster === 'string' && parseGatewayUrl(cluster) !== undefined)
    return resolveConnection(call, { endpoints: [cluster] });
  const connection = findConnection(cluster);
  if (connection !== undefined) return connection;
  if (isClusterClient(cluster)) return { cluster: cluster as ClusterClient };
  // The value is not quoted, because it may be a URL with a password.
  throw new InvalidArgumentError(
    `${call}: expected a client from createClient() or connect(), or a gateway URL such as "http://127.0.0.1:8000"`,
  );
}
