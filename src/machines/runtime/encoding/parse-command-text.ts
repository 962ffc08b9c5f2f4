import { MalformedBytes } from '../../../common/codec/byte-reader.ts';
import {
  type ByteString,
  encodeUtf8,
  endOfKey,
  toByteString,
} from '../../../common/codec/byte-string.ts';
import { decode, encode } from '../../../common/codec/codec.ts';
import { splitJsonArray } from '../../../common/codec/split-json-array.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { TokenizeError, tokenize } from '../../../common/tokenize.ts';
import { withoutLeasedKeys, withoutLeasedPuts } from '../../etcd/replay.ts';
import { convertLegacyTransaction } from '../legacy/old-lines.ts';
import type { LegacyTransaction } from '../legacy/old-transaction.ts';
import type { Condition, Operation } from '../registry.ts';
import { singleOperation, type Transaction, transactionCodec } from '../transaction.ts';
import { parseTransactionJson } from './command-text.ts';

/** Thrown for a line of logs.txt that cannot be parsed. */
export class UnreadableLine extends Error {
  override readonly name = 'UnreadableLine';
}

/** A write recovered from a line of logs.txt, ready to be replayed. */
export type RestoredCommand =
  | { readonly type: 'transact'; readonly transaction: Transaction }
  | { readonly type: 'putAll'; readonly data: Uint8Array };

/** Prefix of a line that belongs to the same log entry as the previous line. */
export const continuationMarker = '&';

const ignoredCommands = new Set([
  'NO-OP',
  'SESSION',
  'TICK',
  'LEVEL',
  'QUOTA',
  'CLOCK',
  'ERASE',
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
  'FORGET_STREAMS',
  'REDATE',
  'ETCD_ENDPOINT',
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
  'etcd.compact',
  'etcd.grant',
  'etcd.publish',
  'etcd.revoke',
  'journal.endGroup',
  'journal.spareConsumers',
  'keys.acquire',
  'keys.renew',
  'keys.release',
  'keys.leave',
  'keys.guard',
  'leases.grant',
  'leases.revoke',
  'leases.expire',
  'services.exec',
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
    // The log leaves out the content of a deployment, because it holds secrets.
    !(operation.op === 'services.deploy' && operation.units.some(unit => unit.content === '')) &&
    !(operation.op === 'keys.put' && operation.lease !== undefined);
  return {
    compare: compare.filter(({ on }) => !ephemeralConditions.has(on) && !on.startsWith('jobs.')),
    success: success.filter(isReplayable),
    failure: failure.filter(isReplayable),
  };
}

/** Whether the line raises the level to one whose releases all mark a `TXN` whose conditions failed. */
export const beginsRecordedBranches = (line: string): boolean =>
  Number(/^LEVEL (\d+) /.exec(line)?.[1]) >= featureLevels.memoryQuota;

/** Parses a line of logs.txt, which ends with its term. Returns undefined if it is not replayed. */
export function parseCommandLine(line: string): RestoredCommand | undefined {
  const tokens = tokenizeLine(line);
  if (tokens[0] === continuationMarker) tokens.shift();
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

function tokenizeLine(line: string): string[] {
  try {
    return tokenize(line);
  } catch (error) {
    if (error instanceof TokenizeError) throw new UnreadableLine(error.message);
    throw error;
  }
}

function parseTransaction(name: string, tokens: readonly string[]): Transaction | undefined {
  try {
    if (name === 'TXN') return validateByRoundTrip(stripEphemeral(parseTxnArgument(tokens[0])));
    const operation = parseOperation(name, tokens);
    return operation && validateByRoundTrip(singleOperation(operation));
  } catch (error) {
    const isInvalidInput = [MalformedBytes, TypeError, SyntaxError].some(
      type => error instanceof type,
    );
    if (!isInvalidInput && !(error instanceof RangeError)) throw error;
    throw new UnreadableLine(`${name} has missing or invalid arguments`);
  }
}

/** Validates a transaction by encoding and decoding it. Throws the codec's errors. */
const validateByRoundTrip = (transaction: Transaction): Transaction =>
  decode(transactionCodec, encode(transactionCodec, transaction));

function parseOperation(name: string, tokens: readonly string[]): Operation | undefined {
  const [firstArgument = '', secondArgument = '', ...rest] = tokens;
  const fromUtf8 = encodeUtf8;
  const fromBase64 = (base64: string): ByteString => toByteString(Buffer.from(base64, 'base64'));
  switch (name) {
    case 'SET':
      return parsePut(fromUtf8(firstArgument), fromUtf8(secondArgument), rest);
    case 'SET_BASE64':
      return parsePut(fromUtf8(firstArgument), fromBase64(secondArgument), rest);
    case 'SET_RAW':
      return parsePut(fromBase64(firstArgument), fromBase64(secondArgument), rest);
    case 'DEL':
      return toDeleteOperation(fromUtf8(firstArgument), endOfKey(fromUtf8(firstArgument)));
    case 'DEL_RAW':
      return toDeleteOperation(fromBase64(firstArgument), endOfKey(fromBase64(firstArgument)));
    case 'DEL_RANGE':
      return toDeleteOperation(fromUtf8(firstArgument), fromUtf8(secondArgument));
    case 'DEL_RANGE_RAW':
      return toDeleteOperation(fromBase64(firstArgument), fromBase64(secondArgument));
    case 'INCR':
      return { op: 'keys.add', key: fromUtf8(firstArgument), by: Number(secondArgument) };
    case 'INCR_RAW':
      return { op: 'keys.add', key: fromBase64(firstArgument), by: Number(secondArgument) };
    case 'ETCD_TXN':
      return { op: 'etcd.txn', call: 0, steps: withoutLeasedPuts(JSON.parse(firstArgument)) };
    case 'ETCD_IMPORT': {
      const keys = withoutLeasedKeys(JSON.parse(secondArgument));
      return { op: 'etcd.import', revision: Number(firstArgument), keys };
    }
    case 'CALL':
      return {
        op: 'custom.call',
        machine: firstArgument,
        command: secondArgument,
        input: rest[0],
        minVersion: undefined,
      };
    default:
      return parseJournalOperation(name, tokens);
  }
}

function parseJournalOperation(name: string, tokens: readonly string[]): Operation | undefined {
  const [firstArgument = '', secondArgument = '', ...rest] = tokens;
  switch (name) {
    case 'PUT_STREAM': {
      const data = Buffer.from(secondArgument);
      const batch = { batchId: 'replayed', count: splitJsonArray(data).length, data };
      const after = rest[0] === 'AFTER' ? Number(rest[1]) : undefined;
      return {
        op: 'journal.appendToStream',
        ...batch,
        stream: firstArgument,
        after,
        history: undefined,
      };
    }
    case 'LOST':
      return {
        op: 'journal.declareLost',
        firstSeq: Number(firstArgument),
        lastSeq: Number(secondArgument),
      };
    case 'DELETE_STREAM':
      return parseDeletion(firstArgument, tokens.slice(1));
    case 'CONSUMER':
      return JSON.parse(firstArgument);
    case 'SKIP':
      return { op: 'journal.skipNumbers', through: Number(firstArgument) };
    case 'TRIM':
      return { op: 'journal.trim', before: Number(firstArgument) };
    case 'TRIM_STREAM':
    case 'TRIM_PREFIX': {
      const target = { name: firstArgument, isPrefix: name === 'TRIM_PREFIX' };
      return { op: 'journal.trimStreams', ...target, before: Number(secondArgument) };
    }
    case 'RETENTION':
      return parseRule(firstArgument, Number(secondArgument), Number(rest[0]));
    default:
      throw new UnreadableLine(`unknown operation "${name}"`);
  }
}

/**
 * Parses a put with its TYPE and TTL options. On replay, the full TTL starts again. Returns
 * undefined for a put with a lease, which is not replayed.
 */
function parsePut(
  key: ByteString,
  value: ByteString,
  tokens: readonly string[],
): Operation | undefined {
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

const toDeleteOperation = (start: ByteString, end: ByteString): Operation => ({
  op: 'keys.delete',
  start,
  end,
  wantsPrevious: false,
});

function parseTxnArgument(text: string | undefined): Transaction {
  try {
    const parsedJson = parseTransactionJson(text ?? '');
    const logged = parsedJson as Transaction & { readonly succeeded?: boolean };
    // The failed condition may concern a lock, lease or job, and would be stripped before replay.
    if (logged.succeeded === false) return { compare: [], success: logged.failure, failure: [] };
    return convertLegacyTransaction(parsedJson as LegacyTransaction) ?? logged;
  } catch {
    throw new UnreadableLine('TXN must be followed by a transaction in JSON');
  }
}

const parseRule = (prefix: string, maxAgeMs: number, maxBytes: number): Operation =>
  maxBytes > 0
    ? { op: 'journal.setSizedRule', prefix, maxAgeMs, maxBytes }
    : { op: 'journal.setRule', prefix, maxAgeMs: maxAgeMs || undefined };

const parseDeletion = (stream: string, options: readonly string[]): Operation => ({
  op: 'journal.deleteStream',
  stream,
  after: options[0] === 'AFTER' ? Number(options[1]) : undefined,
  history: undefined,
  force: options.includes('FORCE'),
});
