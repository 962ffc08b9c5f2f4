import type { ByteString } from '../common/codec/byte-string.ts';
import { checkSurplus } from '../common/errors/surplus-arguments.ts';
import type { ConnectOptions } from './connect.ts';
import type * as Grpc from './grpc.ts';
import { loadGrpc } from './load-grpc.ts';

/* The public functions and classes of the gRPC client. Each loads it on first use. */

/**
 * Creates a client for the cluster in a configuration file. The client follows leader and
 * membership changes, and keeps the process alive until it is closed. Throws a StartupError if the
 * file is unusable. Requests reject with a ClusterError, whose `outcome` says whether a write may
 * have committed.
 */
export function connect(options: ConnectOptions = {}): ClusterClient {
  // biome-ignore lint/complexity/noArguments: a rest parameter would change the public type.
  checkSurplus('connect', 1, arguments);
  return loadGrpc().connect(options);
}

/**
 * gRPC client of a cluster. It discovers the leader and retries across leader changes. Failed
 * requests reject with a ClusterError, whose `outcome` says whether a write may have committed.
 */
export const ClusterClient: typeof Grpc.ClusterClient = lazyClass(() => loadGrpc().ClusterClient);
export type ClusterClient = Grpc.ClusterClient;

/**
 * Key-value API for UTF-8 strings. Reads are linearizable; writes are atomic and durable. The
 * required option `timeoutMs` limits each request, including retries, in milliseconds.
 */
export const TextKeys: typeof Grpc.TextKeys = lazyClass(() => loadGrpc().TextKeys);
export type TextKeys = Grpc.TextKeys;

/** Converts bytes to a ByteString. */
export const toByteString = (bytes: Uint8Array): ByteString => loadGrpc().toByteString(bytes);

/** Converts a ByteString to bytes. */
export const toBuffer = (text: ByteString): Buffer => loadGrpc().toBuffer(text);

/** Encodes a string as UTF-8. */
export const encodeUtf8 = (text: string): ByteString => loadGrpc().encodeUtf8(text);

/** The exclusive end of the range that contains only `key`. */
export const endOfKey = (key: ByteString): ByteString => loadGrpc().endOfKey(key);

/** The exclusive end of the range of keys with `prefix`; empty if the range is unbounded. */
export const endOfPrefix = (prefix: ByteString): ByteString => loadGrpc().endOfPrefix(prefix);

/** Builds a `keys.range` query. Defaults: all keys, current revision, with values, ascending. */
export const keyRange: typeof Grpc.keyRange = options => loadGrpc().keyRange(options);

/**
 * Returns a stand-in for a class that is not loaded yet. It shares the class's prototype, so `new`,
 * `instanceof` and `extends` behave as with the class itself.
 */
function lazyClass<Class extends new (...parameters: never[]) => object>(load: () => Class): Class {
  // A bound class can be constructed, but has no `prototype` that the proxy would have to report.
  const standIn: Class = new Proxy(class {}.bind(undefined) as Class, {
    get: (_, key) => Reflect.get(load(), key),
    construct(_, parameters, newTarget) {
      const loaded = load();
      return Reflect.construct(loaded, parameters, newTarget === standIn ? loaded : newTarget);
    },
  });
  return standIn;
}
