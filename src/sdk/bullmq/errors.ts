import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { isTransient } from '../session/retry.ts';
import { ConnectionClosedError, RedisQueueBackend } from './bullmq-package.ts';

type Failure = Parameters<typeof RedisQueueBackend.prototype.finishedErrors>[0];

/** Throws BullMQ's own error for a negative code. Applications match its text. */
export function requireSuccess(failure: Failure): void {
  if (failure.code < 0) throw RedisQueueBackend.prototype.finishedErrors(failure);
}

/** A BullMQ worker retries after a connection error, and fails its job after any other error. */
export function toBullError(error: unknown): unknown {
  if (!isTransient(error)) return error;
  const { message, code, outcome } = error;
  return Object.assign(new ConnectionClosedError(message), { cause: error, code, outcome });
}

export const unsupported = (what: string): ClusterError =>
  new ClusterError('invalidOperation', `the Gossip-Raft backend does not support ${what}`);

/** Whether the cluster has rejected the call itself, so that it has had no effect. */
export const isRefusal = (error: unknown): error is RequestProblem | ClusterError =>
  error instanceof RequestProblem ||
  (error instanceof ClusterError && error.outcome === 'rejected' && !isTransient(error));

/** Whether a call is invalid or too large. */
export const isInvalidCall = (error: unknown): error is Error =>
  (error instanceof ClusterError && error.code === 'invalidOperation') ||
  (error instanceof RequestProblem && (error.code === 'wrongShape' || error.code === 'tooLarge'));

/**
 * Rethrows the error of a call that stores a job's output. If the cluster can never store that value,
 * the error gets the name by which BullMQ fails the job without a retry.
 */
export function rethrowAsFinal(error: unknown): never {
  throw isInvalidCall(error) ? Object.assign(error, { name: 'UnrecoverableError' }) : error;
}
