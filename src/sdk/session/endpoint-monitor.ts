import { ClusterError } from '../../common/errors/cluster-error.ts';
import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { startTimer } from '../../common/platform/response-timer.ts';
import { system } from '../../common/platform/system.ts';
import type { GatewayFetch } from '../http/gateway-fetch.ts';
import { firstAttemptMaxMs } from './retry.ts';

/** An endpoint is probed after `quietMs` without data, and then gets as long as for a call. */
const defaultTiming = { quietMs: 2000, probeMs: firstAttemptMaxMs };

type Listener = (error: ClusterError) => void;

/**
 * Detects that an endpoint has hung while streams or long polls wait on it. Their silence is normal,
 * so the monitor sends `GET /livez`. One probe covers all of them.
 */
export class EndpointMonitor {
  readonly #url: string;
  readonly #send: GatewayFetch;
  readonly #quietMs: number;
  readonly #probeTimeout: GrowingTimeout;
  readonly #listeners = new Set<Listener>();
  #heardAtMs = 0;
  #isRunning = false;
  #probe: AbortController | undefined;

  constructor(url: string, send: GatewayFetch, { quietMs, probeMs } = defaultTiming) {
    this.#url = url;
    this.#send = send;
    this.#quietMs = quietMs;
    this.#probeTimeout = new GrowingTimeout(probeMs);
  }

  /** Calls `listener` once if the endpoint hangs. Returns a function that removes it. */
  onHang(listener: Listener): () => void {
    this.#listeners.add(listener);
    if (!this.#isRunning) this.#checkAfter(this.#quietMs);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.#probe?.abort();
    };
  }

  /** Records that the endpoint has sent something, which makes a probe unnecessary. */
  recordData(): void {
    this.#heardAtMs = system.now();
  }

  #checkAfter(delayMs: number): void {
    this.#isRunning = this.#listeners.size > 0;
    if (this.#isRunning) system.setTimeout(() => void this.#check(), delayMs).unref();
  }

  async #check(): Promise<void> {
    const remainingMs = this.#heardAtMs + this.#quietMs - system.now();
    if (remainingMs > 0 || this.#listeners.size === 0) return this.#checkAfter(remainingMs);
    const [heardAtMs, limitMs, probe] = [
      this.#heardAtMs,
      this.#probeTimeout.ms,
      new AbortController(),
    ];
    this.#probe = probe;
    const stopTimer = startTimer(limitMs, () => {
      probe.abort();
      if (this.#heardAtMs === heardAtMs) this.#reportHang(limitMs);
    });
    // Only silence counts. A full gateway or a proxy may refuse the probe and still serve streams.
    const request = { headers: {}, isSameOriginOnly: true, signal: probe.signal };
    await this.#send(`${this.#url}/livez`, request)
      .then(response => response.text())
      .catch(() => undefined);
    stopTimer();
    this.#probe = undefined;
    this.#checkAfter(this.#quietMs);
  }

  #reportHang(limitMs: number): void {
    this.#probeTimeout.expire(limitMs);
    const message = `the gateway at ${this.#url} is silent, and did not answer GET /livez within ${limitMs} ms`;
    const listeners = [...this.#listeners];
    this.#listeners.clear();
    for (const listener of listeners) listener(new ClusterError('serverUnreachable', message));
  }
}
