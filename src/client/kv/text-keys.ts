import {
  type ByteString,
  encodeUtf8,
  endOfPrefix,
  toBuffer,
} from '../../common/codec/byte-string.ts';
import { KeyValueError } from '../../common/errors/key-value-error.ts';
import { shareIdentity } from '../../common/errors/share-identity.ts';
import { checkSurplus, guardMethods } from '../../common/errors/surplus-arguments.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import type { KeyRangeQuery } from '../../machines/kv/key-range.ts';
import { endOfStoredKey, isLongMigratedKey } from '../../machines/kv/migrated-key.ts';
import type { Operation, OperationResult, QueryResult } from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { keyArgumentChecks } from '../arguments/key-arguments.ts';
import type {
  KeySelector,
  TextGetOptions,
  TextKeysOptions,
  TextReadOptions,
  TextSetOptions,
} from '../arguments/key-options.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { buildRangeQuery } from './range-query.ts';

export type { KeySelector };

type KeyRangePage = QueryResult<'keys.range'>;
const pageLimit = 10_000;

export type TextItem = { readonly key: string; readonly value: string | undefined };

/**
 * Key-value API for UTF-8 strings. Reads are linearizable; writes are atomic and durable. The
 * required option `timeoutMs` limits each request, including retries, in milliseconds.
 */
export class TextKeys {
  readonly #client: ClusterClient;
  readonly #timeoutMs: number;

  constructor(client: ClusterClient, options: TextKeysOptions) {
    // biome-ignore lint/complexity/noArguments: a rest parameter would change the public type.
    checkSurplus('new TextKeys', 2, arguments);
    keyArgumentChecks.create(client, options);
    this.#client = client;
    this.#timeoutMs = options.timeoutMs;
  }

  /** Returns the value at `revision` (default: current), or undefined if the key does not exist. */
  async get(key: string, options: TextGetOptions = {}): Promise<string | undefined> {
    keyArgumentChecks.get(key, options);
    const { revision = 0 } = options;
    const start = parseStoredKey(key);
    const page = await this.#readRange({ start, end: endOfStoredKey(start), limit: 1, revision });
    return decodeValue(page.items[0]?.value);
  }

  /** Stores a value. Returns the previous value if `prev` is set. */
  async set(key: string, value: string, options: TextSetOptions = {}): Promise<string | undefined> {
    keyArgumentChecks.set(key, value, options);
    const { ttlMs, lease, prev: wantsPrevious = false } = options;
    const item = { key: parseKey(key), value: encodeUtf8(value), type: 'text/plain' };
    const putOptions = { ttlMs, lease, wantsPrevious };
    const result = await this.#write({ op: 'keys.put', ...item, ...putOptions });
    return result?.op === 'keys.put' ? decodeValue(result.previous?.value) : undefined;
  }

  /** Deletes a key and returns whether it existed. */
  async delete(key: string): Promise<boolean> {
    keyArgumentChecks.delete(key);
    const start = parseStoredKey(key);
    const range = { start, end: endOfStoredKey(start), wantsPrevious: false };
    const result = await this.#write({ op: 'keys.delete', ...range });
    return result?.op === 'keys.delete' && result.deleted > 0;
  }

  /**
   * Deletes a range atomically and returns the number of deleted keys. A missing, undefined or
   * empty selector is an InvalidArgumentError; only `{ start: '', end: '' }` deletes all keys.
   */
  async deleteRange(range: KeySelector): Promise<number> {
    keyArgumentChecks.deleteRange(range);
    const result = await this.#write({
      op: 'keys.delete',
      ...toBounds(range),
      wantsPrevious: false,
    });
    return result?.op === 'keys.delete' ? result.deleted : 0;
  }

  /** Discards the history before `revision` and returns the oldest remaining revision. */
  async compact(revision: number): Promise<number> {
    keyArgumentChecks.compact(revision);
    const result = await this.#write({ op: 'keys.compact', revision });
    return result?.op === 'keys.compact' ? result.oldest : 0;
  }

  /** Atomically increments an integer value (0 if missing). Returns the sum as a decimal string. */
  async add(key: string, by: number): Promise<string> {
    keyArgumentChecks.add(key, by);
    const result = await this.#write({ op: 'keys.add', key: parseKey(key), by });
    return result?.op === 'keys.add' ? (result.item.value ?? '') : '';
  }

  /** Lists all keys with the prefix, in byte order. */
  async list(prefix: string): Promise<string[]> {
    keyArgumentChecks.list(prefix);
    const { items } = await this.read({ prefix, withValues: false });
    return items.map(({ key }) => key);
  }

  /** Reads up to `limit` keys (default: all) at one revision. `count` covers the whole range. */
  async read(options: TextReadOptions): Promise<{
    readonly items: readonly TextItem[];
    readonly count: number;
    /** More than `limit` keys match, or a read in another than ascending key order filled its page. */
    readonly isMore: boolean;
  }> {
    keyArgumentChecks.read(options);
    const { prefix: _prefix, limit = Number.POSITIVE_INFINITY, ...fields } = options;
    const { start, end } = toBounds(options);
    const items: TextItem[] = [];
    const readPage = (cursor: ByteString, revision: number | undefined): Promise<KeyRangePage> => {
      const pageSize = Math.min(pageLimit, limit - items.length);
      return this.#readRange({
        ...fields,
        start: cursor,
        end,
        limit: pageSize,
        revision: revision ?? 0,
      });
    };
    let page = await readPage(start, fields.revision);
    const { count, revision } = page;
    for (;;) {
      for (const { key, value } of page.items) {
        items.push({ key: toBuffer(key).toString(), value: decodeValue(value) });
      }
      const { next, isMore } = page;
      if (next === undefined && isMore && options.limit === undefined) {
        throw new KeyValueError(
          `more than ${items.length} keys match, and only a read in ascending key order has further pages; pass a limit, or narrow the range`,
        );
      }
      if (next === undefined || items.length >= limit) return { items, count, isMore };
      page = await readPage(next, revision);
    }
  }

  async #readRange(
    fields: Partial<KeyRangeQuery> & { readonly limit: number },
  ): Promise<KeyRangePage> {
    const query = buildRangeQuery(fields);
    const options = { consistency: 'lease' } as const;
    return (await this.#client.query('keys.range', query, options, this.#timeoutMs)).answer;
  }

  async #write(operation: Operation): Promise<OperationResult | undefined> {
    const { result } = await this.#client.transact(singleOperation(operation), {
      timeoutMs: this.#timeoutMs,
    });
    if (result.type === 'done') return result.answers[0];
    throw new KeyValueError(
      abortMessages[result.reason] ?? `the operation was aborted: ${result.reason}`,
    );
  }
}
guardMethods(TextKeys.prototype, 'TextKeys', {
  get: 2,
  set: 3,
  delete: 1,
  deleteRange: 1,
  compact: 1,
  add: 2,
  list: 1,
  read: 1,
});
shareIdentity(TextKeys, 'TextKeys');

const decodeValue = (value: ByteString | undefined): string | undefined =>
  value === undefined ? undefined : toBuffer(value).toString();

function toBounds({ prefix, start = '', end = '' }: KeySelector) {
  if (prefix === undefined) return { start: encodeUtf8(start), end: encodeUtf8(end) };
  const prefixBytes = encodeUtf8(prefix);
  return { start: prefixBytes, end: prefix === '' ? prefixBytes : endOfPrefix(prefixBytes) };
}

const abortMessages: Readonly<Record<string, string>> = {
  notANumber: 'the value is not an integer',
  outOfRange: 'the sum does not fit into 64 bits',
  leaseNotFound: 'the lease does not exist or has expired',
  leaseIsPrivate: 'the lease belongs to a single key or lock and cannot be shared',
  rangeTooLarge: 'the range has more keys than can be deleted at once',
  futureRevision: 'the revision is newer than the current revision',
  answerTooLarge: 'the previous value is larger than 64 KiB',
  reservedKey: 'keys that begin with a zero byte are reserved',
};

/**
 * Encodes a key for a read or delete. These allow longer keys than writes do, because an upgrade
 * may have lengthened a stored key.
 */
export function parseStoredKey(text: string): ByteString {
  const key = encodeUtf8(text);
  return isLongMigratedKey(key) ? key : parseKey(text);
}

export function parseKey(text: string): ByteString {
  // An unpaired surrogate would become U+FFFD, and so name another key.
  if (!text.isWellFormed()) throw new KeyValueError('a key must be valid UTF-8');
  const key = encodeUtf8(text);
  if (key.length > 0 && key.length <= keyMaxBytes) return key;
  throw new KeyValueError(`a key must have 1 to ${keyMaxBytes} bytes, but has ${key.length}`);
}
