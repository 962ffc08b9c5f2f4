import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import {
  type ByteString,
  encodeUtf8,
  endOfKey,
  toByteString,
} from '../../common/codec/byte-string.ts';
import { decode, encode } from '../../common/codec/codec.ts';
import { TokenizeError, tokenize } from '../../common/tokenize.ts';
import { parseTransactionJson } from './command-text.ts';
import { convertLegacyTransaction } from './legacy/old-lines.ts';
import type { LegacyTransaction } from './legacy/old-transaction.ts';
import type { Condition, Operation } from './registry.ts';
import { singleOperation, type Transaction, transactionCodec } from './transaction.ts';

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

const ignoredCommands = new Set([
  'NO-OP',
  'SESSION',
  'TICK',
  'LEVEL',
  'QUOTA',
  'AUTH',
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
const ephemeralCommands = new Set([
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

const ephemeralOperations: ReadonlySet<string> = new Set<Operation['op']>([
  'keys.acquire',
  'keys.renew',
  'keys.release',
  'keys.leave',
  'keys.guard',
  'leases.grant',
  'leases.revoke',
  'leases.expire',
]);
const ephemeralConditions: ReadonlySet<string> = new Set<Condition['on']>([
  'keys.token',
  'keys.lease',
  'leases.alive',
]);

/**
 * Removes the conditions and operations on locks, leases and jobs. They held when the transaction
 * was logged, but do not exist in the new cluster and would make the whole transaction fail.
 */
function stripEphemeral({ compare, success, failure }: Transaction): Transaction {
  const isReplayable = (operation: Operation): boolean =>
    !operation.op.startsWith('jobs.') &&
    !ephemeralOperations.has(operation.op) &&
    !(operation.op === 'keys.put' && operation.lease !== undefined);
  return {
    compare: compare.filter(({ on }) => !ephemeralConditions.has(on) && !on.startsWith('jobs.')),
    success: success.filter(isReplayable),
    failure: failure.filter(isReplayable),
  };
}

/** Parses a line of logs.txt, which ends with its term. Returns undefined if it is not replayed. */
export function parseCommandLine(line: string): RestoredCommand | undefined {
  const tokens = split(line);
  if (tokens[0] === sameEntryMark) tokens.shift();
  const term = tokens.pop();
  if (term === undefined || !/^\d+$/.test(term)) {
    throw new UnreadableLine('the line does not end with a term number');
  }
  const [name = '', ...rest] = tokens;
  if (ignoredCommands.has(name) || ephemeralCommands.has(name)) return undefined;
  if (name === 'PUT_ALL') {
    return { type: 'putAll', data: Buffer.from(rest[0] ?? '', 'utf8') };
  }
  if (name === 'MACHINE') {
    const [action, machine] = rest;
    if (action !== 'MIGRATE' && action !== 'REMOVE') return undefined;
    // The earlier commands would run with the code of the new cluster, and give a different state.
    throw new UnreadableLine(
      `the state machine "${machine}" was migrated or removed here, which cannot be replayed; ` +
        'restore a backup, or delete the lines of that machine',
    );
  }
  const transaction = parseTransaction(name, rest);
  return transaction && { type: 'transact', transaction };
}

function split(line: string): string[] {
  try {
    return tokenize(line);
  } catch (error) {
    if (error instanceof TokenizeError) throw new UnreadableLine(error.message);
    throw error;
  }
}

function parseTransaction(name: string, tokens: readonly string[]): Transaction | undefined {
  try {
    if (name === 'TXN') return validate(stripEphemeral(parseTxnArgument(tokens[0])));
    const operation = parseOperation(name, tokens);
    return operation && validate(singleOperation(operation));
  } catch (error) {
    const isInvalidInput = error instanceof MalformedBytes || error instanceof TypeError;
    if (!isInvalidInput && !(error instanceof RangeError)) throw error;
    throw new UnreadableLine(`${name} has missing or invalid arguments`);
  }
}

/** Validates a transaction by encoding and decoding it. Throws the codec's errors. */
const validate = (transaction: Transaction): Transaction =>
  decode(transactionCodec, encode(transactionCodec, transaction));

function parseOperation(name: string, tokens: readonly string[]): Operation | undefined {
  const [first = '', second = '', ...rest] = tokens;
  const text = encodeUtf8;
  const raw = (base64: string): ByteString => toByteString(Buffer.from(base64, 'base64'));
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
    case 'CALL':
      return {
        op: 'custom.call',
        machine: first,
        command: second,
        input: rest[0],
        minVersion: undefined,
      };
    default:
      throw new UnreadableLine(`unknown operation "${name}"`);
  }
}

/** Parses a put with its TYPE and TTL options. The TTL restarts; a put with a lease is skipped. */
function put(key: ByteString, value: ByteString, tokens: readonly string[]): Operation | undefined {
  const options = new Map<string, string>();
  for (let index = 0; index < tokens.length; index += 2) {
    options.set(tokens[index] ?? '', tokens[index + 1] ?? '');
  }
  if (options.has('LEASE')) return undefined;
  const ttl = options.get('TTL');
  const type = options.get('TYPE') ?? 'text/plain';
  const ttlMs = ttl === undefined ? undefined : Number(ttl);
  return { op: 'keys.put', key, value, type, ttlMs, lease: undefined, wantsPrevious: false };
}

const remove = (start: ByteString, end: ByteString): Operation => ({
  op: 'keys.delete',
  start,
  end,
  wantsPrevious: false,
});

function parseTxnArgument(text: string | undefined): Transaction {
  try {
    const parts = parseTransactionJson(text ?? '');
    const logged = parts as Transaction & { readonly succeeded?: boolean };
    // The failed condition may concern a lock, lease or job, and would be stripped before replay.
    if (logged.succeeded === false) return { compare: [], success: logged.failure, failure: [] };
    return convertLegacyTransaction(parts as LegacyTransaction) ?? logged;
  } catch {
    throw new UnreadableLine('TXN must be followed by a transaction in JSON');
  }
}
