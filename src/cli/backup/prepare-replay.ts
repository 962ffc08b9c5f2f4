import { randomUUID } from 'node:crypto';
import { toSafeContentType } from '../../api/kv/content-type.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { joinJsonArray, readStoredBatch, wrapMalformed } from '../../common/codec/stored-json.ts';
import { runToEnd } from '../../common/steps.ts';
import {
  type RestoredCommand,
  UnreadableLine,
} from '../../machines/runtime/encoding/parse-command-text.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { singleOperation, type Transaction } from '../../machines/runtime/transaction.ts';
import { validateBatch, validateTransaction } from '../../server/validation/transaction.ts';

/**
 * Converts a command parsed from logs.txt to a transaction that passes the leader's validation.
 * Malformed journal data from releases up to 0.3.0 is wrapped rather than dropped, so that sequence
 * numbers do not shift. Throws UnreadableLine.
 */
export function prepareReplay(command: RestoredCommand): Transaction {
  const { compare, success, failure } =
    command.type === 'putAll' ? createJournalAppend(command.data) : command.transaction;
  const transaction = {
    compare,
    success: success.map(repairOperation),
    failure: failure.map(repairOperation),
  };
  const violation = validateTransaction(transaction);
  if (violation !== undefined) throw new UnreadableLine(violation);
  return transaction;
}

function createJournalAppend(data: Uint8Array): Transaction {
  const count = splitJsonArray(data).length;
  if (count === 0) throw new UnreadableLine('PUT_ALL is not followed by a JSON array of objects');
  return singleOperation({ op: 'journal.append', batchId: randomUUID(), count, data });
}

function repairOperation(operation: Operation): Operation {
  if (operation.op === 'keys.put') return { ...operation, type: toSafeContentType(operation.type) };
  // The new cluster has a history of its own, although its entries get the logged numbers.
  if (operation.op === 'journal.moveConsumer') return { ...operation, history: undefined };
  // `after` held when the line was logged. It may be 0 for a stream that had expired, but exists here.
  if ('stream' in operation && 'after' in operation)
    return { ...operation, after: undefined, history: undefined };
  if (operation.op !== 'journal.append') return operation;
  if (runToEnd(validateBatch(operation.data, operation.count)) === undefined) return operation;
  const objects = readStoredBatch(operation.data).map(element =>
    runToEnd(validateBatch(encodeJsonBatch([element]), 1)) === undefined
      ? element
      : wrapMalformed(element),
  );
  return { ...operation, data: encodeJsonBatch(objects) };
}

const encodeJsonBatch = (elements: readonly Uint8Array[]): Buffer =>
  Buffer.from(joinJsonArray(elements));
