/**
 * `gossip-raft/client`: a client of the cluster, for programs.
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
import { checkedClientOf } from '../client/create-client.ts';
import { assertArgument, optionsSchema, stringSchema } from '../common/errors/arguments.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { loadConfiguration } from '../config/load-configuration.ts';

export {
  ClusterClient,
  type ClusterClientOptions,
  type ServerDescription,
  type TransactAnswer,
  type TransactOptions,
} from '../client/cluster-client.ts';
export {
  byteStringOf,
  bytesOf,
  endOfKey,
  endOfPrefix,
  keyRange,
  utf8BytesOf,
} from '../client/kv/key-helpers.ts';
export { type KeyRangeChoice, type TextItem, TextKeys, UnfitKey } from '../client/kv/text-keys.ts';
export type { JournalPage } from '../client/read/journal-page.ts';
export type { Read, ReadDemand, ReadView } from '../client/read/query.ts';
export type { ClusterWatch, WatchOptions } from '../client/watch/cluster-watch.ts';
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
  Answer,
  Condition,
  Operation,
  QueryAnswer,
  QueryFields,
  QueryName,
  WatchChange,
  WatchFilter,
  WatchName,
} from '../machines/runtime/registry.ts';
export type { Transaction, TransactionResult } from '../machines/runtime/transaction.ts';
export type { ConsistencyName } from '../transport/wire/consistency.ts';

export type ConnectOptions = {
  /** The configuration file; else that which `GOSSIP_RAFT_CONFIG` names, or the one here. */
  readonly config?: string;
};

const connectSchema = optionsSchema({ config: stringSchema.optional() });

/**
 * A client of the cluster that a configuration file describes. It follows the leader and the
 * members, and keeps the process alive until it is closed. Throws a StartupError with one sentence
 * when the file cannot be used; its methods reject with a ClusterError, whose `outcome` says
 * whether a write may have had an effect.
 */
export function connect(options: ConnectOptions = {}): ClusterClient {
  // It would be taken for no options at all, and lead to another cluster.
  if (typeof options !== 'object') {
    throw new StartupError(
      `connect(${JSON.stringify(options)}): expected { config: FILE }; the URL of a client ` +
        'server is given to Queue and Worker in place of a connection',
    );
  }
  assertArgument('connect', 'options', connectSchema, options);
  const { config = process.env['GOSSIP_RAFT_CONFIG'] ?? 'cluster-configuration.json' } = options;
  // The environment is that of somebody's program, in which RPC_PORT may mean anything.
  return checkedClientOf(loadConfiguration(resolve(config), {}), { connectsAtOnce: false });
}
