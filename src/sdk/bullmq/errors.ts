import { ConnectionClosedError, RedisQueueBackend } from 'bullmq';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { isTransient } from '../session/retry.ts';

type Failure = Parameters<RedisQueueBackend['finishedErrors']>[0];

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
