import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { createHttpTransport } from '../../client/http-transport.ts';
import type { ClientSession } from '../../client/transport.ts';
import { GatewayPool, type GatewayRequest } from '../../session/gateway-pool.ts';
import { type RequestOptions, Session } from '../../session/session.ts';
import { onAbort } from '../../session/signals.ts';
import { type BackendOptions, defaultRequestTimeoutMs } from './backend.ts';

/** A request of the job API. `body` is sent as JSON. */
export type Route = Omit<GatewayRequest, 'body' | 'contentType'> & { readonly body?: unknown };

/** `requestTimeoutMs` may be infinite, so attempts need a limit of their own. */
const attemptMaxMs = 30_000;
/** A gateway that finds no leader in this time says so, and the next request goes to another. */
const deadlineMaxMs = 5000;

/** Runs the requests of one queue, worker or listener on a session with its options. */
export class HttpCalls {
  readonly session: Session<GatewayPool>;
  /** For the calls of `gossip-raft/client`. It uses the same gateway as `session`. */
  readonly clientSession: ClientSession;
  readonly #options: RequestOptions;

  constructor(urls: readonly string[], options: BackendOptions) {
    const { requestTimeoutMs = defaultRequestTimeoutMs, signal, token, ca, onRetry } = options;
    const isSingleAttempt = requestTimeoutMs === 0;
    const timeoutMs = isSingleAttempt ? attemptMaxMs : requestTimeoutMs;
    const pool = new GatewayPool(urls, { token, ca });
    this.session = new Session(pool, { timeoutMs, onRetry });
    this.clientSession = new Session(createHttpTransport(pool), { timeoutMs, onRetry });
    this.#options = { signal: signal && withCodedReason(signal), isSingleAttempt, attemptMaxMs };
  }

  /** Sends a request that has no effect. A function receives each attempt's long poll duration. */
  read<Body>(route: Route | ((waitMs: number) => Route), options?: RequestOptions): Promise<Body> {
    return this.session.read({ ...this.#options, ...options }, (pool, attempt) =>
      pool.request(
        encodeRoute(typeof route === 'function' ? route(attempt.waitMs ?? 0) : route),
        attempt,
      ),
    );
  }

  /** Sends a request that takes effect at most once. */
  async write<Body>(route: Route, options?: RequestOptions): Promise<Body> {
    // Encoded once: all attempts share an idempotency key, even if the caller changes the body.
    const request = encodeRoute(route);
    return await this.session.write({ ...this.#options, ...options }, (pool, attempt) =>
      pool.request(request, attempt),
    );
  }

  /**
   * Sends a long poll whose effect may be repeated. `getRoute` receives each attempt's duration of
   * the long poll. If it returns undefined, the call ends with that result.
   */
  poll<Body>(
    getRoute: (waitMs: number) => Route | undefined,
    options: RequestOptions,
  ): Promise<Body | undefined> {
    const pollOptions = { ...this.#options, ...options, isRepeatable: true };
    return this.session.write(pollOptions, async (pool, attempt) => {
      const route = getRoute(attempt.waitMs ?? 0);
      return route && (await pool.request<Body>(encodeRoute(route), attempt));
    });
  }
}

const encodeRoute = ({ body, ...request }: Route): GatewayRequest => ({
  ...request,
  ...(body !== undefined && { body: JSON.stringify(body) }),
  deadlineMaxMs,
});

/** A backend rejects with a ClusterError. A worker takes any other error for an invalid request. */
function withCodedReason(signal: AbortSignal): AbortSignal {
  const controller = new AbortController();
  const message = 'the request was cancelled because the worker is closed';
  onAbort(signal, () => controller.abort(new ClusterError('serverUnreachable', message)));
  return controller.signal;
}
