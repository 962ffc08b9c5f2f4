import { ClusterError, type ClusterErrorCode } from '../../common/errors/cluster-error.ts';
import type { Attempt, Transport } from '../client/transport.ts';
import { sleep, unlessAborted } from './signals.ts';

/** A request with everything that its retries depend on. */
export type Call<Result> = {
  readonly send: (transport: Transport, attempt: Attempt) => Promise<Result>;
  readonly isWrite: boolean;
  /** Whether it may be sent again after an attempt with an unknown outcome. */
  readonly isRepeatable: boolean;
  readonly idempotencyKey: string | undefined;
  readonly signal: AbortSignal;
  /** On the clock of `performance.now()`. */
  readonly deadlineMs: number;
  readonly onRetry: (error: ClusterError) => void;
};

/** An endpoint that is silent for this long is probably hung, so the next one is tried. */
const firstAttemptMaxMs = 3000;
/** With one endpoint, an early retry helps only if that is a load balancer. */
const soleAttemptMaxMs = 10_000;
/** Attempts that time out get longer, so that a large or slow request succeeds eventually. */
const attemptGrowth = 1.5;
/** A shorter retry would probably time out, and turn a rejection into an unknown outcome. */
const retryMinMs = 100;
const backoffMinMs = 25;
const backoffMaxMs = 500;

const transientCodes: ReadonlySet<ClusterErrorCode> = new Set([
  'noLeader',
  'overloaded',
  'outcomeUnknown',
  'serverUnreachable',
  'tooStale',
]);
/** Errors of a misconfigured endpoint. They recur on a retry, but another endpoint may work. */
const endpointCodes: ReadonlySet<ClusterErrorCode> = new Set(['refused', 'notUnderstood']);

export const isTransient = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && transientCodes.has(error.code);

export const isEndpointFault = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && endpointCodes.has(error.code);

/** Returns a jittered delay. It grows only once all endpoints have failed. */
export function backoffMs(failures: number, { endpointCount }: Transport): number {
  const rounds = Math.floor(failures / endpointCount);
  return Math.min(backoffMaxMs, backoffMinMs * 2 ** rounds) * (0.5 + Math.random() / 2);
}

/** Sends a request until it succeeds, fails for good, is aborted or runs out of time. */
export async function sendWithRetries<Result>(
  transport: Transport,
  call: Call<Result>,
): Promise<Result> {
  const { signal, deadlineMs, idempotencyKey } = call;
  const policy = new RetryPolicy(transport, call);
  for (;;) {
    if (signal.aborted) throw policy.toFinalError(signal.reason);
    const startedAtMs = performance.now();
    const timeoutMs = Math.max(1, Math.ceil(Math.min(policy.attemptMs, deadlineMs - startedAtMs)));
    try {
      const response = call.send(transport, { timeoutMs, signal, idempotencyKey });
      return await unlessAborted(response, signal);
    } catch (error) {
      if (signal.aborted) throw call.isWrite ? abortedWriteError(signal) : signal.reason;
      const delayMs = policy.onFailure(error, performance.now() - startedAtMs);
      if (delayMs === undefined) throw policy.toFinalError(error);
      await sleep(delayMs, signal);
    }
  }
}

class RetryPolicy {
  readonly #transport: Transport;
  readonly #call: Call<unknown>;
  attemptMs: number;
  #failures = 0;
  #endpointFaults = 0;
  /** The latest attempt that may have committed, or still may. */
  #unknownOutcome: ClusterError | undefined;

  constructor(transport: Transport, call: Call<unknown>) {
    this.#transport = transport;
    this.#call = call;
    const totalMs = call.deadlineMs - performance.now();
    // Even a short deadline leaves time for a second endpoint.
    const limitMs =
      transport.endpointCount > 1 ? Math.min(firstAttemptMaxMs, totalMs / 2) : soleAttemptMaxMs;
    this.attemptMs = transport.retriesItself ? totalMs : limitMs;
  }

  /** Records a failed attempt. Returns the delay before the next, or undefined to give up. */
  onFailure(error: unknown, elapsedMs: number): number | undefined {
    const { isWrite, isRepeatable, deadlineMs, onRetry } = this.#call;
    if (isWrite && isUnknown(error)) {
      this.#unknownOutcome = error;
      if (!isRepeatable) return undefined;
    }
    if (isEndpointFault(error)) this.#endpointFaults += 1;
    else if (!isTransient(error)) return undefined;
    if (this.#endpointFaults >= this.#transport.endpointCount) return undefined;
    if (elapsedMs > this.attemptMs / 2) this.attemptMs *= attemptGrowth;
    this.#failures += 1;
    const delayMs = backoffMs(this.#failures, this.#transport);
    if (performance.now() + delayMs + retryMinMs > deadlineMs) return undefined;
    onRetry(error);
    return delayMs;
  }

  toFinalError(error: unknown): unknown {
    // A read has no effect, whatever a proxy says about it.
    if (isUnknown(error) && !this.#call.isWrite) {
      return withCause(new ClusterError('serverUnreachable', error.message), error);
    }
    if (this.#unknownOutcome === undefined || isUnknown(error)) return error;
    // A rejected retry does not prove that an earlier attempt had no effect, or never will.
    const reason = error instanceof Error ? error.message : String(error);
    const message = `${this.#unknownOutcome.message}; the retry failed: ${reason}`;
    return withCause(new ClusterError('outcomeUnknown', message), error);
  }
}

const isUnknown = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && error.outcome === 'unknown';

const abortedWriteError = ({ reason }: AbortSignal): ClusterError =>
  withCause(new ClusterError('outcomeUnknown', 'the write was aborted after it was sent'), reason);

export const withCause = (error: ClusterError, cause: unknown): ClusterError =>
  Object.assign(error, { cause });
