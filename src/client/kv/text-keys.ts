import {
  type ByteString,
  bytesOf,
  endOfPrefix,
  utf8BytesOf,
} from '../../common/codec/byte-string.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { type KeyRangeQuery, keyRange } from '../../machines/kv/key-range.ts';
import { endOfStoredKey, isLongMigratedKey } from '../../machines/kv/migrated-key.ts';
import type { Answer, Operation, QueryAnswer } from '../../machines/runtime/registry.ts';
import { only } from '../../machines/runtime/transaction.ts';
import { keyChecks } from '../arguments/key-arguments.ts';
import type { ClusterClient } from '../cluster-client.ts';

/** A key or a value that does not allow what was asked for; nothing was changed. */
export class UnfitKey extends Error {
  override readonly name = 'UnfitKey';
}

type Page = QueryAnswer<'keys.range'>;
const pageLimit = 10_000;

/** Selects keys by `prefix`, or from `start` up to `end`. `{ start: '', end: '' }` is all keys. */
export type KeyRangeChoice = {
  readonly prefix?: string | undefined;
  readonly start?: string | undefined;
  /** Not included; empty or left out: no end. */
  readonly end?: string | undefined;
};
export type TextItem = { readonly key: string; readonly value: string | undefined };

/** Keys and values as texts. All reads are linearizable; all writes are atomic and durable. */
export class TextKeys {
  readonly #client: ClusterClient;
  readonly #timeoutMs: number;

  constructor(client: ClusterClient, options: { readonly timeoutMs: number }) {
    keyChecks.create(client, options);
    this.#client = client;
    this.#timeoutMs = options.timeoutMs;
  }

  /** The value, now or at a revision that is still kept; undefined when there is none. */
  async get(
    key: string,
    options: { readonly revision?: number | undefined } = {},
  ): Promise<string | undefined> {
    keyChecks.get(key, options);
    const { revision = 0 } = options;
    const start = parseStoredKey(key);
    const page = await this.#read({ start, end: endOfStoredKey(start), limit: 1, revision });
    return textOf(page.items[0]?.value);
  }

  /**
   * Puts a value under a key: for ever, for so many milliseconds, or as long as a lease lives.
   * With `prev` tells the value that was there.
   */
  async set(
    key: string,
    value: string,
    options: {
      readonly ttlMs?: number | undefined;
      readonly lease?: number | undefined;
      readonly prev?: boolean;
    } = {},
  ): Promise<string | undefined> {
    keyChecks.set(key, value, options);
    const { ttlMs, lease, prev: wantsPrevious = false } = options;
    const place = { key: keyOf(key), value: utf8BytesOf(value), type: 'text/plain' };
    const life = { ttlMs, lease, wantsPrevious };
    const answer = await this.#change({ op: 'keys.put', ...place, ...life });
    return answer?.op === 'keys.put' ? textOf(answer.previous?.value) : undefined;
  }

  /** Whether there was something to delete. */
  async delete(key: string): Promise<boolean> {
    keyChecks.delete(key);
    const start = parseStoredKey(key);
    const range = { start, end: endOfStoredKey(start), wantsPrevious: false };
    const answer = await this.#change({ op: 'keys.delete', ...range });
    return answer?.op === 'keys.delete' && answer.deleted > 0;
  }

  /**
   * Deletes a range atomically and returns the number of deleted keys. A missing, undefined or
   * empty selector is an InvalidArgumentError; only `{ start: '', end: '' }` deletes all keys.
   */
  async deleteRange(range: KeyRangeChoice): Promise<number> {
    keyChecks.deleteRange(range);
    const answer = await this.#change({
      op: 'keys.delete',
      ...boundsOf(range),
      wantsPrevious: false,
    });
    return answer?.op === 'keys.delete' ? answer.deleted : 0;
  }

  /** Forgets what only revisions before this one show; tells the oldest that is left. */
  async compact(revision: number): Promise<number> {
    keyChecks.compact(revision);
    const answer = await this.#change({ op: 'keys.compact', revision });
    return answer?.op === 'keys.compact' ? answer.oldest : 0;
  }

  /** Adds to a whole number (0 where there is none), and tells the sum in decimal digits. */
  async add(key: string, by: number): Promise<string> {
    keyChecks.add(key, by);
    const answer = await this.#change({ op: 'keys.add', key: keyOf(key), by });
    return answer?.op === 'keys.add' ? (answer.item.value ?? '') : '';
  }

  /** All keys with the prefix, in the order of their bytes. */
  async list(prefix: string): Promise<string[]> {
    keyChecks.list(prefix);
    const { items } = await this.read({ prefix, withValues: false });
    return items.map(({ key }) => key);
  }

  /** Keys of a range, all as they are at one moment, and how many there are in it. */
  async read(
    options: KeyRangeChoice & { readonly limit?: number | undefined } & Partial<
        Omit<KeyRangeQuery, 'start' | 'end' | 'limit'>
      >,
  ): Promise<{
    readonly items: readonly TextItem[];
    readonly count: number;
    /** Only keys in ascending order of the keys go on beyond one page. */
    readonly isMore: boolean;
  }> {
    keyChecks.read(options);
    const { prefix, start: from, end: to, limit = Number.POSITIVE_INFINITY, ...wanted } = options;
    const { start, end } = boundsOf({ prefix, start: from, end: to });
    const items: TextItem[] = [];
    const read = (place: ByteString, revision: number | undefined): Promise<Page> => {
      const most = Math.min(pageLimit, limit - items.length);
      return this.#read({ ...wanted, start: place, end, limit: most, revision: revision ?? 0 });
    };
    let page = await read(start, wanted.revision);
    const { count, revision } = page;
    for (;;) {
      for (const { key, value } of page.items) {
        items.push({ key: bytesOf(key).toString(), value: textOf(value) });
      }
      const { next, isMore } = page;
      if (next === undefined || items.length >= limit) return { items, count, isMore };
      page = await read(next, revision);
    }
  }

  async #read(wanted: Partial<KeyRangeQuery> & { readonly limit: number }): Promise<Page> {
    const query = keyRange(wanted);
    const demand = { consistency: 'lease' } as const;
    return (await this.#client.query('keys.range', query, demand, this.#timeoutMs)).answer;
  }

  async #change(operation: Operation): Promise<Answer | undefined> {
    const { result } = await this.#client.transact(only(operation), { timeoutMs: this.#timeoutMs });
    if (result.type === 'done') return result.answers[0];
    throw new UnfitKey(problems[result.reason] ?? `it could not be done: ${result.reason}`);
  }
}

const textOf = (value: ByteString | undefined): string | undefined =>
  value === undefined ? undefined : bytesOf(value).toString();

function boundsOf({ prefix, start = '', end = '' }: KeyRangeChoice) {
  if (prefix === undefined) return { start: utf8BytesOf(start), end: utf8BytesOf(end) };
  const first = utf8BytesOf(prefix);
  return { start: first, end: prefix === '' ? first : endOfPrefix(first) };
}

const problems: Readonly<Record<string, string>> = {
  notANumber: 'the value is not a whole number',
  outOfRange: 'the sum does not fit into 64 bits',
  leaseNotFound: 'there is no such lease: it has ended',
  leaseIsPrivate: 'the lease was made for a single key or lock, and takes nothing else',
  rangeTooLarge: 'the range has more keys than can be deleted at once',
  futureRevision: 'the revision is not there yet',
  answerTooLarge: 'what was there is larger than 64 KiB',
  reservedKey: 'keys that begin with a zero byte are not for people',
};

/** Reads and deletes also accept a key that an upgrade has lengthened. */
function parseStoredKey(text: string): ByteString {
  const key = utf8BytesOf(text);
  return isLongMigratedKey(key) ? key : keyOf(text);
}

function keyOf(text: string): ByteString {
  const key = utf8BytesOf(text);
  if (key.length > 0 && key.length <= keyMaxBytes) return key;
  throw new UnfitKey(`a key has 1 to ${keyMaxBytes} bytes, this one has ${key.length}`);
}
