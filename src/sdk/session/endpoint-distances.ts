import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import { RoundTrips } from '../../common/round-trips.ts';
import type { GatewayFetch } from '../http/gateway-fetch.ts';
import { probeEndpoint } from './endpoint-probe.ts';

const probesPerRound = 3;
const roundBackoff: BackoffLimits = { firstMs: 500, maxMs: 60_000 };

/** Compares the distances of two endpoints. It measures in the background, while it is being asked. */
export class EndpointDistances {
  readonly #send: GatewayFetch;
  readonly #closing: AbortSignal;
  readonly #roundTrips = new Map<string, RoundTrips>();
  #pair = '';
  #roundCount = 0;
  #nextRoundAtMs = 0;
  #isMeasuring = false;

  constructor(send: GatewayFetch, closing: AbortSignal) {
    this.#send = send;
    this.#closing = closing;
  }

  /** Whether `url` is known to be about as near as `currentUrl`, or nearer. */
  isAsNear(url: string, currentUrl: string): boolean {
    if (url === currentUrl) return true;
    const pair = `${url} ${currentUrl}`;
    if (pair !== this.#pair) [this.#pair, this.#roundCount, this.#nextRoundAtMs] = [pair, 0, 0];
    if (!this.#isMeasuring && system.now() >= this.#nextRoundAtMs)
      void this.#measure([url, currentUrl]);
    const [other, current] = [this.#get(url), this.#get(currentUrl)];
    return other.isSettled && current.isSettled && !current.isNearerThan(other);
  }

  async #measure(urls: readonly string[]): Promise<void> {
    this.#isMeasuring = true;
    this.#nextRoundAtMs = system.now() + computeBackoffMs(this.#roundCount++, roundBackoff);
    for (const url of Array.from({ length: probesPerRound }, () => urls).flat()) {
      const result = await probeEndpoint(this.#send, `${url}/livez`, this.#closing);
      if (result === undefined) break;
      this.#get(url).record(result.roundTripMs);
    }
    this.#isMeasuring = false;
  }

  #get(url: string): RoundTrips {
    const roundTrips = this.#roundTrips.get(url) ?? new RoundTrips();
    this.#roundTrips.set(url, roundTrips);
    return roundTrips;
  }
}
