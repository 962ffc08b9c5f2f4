import type { ClusterError } from '../../common/errors/cluster-error.ts';
import { system } from '../../common/platform/system.ts';
import type { Endpoints } from './attempt.ts';
import { backoffMs } from './retry.ts';

/**
 * Decides when a stream reconnects and when it gives up. A stream that has started outlasts any
 * outage. A stream limit, however, may never end, and a waiter could then hold a lock unawares. So
 * the delays after `overloaded`, and only those, count towards the time limit.
 */
export class ReconnectPolicy {
  readonly #transport: Endpoints;
  readonly #timeoutMs: number;
  #startDeadlineMs: number;
  #failures = 0;
  #isRefused = false;
  #refusedMs = 0;

  constructor(transport: Endpoints, timeoutMs: number) {
    this.#transport = transport;
    this.#timeoutMs = timeoutMs;
    this.#startDeadlineMs = system.now() + timeoutMs;
  }

  /** The time that one attempt may take to connect. It leaves time for a second endpoint. */
  get connectTimeoutMs(): number {
    if (!Number.isFinite(this.#startDeadlineMs)) return Number.POSITIVE_INFINITY;
    return Math.ceil(this.#timeoutMs / Math.min(2, this.#transport.endpointCount));
  }

  onItem(): void {
    this.#startDeadlineMs = Number.POSITIVE_INFINITY;
    this.#failures = 0;
    this.#refusedMs = 0;
  }

  /** Records a transient failure. Returns false if the stream has run out of time. */
  onFailure({ code }: ClusterError): boolean {
    this.#isRefused = code === 'overloaded';
    if (this.#isRefused && this.#refusedMs > this.#timeoutMs) return false;
    return system.now() <= this.#startDeadlineMs;
  }

  /** Returns the delay before the next attempt. */
  nextDelayMs(): number {
    const delayMs = backoffMs(this.#failures, this.#transport);
    this.#failures += 1;
    if (this.#isRefused) this.#refusedMs += delayMs;
    this.#isRefused = false;
    return delayMs;
  }
}
