import {
  type ResponseBody,
  type RouteCall,
  type RouteKey,
  routeRequest,
} from '../../../api/calls/route-request.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { onAbort } from '../../../common/platform/abort.ts';
import { createHttpTransport } from '../../client/transport/http-transport.ts';
import type { ClientSession } from '../../client/transport/transport.ts';
import { GatewayPool, type GatewayRequest } from '../../session/gateway-pool.ts';
import { type RequestOptions, Session } from '../../session/session.ts';
import { type BackendOptions, defaultRequestTimeoutMs } from './backend.ts';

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
  readonly #pool: GatewayPool;

  constructor(urls: readonly string[], options: BackendOptions) {
    const { requestTimeoutMs = defaultRequestTimeoutMs, signal, onRetry } = options;
    const isSingleAttempt = requestTimeoutMs === 0;
    const timeoutMs = isSingleAttempt ? attemptMaxMs : requestTimeoutMs;
    const pool = new GatewayPool(urls, options);
    this.#pool = pool;
    this.session = new Session(pool, { timeoutMs, onRetry });
    this.clientSession = new Session(createHttpTransport(pool), { timeoutMs, onRetry });
    this.#options = { signal: signal && withCodedReason(signal), isSingleAttempt, attemptMaxMs };
  }

  closeSockets(): void {
    this.#pool.closeSockets();
  }

  /** Sends a request that has no effect. A function receives each attempt's long poll duration. */
  read<Key extends RouteKey>(
    key: Key,
    call: RouteCall<Key> | ((waitMs: number) => RouteCall<Key>),
    options?: RequestOptions,
  ): Promise<ResponseBody<Key>> {
    return this.session.read({ ...this.#options, ...options }, (pool, attempt) =>
      pool.request(
        encode(key, typeof call === 'function' ? call(attempt.waitMs ?? 0) : call),
        attempt,
      ),
    );
  }

  /** Sends a request that takes effect at most once. */
  async write<Key extends RouteKey>(
    key: Key,
    call: JobCall<Key>,
    options?: RequestOptions,
  ): Promise<ResponseBody<Key>> {
    // Encoded once: all attempts share an idempotency key, even if the caller changes the body.
    const request = encode(key, call);
    return await this.session.write({ ...this.#options, ...options }, (pool, attempt) =>
      pool.request(request, attempt),
    );
  }

  /**
   * Sends a long poll whose effect may be repeated. `getCall` receives each attempt's duration of
   * the long poll. If it returns undefined, the call ends with that result.
   */
  poll<Key extends RouteKey>(
    key: Key,
    getCall: (waitMs: number) => JobCall<Key> | undefined,
    options: RequestOptions,
  ): Promise<ResponseBody<Key> | undefined> {
    const pollOptions = { ...this.#options, ...options, isRepeatable: true };
    return this.session.write(pollOptions, async (pool, attempt) => {
      const call = getCall(attempt.waitMs ?? 0);
      return call && (await pool.request(encode(key, call), attempt));
    });
  }
}

export type JobCall<Key extends RouteKey> = RouteCall<Key> & {
  readonly transfer?: Pick<GatewayRequest, 'headers' | 'slowResponse' | 'complete'>;
};

const encode = <Key extends RouteKey>(
  key: Key,
  call: JobCall<Key>,
): GatewayRequest<ResponseBody<Key>> => ({
  ...routeRequest(key, call),
  ...call.transfer,
  deadlineMaxMs,
});

/** A backend rejects with a ClusterError. A worker takes any other error for an invalid request. */
function withCodedReason(signal: AbortSignal): AbortSignal {
  const controller = new AbortController();
  const message = 'the request was cancelled because the worker is closed';
  onAbort(signal, () => controller.abort(new ClusterError('serverUnreachable', message)));
  return controller.signal;
}
