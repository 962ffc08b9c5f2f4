import type { ByteString } from '../../../common/codec/byte-string.ts';
import { appendToLegacyJournal, type LegacyJournal } from './old-journal.ts';
import {
  findUnexpiredKey,
  findUnexpiredLock,
  type LegacyContents,
  type LegacyLock,
  type LegacyRecord,
  withLock,
  withRecord,
} from './old-key-values.ts';
import type { AbortReason, LegacyOperationResult, RecordView } from './old-result.ts';
import type {
  LegacyComparison,
  LegacyOperation,
  LegacyRelation,
  LegacyTransaction,
} from './old-transaction.ts';

/** Limit on the values that one transaction returns, because results are cached for retries. */
const resultMaxBytes = 64 * 1024;
const integerMax = 2n ** 63n - 1n;
const integerMin = -(2n ** 63n);
const integerPattern = /^-?\d{1,19}$/;

export type TransactionEntry = {
  readonly term: number;
  readonly index: number;
  /** The current log time. */
  readonly nowMs: number;
};

type LegacyDraft = {
  contents: LegacyContents;
  readonly entry: TransactionEntry;
  resultBytes: number;
  append: Extract<LegacyOperation, { op: 'append' }> | undefined;
};

export type TransactionOutcome =
  | {
      readonly type: 'done';
      readonly succeeded: boolean;
      readonly answers: readonly LegacyOperationResult[];
      readonly contents: LegacyContents;
    }
  /** The transaction had no effect, because the operation at index `place` failed. */
  | { readonly type: 'aborted'; readonly place: number; readonly reason: AbortReason };

/** Rolls back a transaction. This is an expected outcome that is reported in the result. */
class Abort extends Error {
  readonly reason: AbortReason;

  constructor(reason: AbortReason) {
    super(reason);
    this.reason = reason;
  }
}

/** Applies a legacy transaction and returns its results and the new contents. */
export function applyTransaction(
  contents: LegacyContents,
  journal: LegacyJournal,
  { compare, success, failure }: LegacyTransaction,
  entry: TransactionEntry,
): TransactionOutcome {
  const draft: LegacyDraft = {
    contents,
    entry,
    resultBytes: 0,
    append: undefined,
  };
  const succeeded = compare.every(comparison => evaluateComparison(draft, comparison));
  const results: LegacyOperationResult[] = [];
  for (const operation of succeeded ? success : failure) {
    try {
      results.push(applyOperation(draft, operation));
    } catch (error) {
      if (!(error instanceof Abort)) throw error;
      return { type: 'aborted', place: results.length, reason: error.reason };
    }
  }
  // The journal is mutable, so append only once the transaction can no longer abort.
  const batchLocation =
    draft.append === undefined
      ? undefined
      : appendToLegacyJournal(journal, draft.append, entry, !succeeded);
  const finalResults = results.map(result =>
    result.op === 'appended' && batchLocation !== undefined
      ? { ...result, placement: batchLocation }
      : result,
  );
  return {
    type: 'done',
    succeeded,
    answers: finalResults,
    contents: draft.contents,
  };
}

const findKey = ({ contents, entry }: LegacyDraft, key: ByteString): LegacyRecord | undefined =>
  findUnexpiredKey(contents, key, entry.nowMs);
const findLock = ({ contents, entry }: LegacyDraft, name: string): LegacyLock | undefined =>
  findUnexpiredLock(contents, name, entry.nowMs);

function evaluateComparison(draft: LegacyDraft, comparison: LegacyComparison): boolean {
  if (comparison.what === 'token') {
    return findLock(draft, comparison.lock)?.token === comparison.token;
  }
  const record = findKey(draft, comparison.key);
  if (comparison.what === 'value') {
    if (record === undefined) return comparison.is === '!=';
    return compareValues(record.value, comparison.is, comparison.value);
  }
  return compareValues(record?.[comparison.what] ?? 0, comparison.is, comparison.number);
}

function compareValues<T extends string | number>(
  left: T,
  relation: LegacyRelation,
  right: T,
): boolean {
  if (relation === '=') return left === right;
  if (relation === '!=') return left !== right;
  return relation === '<' ? left < right : left > right;
}

function applyOperation(draft: LegacyDraft, operation: LegacyOperation): LegacyOperationResult {
  switch (operation.op) {
    case 'set': {
      const { key, value, type, ttlMs } = operation;
      return { op: 'set', record: toRecordView(writeKey(draft, key, { value, type, ttlMs })) };
    }
    case 'delete': {
      const existed = findKey(draft, operation.key) !== undefined;
      if (existed) setRecord(draft, operation.key, undefined);
      return { op: 'deleted', existed };
    }
    case 'get':
      return readKey(draft, operation.key);
    case 'look': {
      const record = findKey(draft, operation.key);
      return { op: 'looked', record: record === undefined ? undefined : toRecordView(record) };
    }
    case 'add':
      return incrementKey(draft, operation.key, operation.by);
    case 'append':
      draft.append = operation;
      return { op: 'appended', placement: undefined };
    default:
      return applyLockOperation(draft, operation);
  }
}

type LegacyLockOperation = Extract<
  LegacyOperation,
  { op: 'acquire' | 'renew' | 'release' | 'guard' }
>;

function applyLockOperation(
  draft: LegacyDraft,
  operation: LegacyLockOperation,
): LegacyOperationResult {
  const heldLock = findLock(draft, operation.lock);
  if (operation.op === 'acquire') {
    if (heldLock !== undefined && heldLock.holder !== operation.holder) throw new Abort('lockHeld');
    // The log index serves as the fencing token, because it exceeds all earlier tokens.
    const token = heldLock?.token ?? draft.entry.index;
    // A holder that retries after an unknown outcome must not shorten its existing lock.
    const expiresAtMs = Math.max(heldLock?.expiresAtMs ?? 0, draft.entry.nowMs + operation.ttlMs);
    const lock = { holder: operation.holder, token, expiresAtMs };
    draft.contents = withLock(draft.contents, operation.lock, lock);
    return { op: 'locked', token, ttlMs: expiresAtMs - draft.entry.nowMs };
  }
  if (heldLock?.token !== operation.token) throw new Abort('staleToken');
  if (operation.op === 'guard') return { op: 'guarded' };
  if (operation.op === 'release') {
    draft.contents = withLock(draft.contents, operation.lock, undefined);
    return { op: 'released' };
  }
  const renewedLock = { ...heldLock, expiresAtMs: draft.entry.nowMs + operation.ttlMs };
  draft.contents = withLock(draft.contents, operation.lock, renewedLock);
  return { op: 'locked', token: heldLock.token, ttlMs: operation.ttlMs };
}

function writeKey(
  draft: LegacyDraft,
  key: ByteString,
  { value, type, ttlMs }: { value: ByteString; type: string; ttlMs: number | undefined },
): LegacyRecord {
  const previousRecord = findKey(draft, key);
  const { index } = draft.entry;
  const record: LegacyRecord = {
    value,
    type,
    version: (previousRecord?.version ?? 0) + 1,
    createRevision: previousRecord?.createRevision ?? index,
    modRevision: index,
    expiresAtMs: ttlMs === undefined ? undefined : draft.entry.nowMs + ttlMs,
  };
  setRecord(draft, key, record);
  return record;
}

function setRecord(draft: LegacyDraft, key: ByteString, record: LegacyRecord | undefined): void {
  draft.contents = withRecord(draft.contents, key, record);
}

function readKey(draft: LegacyDraft, key: ByteString): LegacyOperationResult {
  const record = findKey(draft, key);
  if (record === undefined) return { op: 'got', record: undefined, value: undefined };
  draft.resultBytes += record.value.length;
  if (draft.resultBytes > resultMaxBytes) throw new Abort('answerTooLarge');
  return { op: 'got', record: toRecordView(record), value: record.value };
}

/** Increments a key and preserves its expiry time. */
function incrementKey(draft: LegacyDraft, key: ByteString, delta: number): LegacyOperationResult {
  const previousRecord = findKey(draft, key);
  const text = previousRecord?.value ?? '0';
  if (!integerPattern.test(text)) throw new Abort('notANumber');
  const sum = BigInt(text) + BigInt(delta);
  if (sum > integerMax || sum < integerMin) throw new Abort('outOfRange');
  const value = String(sum) as ByteString;
  const expiresAtMs = previousRecord?.expiresAtMs;
  const ttlMs = expiresAtMs === undefined ? undefined : expiresAtMs - draft.entry.nowMs;
  const record = writeKey(draft, key, { value, type: previousRecord?.type ?? 'text/plain', ttlMs });
  return { op: 'added', record: toRecordView(record), value };
}

const toRecordView = ({ value, ...record }: LegacyRecord): RecordView => ({
  ...record,
  bytes: value.length,
});
