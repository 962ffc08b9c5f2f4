/**
 * `gossip-raft/client`: the gRPC client of a cluster.
 *
 * ```js
 * import { connect, TextKeys } from 'gossip-raft/client';
 *
 * const client = connect({ config: 'cluster-configuration.json' });
 * const keys = new TextKeys(client, { timeoutMs: 5000 });
 * await keys.set('greeting', 'hello');
 * console.log(await keys.get('greeting'));
 * client.close();
 * ```
 */

import { resolve } from 'node:path';
import type { ClusterClient } from '../client/cluster-client.ts';
import { createCheckedClient } from '../client/create-client.ts';
import { assertArgument, optionsSchema, stringSchema } from '../common/errors/arguments.ts';
import { assertSecrets } from '../common/errors/invalid-argument.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { loadClientConfiguration } from '../config/load-configuration.ts';

export {
  ClusterClient,
  type ClusterClientOptions,
  type ServerDescription,
  type TransactOptions,
} from '../client/cluster-client.ts';
export {
  encodeUtf8,
  /** @deprecated Use `encodeUtf8`. */
  encodeUtf8 as utf8BytesOf,
  endOfKey,
  endOfPrefix,
  keyRange,
  toBuffer,
  /** @deprecated Use `toBuffer`. */
  toBuffer as bytesOf,
  toByteString,
  /** @deprecated Use `toByteString`. */
  toByteString as byteStringOf,
} from '../client/kv/key-helpers.ts';
export {
  type KeySelector,
  /** @deprecated Use `KeySelector`. */
  type KeySelector as KeyRangeChoice,
  KeyValueError,
  /** @deprecated Use `KeyValueError`. */
  KeyValueError as UnfitKey,
  type TextItem,
  TextKeys,
} from '../client/kv/text-keys.ts';
export type { JournalPage } from '../client/read/journal-page.ts';
export type {
  Read,
  ReadOptions,
  /** @deprecated Use `ReadOptions`. */
  ReadOptions as ReadDemand,
  ReadView,
} from '../client/read/query.ts';
export type { ClusterWatch, WatchOptions } from '../client/watch/cluster-watch.ts';
export type {
  TransactResponse,
  /** @deprecated Use `TransactResponse`. */
  TransactResponse as TransactAnswer,
} from '../client/write/transact-response.ts';
export type { ByteString } from '../common/codec/byte-string.ts';
export { InvalidArgumentError } from '../common/errors/arguments.ts';
export {
  ClusterError,
  type ClusterErrorCode,
  clusterErrors,
  type Outcome,
} from '../common/errors/cluster-error.ts';
export { StartupError } from '../common/errors/startup-error.ts';
export type { KeyRangeQuery } from '../machines/kv/key-range.ts';
export type { Idempotency } from '../machines/runtime/command.ts';
export type {
  Condition,
  Operation,
  OperationResult as Answer,
  QueryFields,
  QueryName,
  QueryResult as QueryAnswer,
  WatchChange,
  WatchFilter,
  WatchName,
} from '../machines/runtime/registry.ts';
export type { Transaction, TransactionResult } from '../machines/runtime/transaction.ts';
export type { ConsistencyName } from '../transport/wire/consistency.ts';

export type ConnectOptions = {
  /**
   * Path of the configuration file. Defaults to `GOSSIP_RAFT_CONFIG`, or else to
   * `cluster-configuration.json` in the working directory.
   */
  readonly config?: string;
  /** Bearer token for a secured cluster. Defaults to `GOSSIP_RAFT_TOKEN`. */
  readonly token?: string | undefined;
  /** Trusted CA certificates in PEM format. Defaults to `ca.pem` of the configuration. */
  readonly ca?: string | undefined;
};

const connectSchema = optionsSchema({
  config: stringSchema.optional(),
  token: stringSchema.optional(),
  ca: stringSchema.optional(),
});

/**
 * Creates a client for the cluster in a configuration file. The client follows leader and
 * membership changes, and keeps the process alive until it is closed. Throws a StartupError if the
 * file is unusable. Requests reject with a ClusterError, whose `outcome` says whether a write may
 * have committed.
 */
export function connect(options: ConnectOptions = {}): ClusterClient {
  // Ignoring a string argument would silently connect to the default cluster.
  if (typeof options !== 'object') {
    throw new StartupError(
      `connect(${JSON.stringify(options)}): expected { config: FILE }; to use a gateway ` +
        'URL, pass it directly to Queue or Worker',
    );
  }
  assertSecrets('connect', 'options', options);
  assertArgument('connect', 'options', connectSchema, options);
  const { config = process.env['GOSSIP_RAFT_CONFIG'] ?? 'cluster-configuration.json' } = options;
  const configuration = loadClientConfiguration(resolve(config));
  const { ca } = options;
  // Use GOSSIP_RAFT_TOKEN only for a secured cluster. With an unsecured one, the variable is
  // probably meant for another cluster.
  const isSecured = ca !== undefined || (configuration.security?.mode ?? 'off') !== 'off';
  const envToken = (isSecured && process.env['GOSSIP_RAFT_TOKEN']) || undefined;
  const token = (options.token ?? envToken)?.trim();
  return createCheckedClient(configuration, { connectsAtOnce: false, token, ca });
}
