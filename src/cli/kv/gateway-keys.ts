import { abortProblem } from '../../api/abort-problem.ts';
import type { ResponseBody } from '../../api/calls/route-request.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { validateBounds } from '../../api/kv/key-range.ts';
import { keyArgumentChecks } from '../../client/arguments/key-arguments.ts';
import {
  abortMessages,
  type KeySelector,
  parseKey,
  parseStoredKey,
  type TextItem,
} from '../../client/kv/text-keys.ts';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { KeyValueError } from '../../common/errors/key-value-error.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { sendOperation } from '../../sdk/client/transactions/transaction.ts';
import type { ItemBody, QueryParameters } from '../../sdk/client/transport/transport.ts';
import { type Api, createGatewayApi } from '../support/api.ts';
import type { Gateway } from '../support/gateway.ts';
import type { Keys } from './kv-commands.ts';

type ReadOptions = Parameters<Keys['read']>[0];
type KeyPage = ResponseBody<'GET /v1/kv'>;

const pageLimit = 10_000;

/** `TextKeys` on the HTTP API, with the same argument checks and errors. */
export class GatewayKeys implements Keys {
  readonly #gateway: Gateway;
  readonly #api: Api;

  constructor(gateway: Gateway) {
    this.#gateway = gateway;
    this.#api = createGatewayApi(gateway);
  }

  async get(key: string, options: Parameters<Keys['get']>[1] = {}): Promise<string | undefined> {
    keyArgumentChecks.get(key, options);
    // A bound is no longer than a key, and a key of the maximum length is a prefix of no other.
    const isLongest = parseStoredKey(key).length >= keyMaxBytes;
    const range = isLongest ? { prefix: key } : { start: key, end: `${key}\0` };
    const { keys } = await this.#readPage({ ...range, limit: 1, revision: options.revision });
    return keys.map(toTextItem).find(item => item.key === key)?.value;
  }

  async set(
    key: string,
    value: string,
    options: Parameters<Keys['set']>[2] = {},
  ): Promise<string | undefined> {
    keyArgumentChecks.set(key, value, options);
    parseKey(key);
    const { ttlMs, lease, prev } = options;
    const put = { op: 'put', key, value, ttl: ttlMs && ttlMs / 1000, lease, prev };
    const result = await this.#write<{ readonly prev?: ItemBody | null }>(put);
    return result.prev ? toTextItem(result.prev).value : undefined;
  }

  async delete(key: string): Promise<boolean> {
    keyArgumentChecks.delete(key);
    parseStoredKey(key);
    return (await this.#write<{ readonly deleted: boolean }>({ op: 'delete', key })).deleted;
  }

  async deleteRange(range: KeySelector): Promise<number> {
    keyArgumentChecks.deleteRange(range);
    if (isEmptyRange(range)) return (await this.read(range)).count;
    const { prefix, start = '', end = '' } = range;
    const operation = { op: 'delete', ...(prefix === undefined ? { start, end } : { prefix }) };
    return (await this.#write<{ readonly deleted: number }>(operation)).deleted;
  }

  async compact(revision: number): Promise<number> {
    keyArgumentChecks.compact(revision);
    const request = this.#api.call('POST /v1/kv/compact', {
      body: { revision },
      expects: 'oldest_revision',
    });
    return (await this.#translateErrors(request)).oldest_revision;
  }

  async add(key: string, by: number): Promise<string> {
    keyArgumentChecks.add(key, by);
    parseKey(key);
    return (await this.#write<{ readonly value: string }>({ op: 'incr', key, by })).value;
  }

  async list(prefix: string): Promise<string[]> {
    return (await this.read({ prefix, withValues: false })).items.map(({ key }) => key);
  }

  async read(options: ReadOptions): ReturnType<Keys['read']> {
    keyArgumentChecks.read(options);
    if (isEmptyRange(options)) {
      // The API rejects such a range. Still ask, so that a wrong URL or token does not pass.
      await this.#api.call('GET /v1/endpoints', { expects: 'servers' });
      return { items: [], count: 0, isMore: false };
    }
    const { limit = Number.POSITIVE_INFINITY } = options;
    const items: TextItem[] = [];
    const readPage = (position: QueryParameters): Promise<KeyPage> =>
      this.#readPage({
        ...toParameters(options),
        ...position,
        limit: Math.min(pageLimit, limit - items.length),
      });
    let page = await readPage({ revision: options.revision || undefined });
    const { count = 0 } = page;
    for (;;) {
      items.push(...page.keys.map(toTextItem));
      if (page.cursor === null || items.length >= limit) return { items, count, isMore: page.more };
      page = await readPage({ cursor: page.cursor });
    }
  }

  #readPage(query: QueryParameters): Promise<KeyPage> {
    return this.#translateErrors(this.#api.call('GET /v1/kv', { query, expects: 'keys' }));
  }

  #write<Result>(operation: object): Promise<Result> {
    const { session } = this.#gateway;
    return this.#translateErrors(sendOperation(session, operation, {}, (body: Result) => body));
  }

  #translateErrors<Result>(request: Promise<Result>): Promise<Result> {
    return request.catch((error: unknown) => {
      throw error instanceof RequestProblem
        ? toKeyValueError(error)
        : this.#gateway.addAdvice(error);
    });
  }
}

const isEmptyRange = ({ start = '', end = '' }: KeySelector): boolean =>
  validateBounds({ start: encodeUtf8(start), end: encodeUtf8(end) }) !== undefined;

/** In `options`, the revision 0 means no bound. */
const toParameters = (options: ReadOptions): QueryParameters => ({
  prefix: options.prefix,
  start: options.start,
  end: options.end,
  keys_only: options.withValues === false,
  count_only: options.countOnly,
  sort: options.sort?.replace('Revision', '_revision'),
  order: options.isDescending === true ? 'descend' : 'ascend',
  min_mod_revision: options.modifiedFrom || undefined,
  max_mod_revision: options.modifiedThrough || undefined,
  min_create_revision: options.createdFrom || undefined,
  max_create_revision: options.createdThrough || undefined,
});

const toTextItem = (item: ItemBody): TextItem => ({
  key: item.key ?? decodeBase64(item.key_base64) ?? '',
  value: item.value ?? decodeBase64(item.value_base64),
});

const decodeBase64 = (base64: string | undefined): string | undefined =>
  base64 === undefined ? undefined : Buffer.from(base64, 'base64').toString();

/** Several abort reasons share one error code, so only the text tells them apart. */
function toKeyValueError(problem: RequestProblem): KeyValueError {
  const [, message = problem.message] =
    Object.entries(abortMessages).find(([reason]) =>
      problem.message.endsWith(abortProblem(reason).message),
    ) ?? [];
  return new KeyValueError(message, { cause: problem });
}
