import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import type { GatewayFetch } from '../http/gateway-fetch.ts';
import { probeEndpoint } from './endpoint-probe.ts';

/** An endpoint must be ready in this many rounds in a row, so that one that comes and goes is left. */
const readyRoundsMin = 3;
const roundBackoff: BackoffLimits = { firstMs: 1000, maxMs: 10_000 };
/** The backoff starts over only after this long without a failover, because a ready endpoint can fail calls. */
const backoffResetMs = 60_000;

/**
 * Tracks which endpoint new calls use. After a failover it probes the earlier ones in the background,
 * and returns to the first that stays ready. Only calls start probes, so an idle client sends none.
 */
export class EndpointOrder {
  readonly #urls: readonly string[];
  readonly #send: GatewayFetch;
  readonly #closing: AbortSignal;
  #index = 0;
  /** For each earlier endpoint, the rounds in a row in which it was ready. */
  #readyCounts: readonly number[] = [];
  /** Counts the failovers, and the rounds in which no earlier endpoint was ready. */
  #failureCount = 0;
  #failedOverAtMs = Number.NEGATIVE_INFINITY;
  #nextRoundAtMs = 0;
  #isProbing = false;

  constructor(urls: readonly string[], send: GatewayFetch, closing: AbortSignal) {
    this.#urls = urls;
    this.#send = send;
    this.#closing = closing;
  }

  get current(): string {
    return this.#urls[this.#index] ?? '';
  }

  /** Returns the endpoint for a new call. */
  select(): string {
    if (this.#index > 0 && !this.#isProbing && system.now() >= this.#nextRoundAtMs)
      void this.#probeEarlier();
    return this.current;
  }

  failOver(): void {
    if (system.now() - this.#failedOverAtMs > backoffResetMs) this.#failureCount = 0;
    this.#failedOverAtMs = system.now();
    this.#index = (this.#index + 1) % this.#urls.length;
    this.#readyCounts = [];
    this.#nextRoundAtMs = system.now() + computeBackoffMs(this.#failureCount++, roundBackoff);
  }

  async #probeEarlier(): Promise<void> {
    this.#isProbing = true;
    const [counts, currentUrl] = [this.#readyCounts, this.current];
    const earlier = this.#urls.slice(0, this.#index);
    const areReady = await Promise.all(earlier.map(url => this.#canReplace(url, currentUrl)));
    this.#isProbing = false;
    // A failover during the probes has started over.
    if (counts !== this.#readyCounts) return;
    this.#readyCounts = areReady.map((isReady, at) => (isReady ? (counts[at] ?? 0) + 1 : 0));
    const retries = areReady.includes(true) ? 0 : this.#failureCount++;
    this.#nextRoundAtMs = system.now() + computeBackoffMs(retries, roundBackoff);
    const index = this.#readyCounts.findIndex(count => count >= readyRoundsMin);
    if (index >= 0) this.#index = index;
  }

  /** Another program, or a gateway of another cluster, may have taken over the address. */
  async #canReplace(url: string, currentUrl: string): Promise<boolean> {
    const readiness = await probeEndpoint(this.#send, `${url}/readyz`, this.#closing);
    if (readiness?.text.includes('"status":"ready"') !== true) return false;
    const [own, current] = await Promise.all(
      [url, currentUrl].map(base => probeEndpoint(this.#send, `${base}/livez`, this.#closing)),
    );
    return own !== undefined && own.role?.clusterId === current?.role?.clusterId;
  }
}
