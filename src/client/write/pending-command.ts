import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Timer } from '../../common/platform/system.ts';
import { encodeRequest } from '../../machines/runtime/command.ts';
import type { Result } from '../../machines/runtime/result.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { type ForwardedToken, isDenial } from '../../transport/wire/access.ts';
import type { LeaderFinder } from '../connection/leader-finder.ts';
import { refusalError } from '../connection/server-calls.ts';
import { explainUnknownRequest } from '../connection/unknown-request.ts';
import type { SendAttempt } from './in-flight.ts';

/** The last known reason why a command has not been accepted. */
export type BlockReason = 'noLeader' | 'overloaded';

/** The result of an applied command, its log position, and the leader that acknowledged it. */
export type CommandResponse = {
  readonly result: Result;
  readonly term: number;
  readonly index: number;
  readonly leader: string;
  /** Set if the command has moved a consumer. It changes when entries are trimmed or restored. */
  readonly journalEpoch?: string | undefined;
};

export type EncodedWrite = {
  /** The encoded transaction. The pipeline adds the session when it sends it. */
  readonly request: Uint8Array;
  readonly token: ForwardedToken;
  /** The name of its first operation. */
  readonly kind: string;
  /** The deadline, as a `system.now()` time. */
  readonly endsAtMs: number;
  /** The time until which it may wait for a turn. It needs the rest to commit. */
  readonly waitsUntilMs: number;
  /** Called if the write starts to wait behind other expensive writes. */
  readonly onBulk: (() => void) | undefined;
};

export type PendingCommand = EncodedWrite & {
  readonly resolve: (response: CommandResponse | Promise<CommandResponse>) => void;
  readonly reject: (error: ClusterError) => void;
  readonly timer: Timer;
  /** Sequence number within the session, assigned on the first send. */
  sequence: number | undefined;
  /** The command was sent and not refused, so it may have committed. */
  mayHaveEffect: boolean;
  /** The most recent attempt to send the command. */
  attempt: SendAttempt | undefined;
  blockedBy: BlockReason;
  /** Why a retry was refused. An empty transaction is then sent instead of the request. */
  rejection: ClusterError | undefined;
};

export function getRequestToSend({ request, rejection }: PendingCommand): Uint8Array {
  if (rejection === undefined) return request;
  const transaction = { compare: [], success: [], failure: [] };
  return encodeRequest({ transaction, idempotency: undefined });
}

/**
 * A write that the leader does not support counts as rejected only if no earlier attempt has taken
 * effect. An empty transaction with the same sequence number finds that out: it either gets the result
 * of such an attempt, or uses up the number.
 */
export const needsEmptyRetry = (
  { mayHaveEffect, rejection }: PendingCommand,
  refused: Refused | null | undefined,
): boolean =>
  mayHaveEffect &&
  rejection === undefined &&
  (refused?.reason === 'REFUSAL_INVALID' || refused?.reason === 'REFUSAL_LEVEL');

export const isEmptyResult = (result: Result): boolean =>
  result.type === 'done' && result.succeeded && result.answers.length === 0;

/** The error for a command that may have committed, or still can. */
export const unknownOutcomeError = (message: string): ClusterError =>
  new ClusterError('outcomeUnknown', `${message}; the write may still take effect`);

/** The error for the transaction at `index` of a message that the leader refused. */
export function rejectionError(refused: Refused | null | undefined, index: number): ClusterError {
  const violation = refused?.violations[refused.transactions.indexOf(index)];
  if (refused?.reason === 'REFUSAL_INVALID' && violation !== undefined)
    return new ClusterError('invalidOperation', violation);
  if (refused && (isDenial(refused) || violation !== undefined))
    return refusalError({ ...refused, detail: violation ?? refused.detail });
  if (!refused)
    return new ClusterError('notUnderstood', 'the leader refused the request: it gave no reason');
  const { code, message } = refusalError(explainUnknownRequest(refused));
  return new ClusterError(code, `the leader refused the request: ${message}`);
}

/**
 * Returns the error for a command that timed out. `refusal` is the reason why connecting failed. If
 * `leader` is set, the client was connected, so an unsent command means overload.
 */
export function commandTimeoutError(
  {
    mayHaveEffect,
    blockedBy,
  }: { readonly mayHaveEffect: boolean; readonly blockedBy: BlockReason },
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
    return unknownOutcomeError('the cluster did not confirm the commit in time');
  }
  if (blockedBy === 'overloaded' || leader !== undefined) {
    return new ClusterError('overloaded', 'too many uncommitted writes are pending at the leader');
  }
  return refusal === undefined ? finder.noLeaderError : refusalError(refusal);
}
