import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { LeaderFinder } from '../connection/leader-finder.ts';
import { refusalError } from '../connection/server-calls.ts';

/** Why a command has not been taken, as far as we know. */
export type Obstacle = 'noLeader' | 'overloaded';

/** It may be in the log, or be yet. */
export const unknownOutcome = (text: string): ClusterError =>
  new ClusterError('outcomeUnknown', `${text}; it may yet be`);

/** The error for the transaction at `index` of a message that the leader refused. */
export function rejectionError(refused: Refused | null | undefined, index: number): ClusterError {
  const violation = refused?.violations[refused.transactions.indexOf(index)];
  if (violation !== undefined) return new ClusterError('invalidOperation', violation);
  const text = `the leader refused the request: ${refused?.detail ?? 'it gave no reason'}`;
  return new ClusterError(refused ? refusalError(refused).code : 'notUnderstood', text);
}

/**
 * What is said of a command whose time has run out. `refusal` is why servers keep us out; `leader`
 * takes commands, and has not come to this one.
 */
export function lateError(
  { mayHaveEffect, obstacle }: { readonly mayHaveEffect: boolean; readonly obstacle: Obstacle },
  {
    leader,
    refusal,
    finder,
  }: {
    readonly leader: string | undefined;
    readonly refusal: Refused | undefined;
    readonly finder: LeaderFinder;
  },
): ClusterError {
  if (mayHaveEffect) {
    return unknownOutcome('the cluster has not said in time whether the request is committed');
  }
  if (obstacle === 'overloaded' || leader !== undefined) {
    return new ClusterError('overloaded', 'too much waits for its commit at the leader');
  }
  return refusal === undefined ? finder.absence : refusalError(refusal);
}
