import { type ByteString, decodeUtf8Bytes, toBuffer } from '../../../common/codec/byte-string.ts';
import { storedBatchText } from '../../../common/codec/stored-json.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { decodeLegacyCommand, type LegacyTransact } from './old-command.ts';
import type { LegacyOperation } from './old-transaction.ts';

/*
 * Formats legacy commands as lines of logs.txt, such as `SET name1 Jaggu`. Session and batch IDs
 * are omitted, because they do not affect the stored data.
 */

export function formatLegacyCommand(payload: Uint8Array): string {
  const command = decodeLegacyCommand(payload);
  switch (command?.kind) {
    case undefined:
      return 'MALFORMED';
    case 'openSession':
      return 'SESSION';
    case 'tick':
      return 'TICK';
    case 'put':
      return `PUT_ALL ${quoteToken(storedBatchText(command.data))}`;
    case 'transact':
      return formatTransaction(command);
  }
}

function formatTransaction(command: LegacyTransact): string {
  const { compare, success, failure } = command;
  const [operation] = success;
  const isSingleOperation = compare.length === 0 && success.length === 1 && operation !== undefined;
  if (isSingleOperation) return formatOperation(operation);
  const transactionJson = JSON.stringify({ compare, success, failure });
  return `TXN ${quoteToken(transactionJson)}`;
}

/** Formats an operation, using the interactive prompt's syntax where one exists. */
function formatOperation(operation: LegacyOperation): string {
  switch (operation.op) {
    case 'set': {
      const { value, type, ttlMs } = operation;
      const typeClause = type === 'text/plain' ? '' : ` TYPE ${quoteToken(type)}`;
      const ttlClause = ttlMs === undefined ? '' : ` TTL ${ttlMs}`;
      const key = formatKey(operation.key);
      return isUtf8(value)
        ? `SET ${key} ${quoteToken(decodeUtf8Bytes(toBuffer(value)))}${typeClause}${ttlClause}`
        : `SET_BASE64 ${key} ${toBuffer(value).toString('base64')}${typeClause}${ttlClause}`;
    }
    case 'delete':
      return `DEL ${formatKey(operation.key)}`;
    case 'get':
    case 'look':
      return `GET ${formatKey(operation.key)}`;
    case 'add':
      return `INCR ${formatKey(operation.key)} ${operation.by}`;
    case 'append':
      return `PUT_ALL ${quoteToken(storedBatchText(toBuffer(operation.data)))}`;
    case 'acquire':
      return `ACQUIRE ${quoteToken(operation.lock)} ${quoteToken(operation.holder)} ${operation.ttlMs}`;
    default:
      return `${operation.op.toUpperCase()} ${quoteToken(operation.lock)} ${operation.token}`;
  }
}

const formatKey = (key: ByteString): string => quoteToken(decodeUtf8Bytes(toBuffer(key)));
const isUtf8 = (value: ByteString): boolean => {
  const bytes = toBuffer(value);
  return Buffer.from(decodeUtf8Bytes(bytes), 'utf8').equals(bytes);
};
