import { type ByteString, isByteString } from '../../../common/codec/byte-string.ts';

const keyMaxBytes = 1024;
/** Maximum total number of operations and comparisons in one transaction. */
const operationsMax = 1000;
const textMaxLength = 256;
const ttlMaxMs = 100 * 365 * 24 * 60 * 60 * 1000;

export type LegacyRelation = '=' | '!=' | '<' | '>';
/**
 * A condition of a 0.1 transaction. A missing key has version 0 and revisions 0, and compares
 * unequal to every value.
 */
export type LegacyComparison =
  | {
      readonly what: 'version' | 'createRevision' | 'modRevision';
      readonly key: ByteString;
      readonly is: LegacyRelation;
      readonly number: number;
    }
  | {
      readonly what: 'value';
      readonly key: ByteString;
      readonly is: LegacyRelation;
      readonly value: ByteString;
    }
  /** True if the lock is held under this token. */
  | { readonly what: 'token'; readonly lock: string; readonly token: number };

export type LegacyOperation =
  | {
      readonly op: 'set';
      readonly key: ByteString;
      readonly value: ByteString;
      readonly type: string;
      readonly ttlMs: number | undefined;
    }
  | { readonly op: 'delete'; readonly key: ByteString }
  | { readonly op: 'get'; readonly key: ByteString }
  /** Reads a key's metadata without its value. */
  | { readonly op: 'look'; readonly key: ByteString }
  /** Increments a decimal 64-bit integer. An absent key counts as 0. */
  | { readonly op: 'add'; readonly key: ByteString; readonly by: number }
  /** Appends a JSON array of objects to the journal, as put_all does. One per branch. */
  | {
      readonly op: 'append';
      readonly batchId: string;
      readonly count: number;
      readonly data: ByteString;
    }
  | {
      readonly op: 'acquire';
      readonly lock: string;
      readonly holder: string;
      readonly ttlMs: number;
    }
  | { readonly op: 'renew'; readonly lock: string; readonly token: number; readonly ttlMs: number }
  | { readonly op: 'release'; readonly lock: string; readonly token: number }
  /** Aborts the transaction unless the lock is held under this token. */
  | { readonly op: 'guard'; readonly lock: string; readonly token: number };

/** Atomically runs `success` if every comparison holds, and `failure` otherwise. */
export type LegacyTransaction = {
  readonly compare: readonly LegacyComparison[];
  readonly success: readonly LegacyOperation[];
  readonly failure: readonly LegacyOperation[];
};

export const isCount = (value: unknown): value is number =>
  Number.isSafeInteger(value) && Number(value) >= 0;
const isName = (value: unknown): boolean =>
  typeof value === 'string' && value.length > 0 && value.length <= textMaxLength;
const isKey = (value: unknown): boolean => isByteString(value, keyMaxBytes) && value.length > 0;
const isTtl = (value: unknown): boolean =>
  Number.isSafeInteger(value) && Number(value) > 0 && Number(value) <= ttlMaxMs;
const isValue = (value: unknown): boolean => isByteString(value, Number.MAX_SAFE_INTEGER);

type Fields = Readonly<Record<string, unknown>>;

const comparisonChecks: Readonly<Record<LegacyComparison['what'], (fields: Fields) => boolean>> = {
  version: ({ key, number }) => isKey(key) && isCount(number),
  createRevision: ({ key, number }) => isKey(key) && isCount(number),
  modRevision: ({ key, number }) => isKey(key) && isCount(number),
  value: ({ key, value }) => isKey(key) && isValue(value),
  token: ({ lock, token }) => isName(lock) && isCount(token),
};

const operationChecks: Readonly<Record<LegacyOperation['op'], (fields: Fields) => boolean>> = {
  set: ({ key, value, type, ttlMs }) =>
    isKey(key) && isValue(value) && isName(type) && (ttlMs === undefined || isTtl(ttlMs)),
  delete: ({ key }) => isKey(key),
  get: ({ key }) => isKey(key),
  look: ({ key }) => isKey(key),
  add: ({ key, by }) => isKey(key) && Number.isSafeInteger(by),
  append: ({ batchId, count, data }) =>
    isName(batchId) && isCount(count) && count > 0 && isValue(data),
  acquire: ({ lock, holder, ttlMs }) => isName(lock) && isName(holder) && isTtl(ttlMs),
  renew: ({ lock, token, ttlMs }) => isName(lock) && isCount(token) && isTtl(ttlMs),
  release: ({ lock, token }) => isName(lock) && isCount(token),
  guard: ({ lock, token }) => isName(lock) && isCount(token),
};

const isRelation = (value: unknown): boolean => ['=', '!=', '<', '>'].includes(String(value));

function isComparison(value: unknown): value is LegacyComparison {
  const fields = (value ?? {}) as Fields;
  const check = comparisonChecks[String(fields['what']) as LegacyComparison['what']];
  const hasValidRelation = fields['what'] === 'token' || isRelation(fields['is']);
  return check !== undefined && hasValidRelation && check(fields);
}

function isOperation(value: unknown): value is LegacyOperation {
  const fields = (value ?? {}) as Fields;
  const check = operationChecks[String(fields['op']) as LegacyOperation['op']];
  return check?.(fields) === true;
}

const hasAtMostOneAppend = (operations: readonly LegacyOperation[]): boolean =>
  operations.filter(({ op }) => op === 'append').length <= 1;

/** Whether the parts form a valid legacy transaction. */
export function isTransaction(parts: {
  readonly compare: readonly unknown[];
  readonly success: readonly unknown[];
  readonly failure: readonly unknown[];
}): boolean {
  const { compare, success, failure } = parts;
  if (compare.length + success.length + failure.length > operationsMax) return false;
  if (!compare.every(isComparison) || !success.every(isOperation)) return false;
  return failure.every(isOperation) && hasAtMostOneAppend(success) && hasAtMostOneAppend(failure);
}
