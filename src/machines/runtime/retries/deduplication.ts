import { type CallKey, formatCallExpiry, parseCallKey } from '../../../common/call-key.ts';
import { toBuffer, toByteString } from '../../../common/codec/byte-string.ts';
import { decode, encode } from '../../../common/codec/codec.ts';
import { murmur3 } from '../../../common/codec/murmur3.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import type { Draft } from '../../contract/draft.ts';
import { bytesPerRecord } from '../../contract/idempotency-table.ts';
import type { LogClock } from '../apply/log-clock.ts';
import type { Idempotency, TransactRequest } from '../command.ts';
import { type MeteredState, quotaShareBytes } from '../quota/memory-usage.ts';
import { type Result, transactionResultCodec } from '../result.ts';
import type { Transaction, TransactionResult } from '../transaction.ts';
import {
  addCallRecord,
  describeCallWindow,
  evictCallRecords,
  findCallRecord,
  isStampFresh,
} from './call-records.ts';
import {
  addIdempotencyRecord,
  dedupWindowMs,
  evictIdempotencyRecords,
  findIdempotencyRecord,
  type IdempotencyKeys,
  isIdempotencyTableFull,
} from './idempotency-keys.ts';
import { hasRoomForRecord, isJobReport } from './idempotency-room.ts';
import { decodeOwnedResult, encodeOwnedResult, scopeIdempotency } from './idempotency-scope.ts';
import { addToShare } from './idempotency-shares.ts';

/* Deduplicates writes by their idempotency keys, across sessions. */

type RecordingState = MeteredState & { readonly clock: LogClock };

/** The result of a write that does not run, with the size of the record that it was decoded from. */
type Answer = { readonly type: 'answer'; readonly result: Result; readonly resultBytes: number };

/** Where the result of a write is recorded once it has run. */
export type RecordPlan =
  | { readonly type: 'none' }
  | { readonly type: 'key'; readonly idempotency: Idempotency; readonly owner: string | undefined }
  | {
      readonly type: 'call';
      readonly call: CallKey;
      readonly requestHash: number;
      readonly caller: string;
    };

const noRecord = { type: 'none' } as const;
const answer = (result: Result, resultBytes = 0): Answer => ({
  type: 'answer',
  result,
  resultBytes,
});

/** Answers a duplicate or a write that cannot be recorded. Any other write may run. */
export function checkIdempotency(
  state: RecordingState,
  { idempotency, transaction }: TransactRequest,
  owner: string | undefined,
): Answer | RecordPlan {
  if (idempotency === undefined) return noRecord;
  const { idempotency: keys, clock } = state;
  // An SDK write is looked up here too: its first attempt may have run before the level was raised.
  const replay = findReplay(keys, idempotency, owner, clock);
  if (replay !== undefined) return replay;
  evictIdempotencyRecords(keys, clock.nowMs);
  const call =
    state.level < featureLevels.sharedRetryRecords ? undefined : parseCallKey(idempotency.key);
  if (call !== undefined) {
    const [requestHash] = murmur3(idempotency.fingerprint);
    return checkCall(state, { type: 'call', call, requestHash, caller: owner ?? '' }, transaction);
  }
  if (hasRoom(state, transaction, owner, clock.nowMs)) return { type: 'key', idempotency, owner };
  return runsWithoutRecord(state, transaction) ? noRecord : answer({ type: 'idempotencyFull' });
}

/** Whether a record would answer the write, so that it does not run. Changes nothing. */
export function isRecorded(
  { idempotency: keys, calls, clock }: RecordingState,
  idempotency: Idempotency,
  owner: string | undefined,
): boolean {
  const { key, fingerprint } = scopeIdempotency(idempotency, owner);
  if (findIdempotencyRecord(keys, key, fingerprint, clock.nowMs) !== undefined) return true;
  const call = parseCallKey(idempotency.key);
  if (call === undefined) return false;
  return (findCallRecord(calls, owner ?? '', call.slot)?.sequence ?? -1) >= call.sequence;
}

/** Whether a write with a new idempotency key would be refused at log time `nowMs`. */
export function isRefusedAsFull(
  state: RecordingState,
  { idempotency, transaction }: TransactRequest,
  owner: string | undefined,
  nowMs: number,
): boolean {
  if (idempotency === undefined || runsWithoutRecord(state, transaction)) return false;
  if (
    state.level >= featureLevels.sharedRetryRecords &&
    parseCallKey(idempotency.key) !== undefined
  )
    return false;
  return !hasRoom(state, transaction, owner, nowMs);
}

const runsWithoutRecord = ({ level }: RecordingState, transaction: Transaction): boolean =>
  level >= featureLevels.sharedRetryRecords && isJobReport(transaction);

function hasRoom(
  { level, idempotency: keys }: RecordingState,
  transaction: Transaction,
  owner: string | undefined,
  nowMs: number,
): boolean {
  if (level < featureLevels.sharedRetryRecords) return !isIdempotencyTableFull(keys, nowMs);
  return hasRoomForRecord(keys, { caller: owner ?? '', transaction, valueBytes: 0 }, nowMs);
}

/** Whether the result of a transaction that has run, but is not committed, is too large to record. */
export function isResultTooLarge(
  { level, idempotency: keys, clock }: RecordingState,
  plan: RecordPlan,
  transaction: Transaction,
  { resultBytes: valueBytes }: Draft,
): boolean {
  if (plan.type !== 'key' || level < featureLevels.sharedRetryRecords || valueBytes === 0)
    return false;
  const request = { caller: plan.owner ?? '', transaction, valueBytes };
  return !hasRoomForRecord(keys, request, clock.nowMs);
}

function findReplay(
  keys: IdempotencyKeys,
  idempotency: Idempotency,
  owner: string | undefined,
  { nowMs, wallMs }: LogClock,
): Answer | undefined {
  if (keys.table.size === 0) return undefined;
  const { key, fingerprint } = scopeIdempotency(idempotency, owner);
  const record = findIdempotencyRecord(keys, key, fingerprint, nowMs);
  if (record === undefined) return undefined;
  if (!record.isSame) return answer({ type: 'keyReused' });
  const { term, index, encodedResult } = record;
  if (encodedResult.length === 0) {
    // Clients report this reason as an unknown outcome.
    const reason = `its result was erased: ${formatCallExpiry({ stampMs: wallMs, windowMs: 0 })}`;
    return answer({ type: 'aborted', place: undefined, reason });
  }
  const replayFields = { term, index, isReplay: true, windowMs: dedupWindowMs(keys, nowMs) };
  const result = decodeOwnedResult(encodedResult, owner);
  if (result === undefined) return answer({ type: 'keyReused' });
  return answer({ type: 'remembered', result, ...replayFields }, encodedResult.length);
}

type CallPlan = Extract<RecordPlan, { readonly type: 'call' }>;

function checkCall(
  { calls, clock }: RecordingState,
  plan: CallPlan,
  transaction: Transaction,
): Answer | RecordPlan {
  const { call, caller } = plan;
  const record = findCallRecord(calls, caller, call.slot);
  const isUnrecorded = record === undefined || record.sequence < call.sequence;
  if (isUnrecorded && isStampFresh(calls, caller, call.stampMs, clock)) return plan;
  const { stampMs, windowMs } = describeCallWindow(calls, caller, clock);
  const refuse = (cleanMs: number): Answer => {
    const reason = formatCallExpiry({ stampMs, windowMs: cleanMs });
    return answer({ type: 'aborted', place: undefined, reason });
  };
  if (isUnrecorded) return isJobReport(transaction) ? noRecord : refuse(windowMs);
  if (record.sequence > call.sequence) return refuse(0);
  if (record.requestHash !== plan.requestHash) return answer({ type: 'keyReused' });
  if (record.result === undefined) return isJobReport(transaction) ? noRecord : refuse(0);
  const result = decode(transactionResultCodec, toBuffer(record.result));
  if (result.type === 'aborted') return answer(result);
  const { term, index } = record;
  const replayFields = { term, index, isReplay: true, windowMs };
  return answer({ type: 'remembered', result, ...replayFields }, record.result.length);
}

/**
 * Records the result of a write that has run, and returns the client's result. An abort is not
 * recorded under an ordinary key, so that a retry can succeed. It is recorded for an SDK write, which
 * ends with that result and must not take effect through a late copy.
 */
export function recordResult(
  state: RecordingState,
  plan: RecordPlan,
  result: TransactionResult,
  { at }: Draft,
): Result {
  if (plan.type === 'none' || (plan.type === 'key' && result.type === 'aborted')) return result;
  const { term, index, nowMs } = at;
  const position = { term, index, atMs: nowMs };
  const windowMs =
    plan.type === 'key'
      ? recordKey(state, plan, result, position)
      : recordCall(state, plan, result, position);
  if (plan.type === 'call' && result.type === 'aborted') return result;
  return { type: 'remembered', result, term, index, isReplay: false, windowMs };
}

type Position = { readonly term: number; readonly index: number; readonly atMs: number };

/** Returns the deduplication window. */
function recordKey(
  { level, idempotency: keys }: RecordingState,
  { idempotency, owner }: Extract<RecordPlan, { readonly type: 'key' }>,
  result: TransactionResult,
  { term, index, atMs }: Position,
): number {
  const encodedResult = encodeOwnedResult(result, owner);
  const record = { term, index, atMs, encodedResult };
  addIdempotencyRecord(keys, scopeIdempotency(idempotency, owner), record);
  if (level >= featureLevels.sharedRetryRecords) {
    const times = { sinceMs: atMs - keys.limits.retentionMinMs, nowMs: atMs };
    addToShare(keys.shares, owner ?? '', bytesPerRecord + encodedResult.length, times);
  }
  return dedupWindowMs(keys, atMs);
}

/** Returns the deduplication window. */
function recordCall(
  state: RecordingState,
  { call: { slot, sequence, stampMs }, caller, requestHash }: CallPlan,
  transactionResult: TransactionResult,
  { term, index, atMs }: Position,
): number {
  const { calls, clock } = state;
  const result = toByteString(encode(transactionResultCodec, transactionResult));
  addCallRecord(calls, caller, { slot, sequence, stampMs, requestHash, term, index, atMs, result });
  evictCallRecords(calls, Math.min(calls.limits.maxBytes, quotaShareBytes(state, 'calls')));
  return describeCallWindow(calls, caller, clock).windowMs;
}
