import { type ByteString, bytesOf, textInUtf8 } from '../../../common/codec/byte-string.ts';
import { storedBatchText } from '../../../common/codec/stored-json.ts';
import { quoted } from '../../../common/tokenize.ts';
import { decodeOldCommand, type OldTransact } from './old-command.ts';
import type { OldOperation } from './old-transaction.ts';

/*
 * Formats legacy commands as lines of logs.txt, such as `SET name1 Jaggu`. Session and batch IDs
 * are omitted, because they do not affect the stored data.
 */

export function oldCommandText(payload: Uint8Array): string {
  const command = decodeOldCommand(payload);
  switch (command?.kind) {
    case undefined:
      return 'MALFORMED';
    case 'openSession':
      return 'SESSION';
    case 'tick':
      return 'TICK';
    case 'put':
      return `PUT_ALL ${quoted(storedBatchText(command.data))}`;
    case 'transact':
      return transactionText(command);
  }
}

function transactionText(command: OldTransact): string {
  const { compare, success, failure } = command;
  const [operation] = success;
  const isPlain = compare.length === 0 && success.length === 1 && operation !== undefined;
  if (isPlain) return operationText(operation);
  const parts = JSON.stringify({ compare, success, failure });
  return `TXN ${quoted(parts)}`;
}

/** Formats an operation, using the interactive prompt's syntax where one exists. */
function operationText(operation: OldOperation): string {
  switch (operation.op) {
    case 'set': {
      const { value, type, ttlMs } = operation;
      const kind = type === 'text/plain' ? '' : ` TYPE ${quoted(type)}`;
      const life = ttlMs === undefined ? '' : ` TTL ${ttlMs}`;
      const key = keyText(operation.key);
      return isText(value)
        ? `SET ${key} ${quoted(textInUtf8(bytesOf(value)))}${kind}${life}`
        : `SET_BASE64 ${key} ${bytesOf(value).toString('base64')}${kind}${life}`;
    }
    case 'delete':
      return `DEL ${keyText(operation.key)}`;
    case 'get':
    case 'look':
      return `GET ${keyText(operation.key)}`;
    case 'add':
      return `INCR ${keyText(operation.key)} ${operation.by}`;
    case 'append':
      return `PUT_ALL ${quoted(storedBatchText(bytesOf(operation.data)))}`;
    case 'acquire':
      return `ACQUIRE ${quoted(operation.lock)} ${quoted(operation.holder)} ${operation.ttlMs}`;
    default:
      return `${operation.op.toUpperCase()} ${quoted(operation.lock)} ${operation.token}`;
  }
}

const keyText = (key: ByteString): string => quoted(textInUtf8(bytesOf(key)));
const isText = (value: ByteString): boolean => {
  const bytes = bytesOf(value);
  return Buffer.from(textInUtf8(bytes), 'utf8').equals(bytes);
};
