import { ClusterError, type ClusterErrorCode } from '../../common/errors/cluster-error.ts';
import { sleep, unlessAborted } from '../../common/platform/abort.ts';
import { computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import { ProxyOutageError } from '../http/proxy-error.ts';
import { isError } from '../is-error.ts';
import type { Attempt, Endpoints } from './attempt.ts';

/** Settings of a request that is not limited by its deadline alone. Times are in milliseconds. */
export type RetryOptions = {
  /**
   * Makes the first attempt a long poll, which the endpoint may hold for this long. The time that
   * it is held does not count towards the deadline.
   */
  readonly longPollMs?: number;
  /** Replaces the default time limit of the first attempt: 3 s, or 10 s with one endpoint. */
  readonly firstAttemptMs?: number | undefined;
  /** Attempts that time out get longer, up to this limit. Defaults to no limit. */
  readonly attemptMaxMs?: number;
  /** Skips the concurrency limit, so that a burst of calls cannot make a lease expire. */
  readonly isUrgent?: boolean;
  /** Lets the first attempt use the socket, behind other calls. Defaults to true unless `isUrgent`. */
  readonly isShareable?: boolean;
  /** Makes one attempt only. */
  readonly isSingleAttempt?: boolean;
  /**
   * Receives the error with which the request would end at its deadline, and returns by how many
   * milliseconds to extend that. Further attempts keep the idempotency key.
   */
  readonly extendDeadline?: (error: ClusterError) => number;
};

/** A request with everything that its retries depend on. */
export type Call<Transport, Result> = RetryOptions & {
  readonly send: (transport: Transport, attempt: Attempt) => Promise<Result>;
  readonly isWrite: boolean;
  /** Whether it may be sent again after an attempt with an unknown outcome. */
  readonly isRepeatable: boolean;
  readonly idempotencyKey: string | undefined;
  readonly signal: AbortSignal;
  /** On the clock of `system.now()`. */
  readonly deadlineMs: number;
  /** A long poll does not move the deadline beyond this time. */
  readonly latestDeadlineMs: number;
  readonly onRetry: (error: ClusterError) => void;
};

/** An endpoint that is silent for this long is probably hung, so the next one is tried. */
export const firstAttemptMaxMs = 3000;
/** With one endpoint, an early retry helps only if that is a load balancer. */
const soleAttemptMaxMs = 10_000;
/** Attempts that time out get longer, so that a large or slow request succeeds eventually. */
const attemptGrowth = 1.5;
/** A shorter retry would probably time out, and turn a rejection into an unknown outcome. */
const retryMinMs = 100;
/** A proxy can be far away, so a write's retry needs a fifth of the call's time, up to this limit. */
const proxyRetryMinMs = 1000;

const transientCodes: ReadonlySet<ClusterErrorCode> = new Set([
  'noLeader',
  'overloaded',
  'outcomeUnknown',
  'serverUnreachable',
  'tooStale',
]);
/** Errors of a misconfigured endpoint. They recur on a retry, but another endpoint may work. */
const endpointCodes: ReadonlySet<ClusterErrorCode> = new Set(['refused', 'notUnderstood']);

/** An unknown outcome that no further attempt can resolve. */
export class UnrepeatableError extends ClusterError {}

export const isTransient = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && transientCodes.has(error.code);

export const isEndpointFault = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && endpointCodes.has(error.code);

/** Returns a jittered delay. It grows only once all endpoints have failed. */
export function backoffMs(failures: number, { endpointCount }: Endpoints): number {
  return computeBackoffMs(Math.floor(failures / endpointCount));
}

/** Sends a request until it succeeds, fails for good, is aborted or runs out of time. */
export async function sendWithRetries<Transport extends Endpoints, Result>(
  transport: Transport,
  call: Call<Transport, Result>,
): Promise<Result> {
  const { signal } = call;
  const policy = new RetryPolicy(transport, call);
  for (;;) {
    if (signal.aborted) throw policy.toFinalError(signal.reason);
    const startedAtMs = system.now();
    try {
      const response = call.send(transport, policy.planAttempt(startedAtMs));
      return await unlessAborted(response, signal);
    } catch (error) {
      if (signal.aborted) throw call.isWrite ? abortedWriteError(signal) : signal.reason;
      const delayMs = policy.onFailure(error, system.now() - startedAtMs);
      if (delayMs === undefined) throw policy.toFinalError(error);
      await sleep(delayMs, signal);
    }
  }
}

class RetryPolicy {
  readonly #transport: Endpoints;
  readonly #call: Omit<Call<never, unknown>, 'send'>;
  readonly #proxyRetryMinMs: number;
  #deadlineMs: number;
  #waitMs: number;
  #attemptMs: number;
  #failures = 0;
  #endpointFaults = 0;
  /** The latest attempt that may have committed, or still may. */
  #unknownOutcome: ClusterError | undefined;

  constructor(transport: Endpoints, call: Omit<Call<never, unknown>, 'send'>) {
    this.#transport = transport;
    this.#call = call;
    this.#waitMs = call.longPollMs ?? 0;
    this.#deadlineMs = call.deadlineMs;
    const totalMs = this.#getRemainingMs(system.now());
    this.#proxyRetryMinMs = Math.max(retryMinMs, Math.min(proxyRetryMinMs, totalMs / 5));
    // Even a short deadline leaves time for a second endpoint.
    const limitMs =
      transport.endpointCount > 1
        ? Math.min(call.firstAttemptMs ?? firstAttemptMaxMs, totalMs / 2)
        : (call.firstAttemptMs ?? soleAttemptMaxMs);
    this.#attemptMs = transport.retriesItself ? totalMs : limitMs;
  }

  planAttempt(nowMs: number): Attempt {
    const { signal, idempotencyKey, isWrite, isRepeatable, isSingleAttempt } = this.#call;
    const { attemptMaxMs = Number.POSITIVE_INFINITY } = this.#call;
    const { isShareable = !this.#call.isUrgent } = this.#call;
    const waitMs = this.#waitMs;
    const remainingMs = Math.min(this.#getRemainingMs(nowMs), attemptMaxMs);
    // No retry could follow a timeout, so ending the attempt early would only lose its result.
    const isLast = isSingleAttempt === true || !isRepeatable;
    const limitMs = isLast ? remainingMs : Math.min(this.#attemptMs, remainingMs);
    const timeoutMs = Math.max(1, Math.ceil(limitMs));
    const attempt = {
      timeoutMs,
      waitMs,
      signal,
      idempotencyKey,
      prefersLeader: isWrite && !isLast,
      arrivalMaxMs: isWrite ? 0 : remainingMs,
      // Another endpoint must still have time if this one is hung.
      uploadMaxMs: remainingMs / Math.min(2, this.#transport.endpointCount),
      // A retry travels alone, so it succeeds even if the socket was the problem.
      isShareable: this.#failures === 0 && !isLast && waitMs === 0 && isShareable,
    };
    if (this.#attemptMs >= limitMs) return attempt;
    return { ...attempt, failOverAfterMs: waitMs + this.#attemptMs };
  }

  /** The time that is left after the long poll, if the next attempt is one. */
  #getRemainingMs(nowMs: number): number {
    return Math.min(this.#deadlineMs, this.#call.latestDeadlineMs - this.#waitMs) - nowMs;
  }

  /** Records a failed attempt. Returns the delay before the next, or undefined to give up. */
  onFailure(error: unknown, elapsedMs: number): number | undefined {
    const { isWrite, isRepeatable, isSingleAttempt, onRetry } = this.#call;
    if (isWrite && isUnknown(error)) {
      this.#unknownOutcome = error;
      if (!isRepeatable || error instanceof UnrepeatableError) return undefined;
    }
    if (isEndpointFault(error)) this.#endpointFaults += 1;
    else if (!isTransient(error)) return undefined;
    if (isSingleAttempt || this.#endpointFaults >= this.#transport.endpointCount) return undefined;
    const heldMs = Math.min(elapsedMs, this.#waitMs);
    this.#deadlineMs += heldMs;
    this.#waitMs = 0;
    if (elapsedMs - heldMs > this.#attemptMs / 2) this.#attemptMs *= attemptGrowth;
    this.#failures += 1;
    const delayMs = backoffMs(this.#failures, this.#transport);
    if (delayMs + this.#getRetryMinMs(error) > this.#getRemainingMs(system.now())) {
      const extraMs = this.#call.extendDeadline?.(this.toFinalError(error) as ClusterError) ?? 0;
      if (extraMs === 0) return undefined;
      this.#deadlineMs = system.now() + extraMs;
    }
    onRetry(error);
    return delayMs;
  }

  #getRetryMinMs(error: ClusterError): number {
    return this.#call.isWrite && error instanceof ProxyOutageError
      ? this.#proxyRetryMinMs
      : retryMinMs;
  }

  toFinalError(error: unknown): unknown {
    // A read has no effect, whatever a proxy says about it.
    if (isUnknown(error) && !this.#call.isWrite) {
      return withCause(new ClusterError('serverUnreachable', error.message), error);
    }
    if (this.#unknownOutcome === undefined || isUnknown(error)) return error;
    // A rejected retry does not prove that an earlier attempt had no effect, or never will.
    const reason = isError(error) ? error.message : String(error);
    const message = `${this.#unknownOutcome.message}; the retry failed: ${reason}`;
    return withCause(new ClusterError('outcomeUnknown', message), error);
  }
}

export const isUnknown = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && error.outcome === 'unknown';

export const abortedWriteError = ({ reason }: AbortSignal): ClusterError =>
  withCause(new ClusterError('outcomeUnknown', 'the write was aborted after it was sent'), reason);

export const withCause = (error: ClusterError, cause: unknown): ClusterError =>
  Object.assign(error, { cause });
