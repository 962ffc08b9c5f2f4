import type { GatewayRole } from '../../api/core/gateway-role.ts';
import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import type { GatewayFetch } from '../http/gateway-fetch.ts';
import { probeEndpoint } from './endpoint-probe.ts';

/** A program that makes one or two calls would gain nothing from a search. */
const forwardedCallsMin = 3;
/** Limits the searches of a client whose endpoints do not include the leader's gateway. */
const searchBackoff: BackoffLimits = { firstMs: 500, maxMs: 30_000 };

/** A call to a silent leader looks for a successor after these times: an election takes a second. */
export const successorChecksMs = { first: 1000, interval: 400 };

/**
 * Finds the endpoint whose gateway runs in the leader's process. It asks the endpoints in the
 * background, so no call waits for a search or is sent to an endpoint that has not responded.
 */
export class LeaderTracker {
  readonly #urls: readonly string[];
  readonly #send: GatewayFetch;
  #url: string | undefined;
  /** The cluster that the last call reached. An endpoint of another one is never chosen. */
  #clusterId: string | undefined;
  #forwardedCount = 0;
  #searchCount = 0;
  #searchAtMs = 0;
  #search: { readonly ended: Promise<void>; readonly controller: AbortController } | undefined;

  constructor(urls: readonly string[], send: GatewayFetch) {
    this.#urls = urls;
    this.#send = send;
  }

  get url(): string | undefined {
    return this.#url;
  }

  /** Records the role that an endpoint has reported with a successful call. */
  recordRole(url: string, role: GatewayRole | undefined): void {
    if (role === undefined || this.#urls.length === 1) return;
    this.#clusterId = role.clusterId;
    if (role.isLeader) {
      this.#url = url;
      this.#searchCount = 0;
      return;
    }
    this.forget(url);
    this.#forwardedCount += 1;
    if (this.#url !== undefined || this.#forwardedCount < forwardedCallsMin) return;
    if (this.#search !== undefined || system.now() < this.#searchAtMs) return;
    this.#searchAtMs = system.now() + computeBackoffMs(this.#searchCount, searchBackoff);
    this.#searchCount += 1;
    void this.#searchBeside(url);
  }

  forget(url: string): void {
    if (this.#url === url) this.#url = undefined;
  }

  /** Resolves to true if another endpoint leads. It searches while `url` is the known leader. */
  async isDeposed(url: string): Promise<boolean> {
    if (this.#url === url) await this.#searchBeside(url);
    return this.#url !== undefined && this.#url !== url;
  }

  /** Asks all endpoints but `knownUrl`. Resolves once one leads, or all have had their time. */
  #searchBeside(knownUrl: string): Promise<void> {
    if (this.#search !== undefined) return this.#search.ended;
    const controller = new AbortController();
    const probes = this.#urls
      .filter(url => url !== knownUrl)
      .map(async url => {
        const { role } = (await probeEndpoint(this.#send, `${url}/livez`, controller.signal)) ?? {};
        if (!role?.isLeader || role.clusterId !== this.#clusterId) return;
        this.#url = url;
        controller.abort();
      });
    const ended = Promise.all(probes).then(() => {
      this.#search = undefined;
    });
    this.#search = { ended, controller };
    return ended;
  }

  close(): void {
    this.#search?.controller.abort();
  }
}
