import type { Problem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system } from '../../common/platform/system.ts';

/** A write's slot in the concurrency limiter. */
export type WritePermit = {
  /** Gives up the slot while the body is arriving, so that a stalled upload holds none. */
  suspend(): void;
  /** Counts the complete body, and takes a slot again. Returns an error if there is no room. */
  addBody(bytes: number): Error | undefined;
  /** Releases the slot early, for example before a long poll. */
  release(): void;
  /** Gives up the slot of a write that waits behind expensive ones. Its body still counts. */
  readonly markBulk?: () => void;
};

/** State that the gateway tracks for each request. */
export type GatewayState = {
  requestId: string;
  /** The path pattern of the route. */
  routeName?: string;
  /** The hint to send if the outcome of this request is unknown. */
  retryHint?: string;
  /**
   * The deadline as a `system.now()` time. X-Deadline-Ms counts from the arrival of the headers,
   * and the default from that of the body's latest bytes.
   */
  endsAtMs?: number;
  /** The time that was left until the deadline when the handler started. */
  timeLeftMs?: number | undefined;
  /** The index of the log entry that applied the write. */
  logIndex?: number | undefined;
  /** The client asked the gateway to wait, so the request's duration is not latency. */
  isLongPoll?: boolean;
  /** How long a write has waited for a job. It counts towards neither its deadline nor its latency. */
  heldMs?: number;
  /** Set for a call in a frame or a shared request, which must neither read from nor write to the connection. */
  callBody?: Buffer;
  /** How much more of a refused body is read before the connection is closed. */
  discardMaxBytes?: number;
  /** The error that was sent as the response. */
  problem?: Problem;
  /** Set once the concurrency limiter admits a write. */
  permit?: WritePermit;
};

/** Allocated once, because under overload it is needed thousands of times per second. */
export const queueTimeoutError = new ClusterError(
  'overloaded',
  'the gateway could not start the request in time for its deadline',
);

export const buffersFullError = new ClusterError(
  'overloaded',
  'the requests and responses of other calls have used up the memory of this gateway',
);

/**
 * Returns the time until the request's deadline. Throws `overloaded` if it has passed, so call this
 * only before the request can have had an effect.
 */
export function requireTimeLeftMs({
  state: { endsAtMs = 0 },
}: {
  readonly state: GatewayState;
}): number {
  const timeLeftMs = endsAtMs - system.now();
  if (timeLeftMs > 0) return Math.ceil(timeLeftMs);
  throw queueTimeoutError;
}
