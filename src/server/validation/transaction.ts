import { scanJsonInSteps } from '../../common/codec/scan-json.ts';
import { isSteps, type MaybeSteps, runToEnd, type Steps } from '../../common/steps.ts';
import { isEntryTrace } from '../../common/trace.ts';
import { isAuthOperation } from '../../machines/auth/state.ts';
import { listedBatchesMax } from '../../machines/journal/appends.ts';
import {
  contentTypeMaxLength,
  isContentType,
  jsonDepthMax,
  lockNameMaxLength,
} from '../../machines/runtime/input-rules.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { getOperationRule, type Transaction } from '../../machines/runtime/transaction.ts';
import { featureValidators } from './feature-handlers.ts';
import { invalidJson, invalidValue, type OperationInput, type Violation } from './fields.ts';

const branchNames = ['success', 'failure'] as const;

/**
 * Validates both branches of a transaction against the input rules that neither decoding nor the
 * state machines enforce. It runs before the entry is appended, so the rules can change without a
 * new feature level. Names are checked only on creation, so objects already stored under invalid
 * names can still be removed.
 */
export const validateTransaction = (transaction: Transaction): Violation =>
  runToEnd(validateTransactionInSteps(transaction));

export function* validateTransactionInSteps(transaction: Transaction): Steps<Violation> {
  const wholeViolation = validateAuthIsolation(transaction) ?? validateBatchCount(transaction);
  if (wholeViolation !== undefined) return wholeViolation;
  for (const branch of branchNames) {
    let index = 0;
    for (const operation of transaction[branch]) {
      if (index > 0) yield;
      const validation = validateOperation(operation);
      const violation = isSteps(validation) ? yield* validation : validation;
      if (violation !== undefined) return `${branch}[${index}].${violation}`;
      index += 1;
    }
  }
  return undefined;
}

/**
 * Rejects a transaction that mixes auth operations with anything else. logs.txt shows only the auth
 * operations of such a transaction, so the rest would be missing from it.
 */
function validateAuthIsolation({ compare, success, failure }: Transaction): Violation {
  if (!success.some(isAuthOperation) && !failure.some(isAuthOperation)) return undefined;
  if (compare.length + failure.length === 0 && success.every(isAuthOperation)) return undefined;
  return 'auth operations cannot be combined with conditions, a failure branch or other operations';
}

/** Each batch takes a row in memory until it is archived, however few bytes it has. */
function validateBatchCount(transaction: Transaction): Violation {
  let count = 0;
  for (const branch of branchNames)
    for (const operation of transaction[branch])
      if (operation.op === 'journal.appendBatches') count += operation.batches.length;
  if (count <= listedBatchesMax) return undefined;
  return `the lists of the transaction have ${count} batches, expected at most ${listedBatchesMax}`;
}

function validateOperation(operation: Operation): MaybeSteps<Violation> {
  if (getOperationRule(operation).proposedBy === 'leader')
    return invalidValue('op', operation.op, 'which only the leader may propose');
  switch (operation.op) {
    case 'journal.append':
    case 'journal.appendToStream':
      return validateBatch(operation.data, operation.count);
    case 'journal.appendTraced':
      return validateTraced(operation) ?? validateBatch(operation.data, operation.count);
    case 'journal.appendBatches':
      return validateBatches(operation);
    case 'keys.put':
      return validateContentType(operation.type);
    case 'keys.acquire':
      return (
        validateLockName('lock', operation.lock) ?? validateLockName('holder', operation.holder)
      );
    default:
      return validateFeatureOperation(operation.op, operation);
  }
}

const validateFeatureOperation = <Name extends Operation['op']>(
  name: Name,
  operation: OperationInput<Name>,
): MaybeSteps<Violation> => featureValidators[name]?.(operation);

/** A journal batch is a JSON array of exactly `count` objects. */
export function* validateBatch(data: Uint8Array, count: number): Steps<Violation> {
  const jsonScan = yield* scanJsonInSteps(data);
  if (!jsonScan.isValid) return invalidJson('data', jsonScan.errorOffset);
  if (!jsonScan.isArray) return 'data is not an array, expected a JSON array of objects';
  if (jsonScan.firstNonObject !== undefined) {
    return `data[${jsonScan.firstNonObject}] is not an object, expected a JSON array of objects`;
  }
  const objectDepth = jsonScan.depth - 1;
  if (objectDepth > jsonDepthMax) {
    return `data has an object of ${objectDepth} nested levels, expected at most ${jsonDepthMax}`;
  }
  if (jsonScan.elementCount === count) return undefined;
  return invalidValue('count', count, `expected ${jsonScan.elementCount}, the length of data`);
}

function* validateBatches({ batches }: OperationInput<'journal.appendBatches'>): Steps<Violation> {
  for (const [index, { data, count, trace }] of batches.entries()) {
    const violation =
      (trace === '' ? undefined : validateTrace(trace)) ?? (yield* validateBatch(data, count));
    if (violation !== undefined) return `batches[${index}].${violation}`;
    yield;
  }
  return undefined;
}

function validateTraced({
  trace,
  stream,
  after,
}: OperationInput<'journal.appendTraced'>): Violation {
  if (stream === undefined && after !== undefined)
    return invalidValue('after', after, 'which needs a stream');
  return validateTrace(trace);
}

function validateTrace(trace: string): Violation {
  return isEntryTrace(trace)
    ? undefined
    : 'trace is invalid, expected a JSON object of strings as JSON.stringify writes it';
}

function validateContentType(type: string): Violation {
  if (isContentType(type)) return undefined;
  const ruleMessage = `expected an HTTP header value of at most ${contentTypeMaxLength} characters`;
  return invalidValue('type', type, ruleMessage);
}

function validateLockName(field: string, { length }: string): Violation {
  if (length <= lockNameMaxLength) return undefined;
  return `${field} has ${length} characters, expected at most ${lockNameMaxLength}`;
}
