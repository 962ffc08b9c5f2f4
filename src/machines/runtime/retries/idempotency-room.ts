import type { Operation } from '../registry.ts';
import { getOperationRule, type Transaction } from '../transaction.ts';
import { type IdempotencyKeys, isIdempotencyTableFull } from './idempotency-keys.ts';
import { measureShare } from './idempotency-shares.ts';

/* Decides which writes get a new record in the idempotency table, from feature level 9 on. */

/** A write that needs a new record. */
export type RoomRequest = {
  /** The owner ID, or the empty ID of anonymous callers. */
  readonly caller: string;
  readonly transaction: Transaction;
  /** The size of the values in the result; 0 before the transaction has run. */
  readonly valueBytes: number;
};

/**
 * A caller may hold this multiple of the free space, so some always remains for the others, and
 * callers that compete end with equal shares (Choudhury and Hahne's dynamic threshold). A caller
 * that is alone gets 7/8 of the table.
 */
const shareFactor = 7;
/** Large results stop at 3/4, so that they cannot block the same caller's small writes. */
const largeShareFactor = 3;
const smallValueMaxBytes = 1024;
/** Writes that finish work or free resources may use the table up to this multiple of its limit. */
const reserveFactor = 1.25;
/** Job reports are safe to repeat, so they get a record only below this share of the limit. */
const spareShare = 1 / 2;

const getRecordRoom = (operation: Operation) => getOperationRule(operation).whenFull.recordRoom;

/** Whether the transaction only reports on claimed jobs, which their fencing tokens deduplicate. */
export const isJobReport = ({ success, failure }: Transaction): boolean =>
  failure.length === 0 &&
  success.length === 1 &&
  success.every(operation => getRecordRoom(operation) === 'spare');

/** Whether the table has room for the write's record. */
export function hasRoomForRecord(
  keys: IdempotencyKeys,
  { caller, transaction, valueBytes }: RoomRequest,
  nowMs: number,
): boolean {
  const sinceMs = nowMs - keys.limits.retentionMinMs;
  const { ownBytes, totalBytes } = measureShare(keys.shares, caller, sinceMs);
  if (isJobReport(transaction) && totalBytes >= keys.maxBytes * spareShare) return false;
  const maxBytes = mayUseReserve(transaction) ? keys.maxBytes * reserveFactor : keys.maxBytes;
  if (isIdempotencyTableFull({ ...keys, maxBytes }, nowMs)) return false;
  const factor = valueBytes > smallValueMaxBytes ? largeShareFactor : shareFactor;
  return ownBytes <= factor * (maxBytes - totalBytes);
}

/** Whether the transaction finishes work or only frees resources. */
export const mayUseReserve = ({ success, failure }: Transaction): boolean =>
  success.some(operation => getRecordRoom(operation) === 'reserveForAll') ||
  (success.length > 0 && success.every(isReserveOperation) && failure.every(isReserveOperation));

const isReserveOperation = (operation: Operation): boolean =>
  getRecordRoom(operation) === 'reserve' || getRecordRoom(operation) === 'reserveForAll';
