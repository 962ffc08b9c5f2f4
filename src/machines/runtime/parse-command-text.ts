import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import {
  type ByteString,
  byteStringOf,
  endOfKey,
  utf8BytesOf,
} from '../../common/codec/byte-string.ts';
import { decode, encode } from '../../common/codec/codec.ts';
import { UnfinishedLine, wordsOf } from '../../common/tokenize.ts';
import { transactionOfJson } from './command-text.ts';
import { transactionOfOldLine } from './legacy/old-lines.ts';
import type { OldTransaction } from './legacy/old-transaction.ts';
import type { Condition, Operation } from './registry.ts';
import { only, type Transaction, transactionShape } from './transaction.ts';

/** Thrown for a line of logs.txt that cannot be parsed. */
export class UnreadableLine extends Error {
  override readonly name = 'UnreadableLine';
}

/** A write recovered from a line of logs.txt, ready to be replayed. */
export type RestoredCommand =
  | { readonly type: 'transact'; readonly transaction: Transaction }
  | { readonly type: 'putAll'; readonly data: Uint8Array };

/** Prefix of a line that belongs to the same log entry as the previous line. */
export const sameEntryMark = '&';

const withoutTrace = new Set([
  'NO-OP',
  'SESSION',
  'TICK',
  'LEVEL',
  'QUOTA',
  'MALFORMED',
  'REPEATED',
  'REFUSED',
  'GET',
  'GET_RAW',
  'KEYS',
  'KEYS_RAW',
  'COMPACT',
  'KEEP',
]);
/**
 * Commands that are not replayed. Holders of locks and leases cannot know that the cluster was
 * replaced, and the lines for jobs do not record their outcomes.
 */
const held = new Set([
  'JOBS',
  'ACQUIRE',
  'RENEW',
  'RELEASE',
  'LEAVE',
  'GUARD',
  'GRANT',
  'REVOKE',
  'EXPIRE',
  'CHECKPOINT',
]);

const heldOperations: ReadonlySet<string> = new Set<Operation['op']>([
  'keys.acquire',
  'keys.renew',
  'keys.release',
  'keys.leave',
  'keys.guard',
  'leases.grant',
  'leases.revoke',
  'leases.expire',
]);
const heldConditions: ReadonlySet<string> = new Set<Condition['on']>([
  'keys.token',
  'keys.lease',
  'leases.alive',
]);

/**
 * Removes the conditions and operations on locks, leases and jobs. They held when the transaction
 * was logged, but do not exist in the new cluster and would make the whole transaction fail.
 */
function withoutHolds({ compare, success, failure }: Transaction): Transaction {
  const isLeft = (operation: Operation): boolean =>
    !operation.op.startsWith('jobs.') &&
    !heldOperations.has(operation.op) &&
    !(operation.op === 'keys.put' && operation.lease !== undefined);
  return {
    compare: compare.filter(({ on }) => !heldConditions.has(on) && !on.startsWith('jobs.')),
    success: success.filter(isLeft),
    failure: failure.filter(isLeft),
  };
}

/** Parses a line of logs.txt, which ends with its term. Returns undefined if it is not replayed. */
export function restoredCommand(line: string): RestoredCommand | undefined {
  const words = split(line);
  if (words[0] === sameEntryMark) words.shift();
  const term = words.pop();
  if (term === undefined || !/^\d+$/.test(term)) {
    throw new UnreadableLine('the line does not end with a term number');
  }
  const [name = '', ...rest] = words;
  if (withoutTrace.has(name) || held.has(name)) return undefined;
  if (name === 'PUT_ALL') {
    return { type: 'putAll', data: Buffer.from(rest[0] ?? '', 'utf8') };
  }
  const transaction = transactionOf(name, rest);
  return transaction && { type: 'transact', transaction };
}

function split(line: string): string[] {
  try {
    return wordsOf(line);
  } catch (error) {
    if (error instanceof UnfinishedLine) throw new UnreadableLine(error.message);
    throw error;
  }
}

function transactionOf(name: string, words: readonly string[]): Transaction | undefined {
  try {
    if (name === 'TXN') return checked(withoutHolds(parsed(words[0])));
    const operation = operationOf(name, words);
    return operation && checked(only(operation));
  } catch (error) {
    const isOfLine = error instanceof MalformedBytes || error instanceof TypeError;
    if (!isOfLine && !(error instanceof RangeError)) throw error;
    throw new UnreadableLine(`${name} has missing or invalid arguments`);
  }
}

/** Validates a transaction by encoding and decoding it. Throws the codec's errors. */
const checked = (transaction: Transaction): Transaction =>
  decode(transactionShape, encode(transactionShape, transaction));

function operationOf(name: string, words: readonly string[]): Operation | undefined {
  const [first = '', second = '', ...rest] = words;
  const text = utf8BytesOf;
  const raw = (base64: string): ByteString => byteStringOf(Buffer.from(base64, 'base64'));
  switch (name) {
    case 'SET':
      return put(text(first), text(second), rest);
    case 'SET_BASE64':
      return put(text(first), raw(second), rest);
    case 'SET_RAW':
      return put(raw(first), raw(second), rest);
    case 'DEL':
      return remove(text(first), endOfKey(text(first)));
    case 'DEL_RAW':
      return remove(raw(first), endOfKey(raw(first)));
    case 'DEL_RANGE':
      return remove(text(first), text(second));
    case 'DEL_RANGE_RAW':
      return remove(raw(first), raw(second));
    case 'INCR':
      return { op: 'keys.add', key: text(first), by: Number(second) };
    case 'INCR_RAW':
      return { op: 'keys.add', key: raw(first), by: Number(second) };
    default:
      throw new UnreadableLine(`unknown operation "${name}"`);
  }
}

/** Parses a put with its TYPE and TTL options. The TTL restarts; a put with a lease is skipped. */
function put(key: ByteString, value: ByteString, words: readonly string[]): Operation | undefined {
  const qualities = new Map<string, string>();
  for (let place = 0; place < words.length; place += 2) {
    qualities.set(words[place] ?? '', words[place + 1] ?? '');
  }
  if (qualities.has('LEASE')) return undefined;
  const ttl = qualities.get('TTL');
  const type = qualities.get('TYPE') ?? 'text/plain';
  const ttlMs = ttl === undefined ? undefined : Number(ttl);
  return { op: 'keys.put', key, value, type, ttlMs, lease: undefined, wantsPrevious: false };
}

const remove = (start: ByteString, end: ByteString): Operation => ({
  op: 'keys.delete',
  start,
  end,
  wantsPrevious: false,
});

function parsed(text: string | undefined): Transaction {
  try {
    const parts = transactionOfJson(text ?? '');
    return transactionOfOldLine(parts as OldTransaction) ?? (parts as Transaction);
  } catch {
    throw new UnreadableLine('TXN must be followed by a transaction in JSON');
  }
}
