import type { ClusterClient } from '../../../client/cluster-client.ts';
import type { Access } from '../../http/access-options.ts';
import type { SessionOptions } from '../../session/session.ts';

/** How a client reaches its cluster. Queues and workers use it to open their own backend. */
export type Connection =
  | { readonly cluster: ClusterClient }
  | {
      readonly urls: readonly string[];
      readonly access: Access;
      readonly onRetry?: SessionOptions['onRetry'];
    };

/** A registered symbol, because the client may come from another copy of this package. */
const connectionKey = Symbol.for('gossip-raft.connection');

/** Stores the connection behind a function, so that logging the client does not print its token. */
export const withConnection = <Client extends object>(
  client: Client,
  connection: Connection,
): Client => Object.defineProperty(client, connectionKey, { value: () => connection });

/** Returns undefined unless `value` is a client from `createClient`. */
export const findConnection = (value: unknown): Connection | undefined =>
  Object(value)[connectionKey]?.();
