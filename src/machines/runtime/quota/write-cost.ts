import { cheapMaxRows } from '../../../common/scheduling/cost-limiter.ts';
import { hasUnitCost, type Transaction } from '../transaction.ts';
import { isRemedyTransaction } from './remedies.ts';

/* Which writes are expensive. Clients, gateways and the leader must agree on it. */

/** Replicating and storing this many bytes takes about as long as writing one key. */
export const bytesPerRow = 512;
/** A larger write is expensive whatever it does, unless it is a remedy. */
export const cheapWriteMaxBytes = cheapMaxRows * bytesPerRow;
/** Job results and lock renewals have deadlines of their own, so they may cost more. */
const cheapRemedyMaxRows = 512;

export const bytesToRows = (sizeBytes: number): number => Math.floor(sizeBytes / bytesPerRow);

export const isExpensiveWrite = (transaction: Transaction, rows: number): boolean =>
  rows > cheapMaxRows && (rows > cheapRemedyMaxRows || !isRemedyTransaction(transaction));

/** Whether no state can make the write expensive, so that it keeps its place among a client's writes. */
export const isAlwaysCheap = (
  { compare, success, failure }: Transaction,
  sizeBytes: number,
): boolean =>
  compare.length + failure.length === 0 &&
  success.length <= cheapMaxRows &&
  success.every(hasUnitCost) &&
  sizeBytes <= cheapWriteMaxBytes;

/** False for one operation without a list of jobs or steps, such as the revocation of a lease. */
export function isDivisible({ compare, success, failure }: Transaction): boolean {
  const [first, second] = [...success, ...failure];
  if (first === undefined || second !== undefined || compare.length > 0) return true;
  return first.op === 'etcd.txn' ? first.steps.length > 1 : 'jobs' in first;
}

/** Names the kind of a write, for its turns and for the operator. */
export const getWriteKind = ({ success, failure }: Transaction): string =>
  (success[0] ?? failure[0])?.op ?? 'comparisons';

export const writeBacklogMessage =
  'too many expensive writes are waiting; send smaller writes, or fewer at once';
