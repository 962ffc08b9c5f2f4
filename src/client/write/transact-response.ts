import { unreachable } from '../../common/assert.ts';
import { parseCallExpiry } from '../../common/call-key.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { parseQuotaError } from '../../common/errors/quota-error.ts';
import { parseDenial } from '../../machines/auth/principal.ts';
import type { TransactionResult } from '../../machines/runtime/transaction.ts';
import type { CommandResponse } from './pending-command.ts';

export type TransactResponse = {
  readonly result: TransactionResult;
  readonly leader: string;
  /** Term and index of the log entry that applied the transaction. */
  readonly term: number;
  readonly index: number;
  /** True if this is the stored result of an earlier request with the same idempotency key. */
  readonly isReplay: boolean;
  /** Milliseconds for which idempotency keys are retained. Undefined if no key was given. */
  readonly windowMs: number | undefined;
  readonly journalEpoch?: CommandResponse['journalEpoch'];
};

/** Converts a command's result to the public response, or throws its ClusterError. */
export function toTransactResponse({
  result,
  leader,
  term,
  index,
  journalEpoch,
}: CommandResponse): TransactResponse {
  const quotaError = result.type === 'aborted' ? parseQuotaError(result.reason) : undefined;
  if (quotaError !== undefined) throw quotaError;
  const denial = result.type === 'aborted' ? parseDenial(result.reason) : undefined;
  if (denial !== undefined) throw new ClusterError(denial.code, denial.detail);
  if (result.type === 'aborted' && parseCallExpiry(result.reason) !== undefined) {
    const message = `the cluster has no record of whether the write took effect: ${result.reason}`;
    throw new ClusterError('outcomeUnknown', message);
  }
  switch (result.type) {
    case 'done':
    case 'aborted':
      return { result, leader, term, index, isReplay: false, windowMs: undefined, journalEpoch };
    case 'remembered': {
      const { type: _, ...storedResponse } = result;
      return { leader, journalEpoch, ...storedResponse };
    }
    case 'keyReused':
      throw new ClusterError('keyConflict', 'the Idempotency-Key was used for another request');
    case 'idempotencyFull': {
      const message =
        "the storage for idempotency keys, or this caller's share of it, is full, and no key can be evicted yet";
      throw new ClusterError('idempotencyFull', message);
    }
    case 'sessionExpired':
      throw new ClusterError('outcomeUnknown', 'the client session has expired');
    default:
      return unreachable(result);
  }
}
