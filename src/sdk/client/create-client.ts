import type { ClusterClient } from '../../client/cluster-client.ts';
import { parseGatewayUrl } from '../../common/addresses.ts';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';
import { checkSurplus } from '../../common/errors/surplus-arguments.ts';
import { type AccessOptions, resolveAccess } from '../http/access-options.ts';
import { loadGrpc } from '../load-grpc.ts';
import { timeoutMaxMs } from '../session/call-options.ts';
import { GatewayPool } from '../session/gateway-pool.ts';
import { Session } from '../session/session.ts';
import {
  all,
  arrayOf,
  type Check,
  callback,
  exclusive,
  expect,
  isRecord,
  milliseconds,
  object,
  optional,
} from './arguments/checks.ts';
import { Client } from './client.ts';
import { type Connection, withConnection } from './transport/connection.ts';
import { createHttpTransport } from './transport/http-transport.ts';
import type { Transport } from './transport/transport.ts';

type HttpOptions = {
  /**
   * Gateway URLs, such as `http://127.0.0.1:8000`. The client uses the first, and moves on to the
   * next whenever one fails.
   */
  readonly endpoints: readonly string[];
  /** Bearer token for `https://` endpoints. Defaults to `GOSSIP_RAFT_TOKEN`. */
  readonly token?: string | undefined;
  /** Trusted CA certificates in PEM format. Defaults to the CAs that Node.js trusts. */
  readonly ca?: string | undefined;
  readonly cluster?: undefined;
};

type GrpcOptions = {
  /**
   * A client from `connect()`, which talks to the servers directly and batches writes. `close()`
   * closes it too, unless it comes from `withToken`.
   */
  readonly cluster: ClusterClient;
  readonly endpoints?: undefined;
};

export type ClientOptions = (HttpOptions | GrpcOptions) & {
  /** Time limit of each call in milliseconds, including retries. Defaults to 15,000. */
  readonly timeoutMs?: number | undefined;
  /** Receives each error after which the client retries or reconnects, for logging. */
  readonly onRetry?: ((error: ClusterError) => void) | undefined;
};

const defaultTimeoutMs = 15_000;

/** Does not quote the value, which may be a URL with a password. */
const checkEndpoint: Check = (value, path) => {
  if (typeof value === 'string' && parseGatewayUrl(value) !== undefined) return;
  const expected = 'a URL such as "http://127.0.0.1:8000", without credentials or a query';
  throw new InvalidArgumentError(`${path} is invalid, expected ${expected}`);
};
/** `resolveAccess` checks the secrets, and does not quote them. */
const secret = optional(() => undefined);
export const isClusterClient = (value: unknown): boolean =>
  isRecord(value) && typeof value['transact'] === 'function';
const urlAdvice = 'use "endpoints", an array of gateway URLs';

const checkOptions = all(
  object<ClientOptions>(
    {
      endpoints: optional(arrayOf(checkEndpoint, { min: 1 })),
      token: secret,
      ca: secret,
      cluster: optional(expect('a client from connect()', isClusterClient)),
      timeoutMs: optional(milliseconds(1, timeoutMaxMs)),
      onRetry: optional(callback),
    },
    { url: urlAdvice, hosts: urlAdvice, config: 'pass cluster: connect({ config })' },
  ),
  exclusive(['endpoints', 'cluster']),
);

/**
 * Creates a client for keys, locks, elections, the journal and services. It connects on first use.
 * Throws an InvalidArgumentError for invalid options.
 *
 * @example
 * const client = createClient({ endpoints: ['http://127.0.0.1:8000'] });
 * await client.kv.put('config/mode', 'on');
 * await client.close();
 */
export function createClient(options: ClientOptions): Client {
  // biome-ignore lint/complexity/noArguments: a rest parameter would change the public type.
  checkSurplus('createClient', 1, arguments);
  checkOptions(options, 'createClient: options');
  return createClientFor(resolveConnection('createClient', options), options);
}

/** Creates a client without argument checks, for code in this package. */
export function createClientFor(
  connection: Connection,
  { timeoutMs = defaultTimeoutMs, onRetry }: Pick<ClientOptions, 'timeoutMs' | 'onRetry'> = {},
): Client {
  const session = new Session(createTransport(connection), { timeoutMs, onRetry });
  return withConnection(new Client(session), connection);
}

const createTransport = (connection: Connection): Transport =>
  'cluster' in connection
    ? new (loadGrpc().GrpcTransport)(connection.cluster)
    : createHttpTransport(new GatewayPool(connection.urls, connection.access));

export function resolveConnection(call: string, options: ClientOptions): Connection {
  if (options.cluster !== undefined) {
    const { token, ca } = options as AccessOptions;
    if ((token ?? ca) === undefined) return { cluster: options.cluster };
    throw new InvalidArgumentError('createClient: with "cluster", pass token and ca to connect()');
  }
  const urls = options.endpoints.map(endpoint => parseGatewayUrl(endpoint) ?? endpoint);
  if (new Set(urls.map(url => new URL(url).protocol)).size > 1) {
    // A failover would send the token in the clear.
    throw new InvalidArgumentError('createClient: options.endpoints mixes http:// and https://');
  }
  const access = resolveAccess(call, urls[0], options);
  return { urls, access, onRetry: options.onRetry };
}
