import { endOfKey, toBuffer } from '../../../common/codec/byte-string.ts';
import type { Condition, Operation } from '../registry.ts';
import type { Transaction } from '../transaction.ts';
import {
  isTransaction,
  type LegacyComparison,
  type LegacyOperation,
  type LegacyTransaction,
} from './old-transaction.ts';

/** Converts the body of a version 0.1 `TXN` line of logs.txt to a current transaction. */
export function convertLegacyTransaction(transaction: LegacyTransaction): Transaction | undefined {
  if (!isTransaction(transaction)) return undefined;
  const { compare, success, failure } = transaction;
  return {
    compare: compare.map(toCondition),
    success: success.map(toOperation),
    failure: failure.map(toOperation),
  };
}

function toCondition(comparison: LegacyComparison): Condition {
  if (comparison.what === 'token') {
    return { on: 'keys.token', lock: comparison.lock, token: comparison.token };
  }
  const { key, is: relation } = comparison;
  const range = { start: key, end: endOfKey(key), is: relation };
  if (comparison.what === 'value') return { on: 'keys.value', ...range, value: comparison.value };
  return { on: `keys.${comparison.what}`, ...range, number: comparison.number };
}

function toOperation(operation: LegacyOperation): Operation {
  switch (operation.op) {
    case 'set': {
      const { key, value, type, ttlMs } = operation;
      return { op: 'keys.put', key, value, type, ttlMs, lease: undefined, wantsPrevious: false };
    }
    case 'delete': {
      const { key: start } = operation;
      return { op: 'keys.delete', start, end: endOfKey(start), wantsPrevious: false };
    }
    case 'get':
    case 'look': {
      const { key: start } = operation;
      return { op: 'keys.range', start, end: endOfKey(start), limit: 1, withValues: false };
    }
    case 'add':
      return { op: 'keys.add', key: operation.key, by: operation.by };
    case 'append': {
      const { batchId, count, data } = operation;
      return { op: 'journal.append', batchId, count, data: toBuffer(data) };
    }
    case 'acquire': {
      const { lock, holder, ttlMs } = operation;
      return { op: 'keys.acquire', lock, holder, ttlMs, lease: undefined, waits: false };
    }
    case 'renew': {
      const { lock, token, ttlMs } = operation;
      return { op: 'keys.renew', lock, token, ttlMs };
    }
    case 'release':
      return { op: 'keys.release', lock: operation.lock, token: operation.token };
    case 'guard':
      return { op: 'keys.guard', lock: operation.lock, token: operation.token };
  }
}
