import type { NodeId } from '../../consensus/state/types.ts';
import type { QueryRefusal, QueryRefused } from '../../machines/contract/machine.ts';
import type { Host } from './host.ts';

/** The reason why this server rejected a read. The read had no effect. */
export type ReadRejection = {
  readonly reason:
    | 'notLeader'
    | 'tooStale'
    | 'overloaded'
    | 'unreadable'
    | 'level'
    | 'denied'
    | 'restored'
    | QueryRefusal;
  /** Human-readable explanation. */
  readonly detail: string;
  readonly leader?: NodeId;
  /** For the reason `forgotten` (history compacted): the oldest revision still available. */
  readonly oldest?: number;
  /** For that reason in the journal: the options with which the reader can continue. */
  readonly options?: readonly string[];
};

/** Converts the query error of a state machine to a rejection. */
export const fromQueryError = ({
  reason,
  message: detail,
  oldest,
}: QueryRefused): ReadRejection => ({
  reason,
  detail,
  ...(oldest === undefined ? {} : { oldest }),
});

export const notLeaderRejection = (leader: NodeId | undefined): ReadRejection => ({
  reason: 'notLeader',
  detail: leader === undefined ? 'there is no leader' : `the leader is ${leader}`,
  ...(leader === undefined ? {} : { leader }),
});

/** Rejection for a read whose entry was not applied in time, or when too many reads are waiting. */
export const notAppliedRejection = (
  index: number,
  reason: 'overloaded' | 'tooStale' = 'overloaded',
): ReadRejection => ({
  reason,
  detail: `entry ${index} is not applied on this server yet`,
});

/** Rejection for a read whose `minIndex` this server has not applied. The index may not exist. */
export const minIndexRejection = (minIndex: number, appliedIndex: number): ReadRejection => ({
  reason: 'tooStale',
  detail:
    `this server has applied entries up to ${appliedIndex}, ` + `but the read requires ${minIndex}`,
});

/**
 * Rejects a use of this server's state while it differs from the majority's (safety rule 13). The
 * reason is `tooStale`, on which clients try another server.
 */
export function rejectIfDiverged({ host }: { readonly host: Host }): ReadRejection | undefined {
  const { divergence, identity } = host.view();
  if (divergence === undefined) return undefined;
  const problem = `the state of ${identity.id} differs from the majority's and is being repaired`;
  return { reason: 'tooStale', detail: `${problem}; use another server` };
}

/** Refuses a query that has started. */
export class RejectedError extends Error {
  override readonly name = 'RejectedError';
  readonly rejection: ReadRejection;

  constructor(rejection: ReadRejection) {
    super(rejection.detail);
    this.rejection = rejection;
  }
}

/** Refuses a query as `overloaded`, so that its client tries again. */
export class BusyError extends Error {
  override readonly name = 'BusyError';
}

/**
 * Refuses a query whose result depends on an entry that is not known to be committed, such as the
 * one that extends or expires a lease. The client retries.
 */
export class UndecidedError extends Error {
  override readonly name = 'UndecidedError';
}
