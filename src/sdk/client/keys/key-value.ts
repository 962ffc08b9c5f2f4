import { copyOptions } from '../../../common/copy-arguments.ts';
import { guardMethods } from '../../../common/errors/surplus-arguments.ts';
import type { Subscription } from '../../session/subscription.ts';
import { all, type Check, integer, nonEmptyText, object, optional } from '../arguments/checks.ts';
import {
  encodeKeyTest,
  hasOneTest,
  type KeyTest,
  keyTestFields,
} from '../transactions/comparisons.ts';
import {
  checkIncrement,
  encodePut,
  hasOneExpiry,
  operations,
  type PutResult,
  pageMaxItems,
  type StoreOptions,
  storeFields,
} from '../transactions/operations.ts';
import {
  checkFencedWriteOptions,
  type FencedWriteOptions,
  fencedWriteFields,
  sendOperation,
  sendTransaction,
} from '../transactions/transaction.ts';
import type { ClientSession } from '../transport/transport.ts';
import { followPages, type KeyReadOptions, keyReadFields, readKeyPage } from './key-pages.ts';
import {
  hasDeletableRange,
  hasRange,
  type KeyRange,
  rangeFields,
  rangeOfKey,
  selectRange,
} from './key-range.ts';
import { type KeyChange, type KeyWatchOptions, watchKeys } from './key-watch.ts';
import {
  bytesFormat,
  decodeItem,
  jsonFormat,
  type KeyItem,
  textFormat,
  type Value,
  type ValueFormat,
} from './values.ts';

export type PutOptions = StoreOptions & FencedWriteOptions;

export type ScanOptions = KeyRange &
  KeyReadOptions & {
    /** The number of keys per request, up to 10,000. Defaults to 100. */
    readonly pageSize?: number | undefined;
  };

export type ListOptions = KeyRange &
  KeyReadOptions & {
    /** The maximum number of keys, up to 10,000. Defaults to 100. */
    readonly limit?: number | undefined;
    /** The `cursor` of the previous page. Pass the same range again. */
    readonly cursor?: string | undefined;
  };

export type KeyPage<Type = Value> = {
  readonly items: KeyItem<Type>[];
  /** The revision at which all pages are read. Watch `after` it to miss no change. */
  readonly revision: number;
  /** Continues the listing. Undefined on the last page. */
  readonly cursor: string | undefined;
};

const pageSize = optional(integer(1, pageMaxItems));
const rangeReadFields = { ...rangeFields, ...keyReadFields };
const checkGet = object<KeyReadOptions>(keyReadFields);
const checkPut = all(object<PutOptions>({ ...storeFields, ...fencedWriteFields }), hasOneExpiry);
const checkCount = all(object<KeyRange & KeyReadOptions>(rangeReadFields), hasRange);
const checkScan = all(object<ScanOptions>({ ...rangeReadFields, pageSize }), hasRange);
const checkList = all(
  object<ListOptions>({ ...rangeReadFields, limit: pageSize, cursor: optional(nonEmptyText) }),
  hasRange,
);
const checkDeleteRange = all(
  object<KeyRange & FencedWriteOptions>({ ...rangeFields, ...fencedWriteFields }),
  hasDeletableRange,
);

/**
 * The key-value store. `client.kv` returns each value as it was written: a string, JSON data or a
 * Buffer. `text()`, `json()` and `bytes()` return a store for one format, whatever the content type.
 */
export class KeyValueStore<Type = Value> {
  readonly #session: ClientSession;
  readonly #format: ValueFormat<Type>;
  readonly #checkTest: Check;

  constructor(session: ClientSession, format: ValueFormat<Type>) {
    this.#session = session;
    this.#format = format;
    this.#checkTest = all(object<KeyTest>(keyTestFields(format)), hasOneTest);
  }

  /** Returns the same keys with UTF-8 strings as values. */
  text(): KeyValueStore<string> {
    return new KeyValueStore(this.#session, textFormat);
  }

  /** Returns the same keys with JSON values. `Data` is not checked at run time. */
  json<Data = unknown>(): KeyValueStore<Data> {
    return new KeyValueStore(this.#session, jsonFormat as ValueFormat<Data>);
  }

  /** Returns the same keys with bytes as values. Reads return a Buffer. */
  bytes(): KeyValueStore<Uint8Array> {
    return new KeyValueStore(this.#session, bytesFormat);
  }

  /**
   * Returns the key with its value, or undefined if it does not exist.
   *
   * @example const mode = (await client.kv.get('config/mode'))?.value;
   */
  async get(key: string, options: KeyReadOptions = {}): Promise<KeyItem<Type> | undefined> {
    nonEmptyText(key, 'kv.get: key');
    checkGet(options, 'kv.get: options');
    const { keys } = await readKeyPage(this.#session, { limit: 1, ...rangeOfKey(key) }, options);
    const item = keys.find(body => body.key === key);
    return item && decodeItem(item, this.#format);
  }

  /**
   * Stores a value. Without `ttlMs` or `lease`, it removes any earlier expiry.
   *
   * @example await client.kv.put('sessions/ada', { theme: 'dark' }, { ttlMs: 60_000 });
   */
  async put(key: string, value: Type, options: PutOptions = {}): Promise<PutResult> {
    const put = this.#encodePut('kv.put', key, value, options);
    return await sendOperation(this.#session, put, options, operations.put.decode);
  }

  /**
   * Stores a value if the key is as expected, for example `{ revision }`, `{ value }` or
   * `{ exists: false }`. Otherwise it changes nothing and returns undefined.
   *
   * @example const stored = await client.kv.compareAndSet('owner', { exists: false }, 'ada');
   */
  async compareAndSet(
    key: string,
    expected: KeyTest<Type>,
    value: Type,
    options: PutOptions = {},
  ): Promise<PutResult | undefined> {
    this.#checkTest(expected, 'kv.compareAndSet: expected');
    const success = [this.#encodePut('kv.compareAndSet', key, value, options)];
    const compare = [{ key, ...encodeKeyTest(expected, this.#format) }];
    const response = await sendTransaction(this.#session, { compare, success }, options);
    return response.succeeded ? operations.put.decode(response.results[0] as never) : undefined;
  }

  #encodePut(call: string, key: string, value: Type, options: PutOptions): object {
    nonEmptyText(key, `${call}: key`);
    this.#format.check(value, `${call}: value`);
    checkPut(options, `${call}: options`);
    return encodePut(key, value, options, this.#format);
  }

  /**
   * Adds `by` (default 1) to a 64-bit decimal integer, which starts at 0. Returns the new value,
   * which is exact up to `Number.MAX_SAFE_INTEGER`. `by` may be left out, but cannot be undefined.
   */
  async increment(key: string, by = 1, options: FencedWriteOptions = {}): Promise<number> {
    nonEmptyText(key, 'kv.increment: key');
    // biome-ignore lint/complexity/noArguments: the default hides an amount that is undefined.
    checkIncrement(arguments.length > 1 ? arguments[1] : by, 'kv.increment: by');
    checkFencedWriteOptions(options, 'kv.increment: options');
    const { encode, decode } = operations.increment;
    return await sendOperation(this.#session, encode({ key, by }), options, decode);
  }

  /** Deletes a key. Returns whether it existed. */
  async delete(key: string, options: FencedWriteOptions = {}): Promise<boolean> {
    nonEmptyText(key, 'kv.delete: key');
    checkFencedWriteOptions(options, 'kv.delete: options');
    const { encode, decode } = operations.delete;
    return await sendOperation(this.#session, encode({ key }), options, decode);
  }

  /** Deletes a range atomically. Returns the number of deleted keys. */
  async deleteRange(
    range: KeyRange & FencedWriteOptions,
    writeOptions: FencedWriteOptions = {},
  ): Promise<number> {
    checkDeleteRange(range, 'kv.deleteRange: options');
    // Every other write takes its options last, and a fence there must not be ignored.
    checkFencedWriteOptions(writeOptions, 'kv.deleteRange: writeOptions');
    const options = { ...writeOptions, ...range };
    const { encode, decode } = operations.deleteRange;
    return await sendOperation(this.#session, encode(options), options, decode);
  }

  /** Returns the number of keys in a range. */
  async count(options: KeyRange & KeyReadOptions): Promise<number> {
    checkCount(options, 'kv.count: options');
    const parameters = { ...selectRange(options), count_only: true };
    return (await readKeyPage(this.#session, parameters, options)).count ?? 0;
  }

  /** Returns one page of a range, in byte order. Large values can make a page shorter. */
  async list(options: ListOptions): Promise<KeyPage<Type>> {
    checkList(options, 'kv.list: options');
    const parameters = { ...selectRange(options), limit: options.limit, cursor: options.cursor };
    const { keys, revision, cursor } = await readKeyPage(this.#session, parameters, options);
    const items = keys.map(body => decodeItem(body, this.#format));
    return { items, revision, cursor: cursor ?? undefined };
  }

  /**
   * Yields all keys of a range as of one revision. `timeoutMs` applies to each page.
   *
   * @example for await (const { key } of client.kv.scan({ prefix: 'config/' })) console.log(key);
   */
  scan(options: ScanOptions): AsyncGenerator<KeyItem<Type>, void> {
    return this.#scan(copyOptions(options));
  }

  async *#scan(options: ScanOptions): AsyncGenerator<KeyItem<Type>, void> {
    checkScan(options, 'kv.scan: options');
    const parameters = { ...selectRange(options), limit: options.pageSize };
    const first = await readKeyPage(this.#session, parameters, options);
    for await (const { keys } of followPages(this.#session, first, parameters, options)) {
      for (const body of keys) yield decodeItem(body, this.#format);
    }
  }

  /**
   * Streams the changes of a key or range, each once and in order, also across failovers. The loop
   * throws `forgotten` if changes that it has not received were compacted.
   *
   * @example
   * for await (const change of client.kv.watch({ prefix: 'config/', includeExisting: true })) {
   *   console.log(change.type, change.key, change.value);
   * }
   */
  watch(options: KeyWatchOptions): Subscription<KeyChange<Type>> {
    return watchKeys(this.#session, options, this.#format);
  }
}
guardMethods(
  KeyValueStore.prototype,
  'kv',
  {
    get: 2,
    put: 3,
    compareAndSet: 4,
    increment: 3,
    delete: 2,
    deleteRange: 2,
    count: 1,
    list: 1,
    scan: 1,
    watch: 1,
  },
  ['text', 'json', 'bytes', 'scan', 'watch'],
);
