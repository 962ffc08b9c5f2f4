import type { IncomingHttpHeaders } from 'node:http';
import type { RouteRequest } from '../../api/calls/route-request.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { NotGatewayError } from '../../common/errors/not-gateway-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { Client } from '../../sdk/client/client.ts';
import { createClientFor } from '../../sdk/client/create-client.ts';
import { createHttpTransport } from '../../sdk/client/transport/http-transport.ts';
import type { ClientSession } from '../../sdk/client/transport/transport.ts';
import { createGatewayFetch, type GatewayFetch } from '../../sdk/http/gateway-fetch.ts';
import { explainWrongPath, toError } from '../../sdk/http/http-error.ts';
import { exchange } from '../../sdk/http/http-exchange.ts';
import { recordGateway } from '../../sdk/http/proxy-error.ts';
import { GatewayPool, type GatewayRequest } from '../../sdk/session/gateway-pool.ts';
import { type RequestOptions, Session } from '../../sdk/session/session.ts';
import { untrustedReason } from '../../security/tls-errors.ts';
import { type AccessOptions, readAccessOptions, tokenAdvice } from './access.ts';
import { commandTimeoutMs } from './command-timeout.ts';
import { printNotice } from './print.ts';

/** Twice the gateway's default request deadline, so that its own error message arrives first. */
const singleAttemptTimeoutMs = 10_000;

const postHeaders = { 'content-type': 'application/json', 'x-gossip-raft': '1' };

/** URL parsers resolve or drop these segments, so a request would reach another route. */
export const isPathSegment = (name: string): boolean => !['', '.', '..'].includes(name);

function requirePath({ params, path }: RouteRequest): string {
  const name = Object.values(params).find(value => !isPathSegment(String(value)));
  if (name === undefined) return path;
  throw new StartupError(`the name "${name}" cannot be part of a URL; use --config, not --url`);
}

type ProbeOptions = {
  /** Rejects a redirect to another origin instead of following it. */
  readonly isSameOriginOnly?: boolean;
  readonly timeoutMs?: number;
};

/** The gateway that `--url` names. Deadlines, retries and reconnection are those of the SDK. */
export class Gateway {
  readonly url: string;
  readonly access: ReturnType<typeof readAccessOptions>;
  readonly session: ClientSession;
  readonly #pool: GatewayPool;
  readonly #fetch: GatewayFetch;

  constructor(url: string, options: AccessOptions) {
    const isHttps = url.startsWith('https:');
    if (!isHttps && (options.tokenFile ?? options.ca) !== undefined) {
      throw new StartupError(`a token or CA needs HTTPS, but the URL is ${url}; use https://`);
    }
    this.url = url;
    // Like the SDK, never send the token from the environment without TLS.
    this.access = isHttps ? readAccessOptions(options) : {};
    this.#fetch = createGatewayFetch(this.access);
    this.#pool = new GatewayPool([url], this.access);
    this.session = new Session(createHttpTransport(this.#pool), {
      timeoutMs: commandTimeoutMs,
      onRetry: undefined,
    });
  }

  /** Returns an SDK client for queues and workers. */
  createClient(): Client {
    return createClientFor({ urls: [this.url], access: this.access });
  }

  /** Returns the response as text. A write gets an idempotency key, unless `isRepeatable` is set. */
  async send(
    request: RouteRequest & GatewayRequest,
    options: RequestOptions = {},
  ): Promise<string> {
    requirePath(request);
    const kind = request.method === 'GET' ? 'read' : 'write';
    return (
      await this.session[kind](options, (_, attempt) => this.#pool.exchange(request, attempt))
    ).text;
  }

  /** Yields the items of a stream, and reopens it however long an outage lasts. */
  follow<Item>(open: (signal: AbortSignal) => AsyncIterable<Item>): AsyncGenerator<Item> {
    const { closing: signal } = this.session;
    return this.reportOutages(onRetry =>
      this.session.follow({ signal, onRetry }, () => open(signal)),
    );
  }

  /** Yields the items of a stream that reconnects. Reports each outage and untrusted CA once. */
  async *reportOutages<Item>(
    follow: (onRetry: (error: Error) => void) => AsyncIterable<Item>,
  ): AsyncGenerator<Item> {
    const printed = new Set<string>();
    const onRetry = ({ message }: Error): void => {
      const problem = message.includes(untrustedReason)
        ? message
        : `lost the connection to ${this.url}`;
      if (!printed.has(problem)) printNotice(`${problem}; reconnecting`);
      printed.add(problem);
    };
    for await (const item of follow(onRetry)) {
      printed.clear();
      yield item;
    }
  }

  /** Yields the server-sent events of one connection. */
  streamEvents({ path }: RouteRequest, signal: AbortSignal): ReturnType<GatewayPool['stream']> {
    return this.#pool.stream(path, signal);
  }

  /** Makes one attempt to open a response whose body has no time limit until `connection` aborts. */
  async openStream(
    request: RouteRequest,
    mediaType: 'text/plain' | 'application/octet-stream',
    connection = new AbortController(),
  ): Promise<{ readonly headers: IncomingHttpHeaders; readonly body: AsyncIterable<Uint8Array> }> {
    const path = requirePath(request);
    const timeOut = (): void =>
      connection.abort(new Error(`timed out after ${singleAttemptTimeoutMs} ms`));
    const timer = setTimeout(timeOut, singleAttemptTimeoutMs);
    const fail = (error: Error): never => {
      if (error instanceof ClusterError || error instanceof RequestProblem) throw error;
      const message = `the stream from ${this.url} failed: ${error.message}`;
      throw new ClusterError('serverUnreachable', message);
    };
    try {
      const { signal } = connection;
      const response = await this.#fetch(`${this.url}${path}`, { headers: {}, signal });
      // A proxy may send its maintenance or login page with status 200.
      if (!response.ok || !response.headers['content-type']?.startsWith(mediaType))
        throw toError(response.status, await response.text(), { url: this.url, path });
      recordGateway(this.url);
      async function* readBody(): AsyncGenerator<Uint8Array> {
        try {
          yield* response.body ?? [];
        } catch (error) {
          fail(error as Error);
        }
      }
      return { headers: response.headers, body: readBody() };
    } catch (error) {
      return fail(error as Error);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Makes one attempt to read JSON, so that a failure shows at once. */
  async probe<Body>(request: RouteRequest<Body>, options?: ProbeOptions): Promise<Body> {
    const body = parseObject(await this.request(request, options));
    if (body === undefined || !(request.expects in body))
      throw new StartupError(this.#wrongUrlMessage);
    recordGateway(this.url);
    return body as Body;
  }

  /** Makes one attempt, and returns the body. Throws a ClusterError or a RequestProblem. */
  async request(
    { method, path, body }: RouteRequest,
    probeOptions: ProbeOptions = {},
  ): Promise<string> {
    const { isSameOriginOnly = false, timeoutMs = singleAttemptTimeoutMs } = probeOptions;
    try {
      const { status, text } = await exchange(this.url, {
        method,
        path,
        headers: body === undefined ? {} : postHeaders,
        body: body ?? null,
        timeoutMs,
        signal: undefined,
        send: (url, options) => this.#fetch(url, { ...options, isSameOriginOnly }),
      });
      if (status >= 300)
        throw explainWrongPath(this.url, toError(status, text, { url: this.url, path, body }));
      return text;
    } catch (error) {
      throw this.addAdvice(error);
    }
  }

  get #wrongUrlMessage(): string {
    return `${this.url} is not a Gossip-Raft gateway; check the URL`;
  }

  /** Rewrites an error of the SDK so that it fits on one line and names the flag to correct. */
  addAdvice(error: unknown): unknown {
    if (!(error instanceof ClusterError)) return error;
    const { token, ca } = this.access;
    if (error.code === 'unauthenticated' && token === undefined) {
      return new ClusterError(error.code, `${this.url} needs a token; ${tokenAdvice}`);
    }
    if (error.message.includes('does not come from a gateway'))
      return new NotGatewayError(error.code, this.#wrongUrlMessage);
    const advice = findAdvice(error, ca !== undefined);
    // The message may quote the error page of a proxy.
    const message = error.message.replace(/\s*[\r\n]\s*/g, ' ');
    error.message = message.endsWith(advice) ? message : `${message}${advice}`;
    return error;
  }
}

function findAdvice({ code, message }: ClusterError, hasCa: boolean): string {
  if (!hasCa && message.includes('trusted CA')) return ': pass it with --ca FILE';
  const isUnanswered = code === 'outcomeUnknown' && message.startsWith('no response');
  return isUnanswered ? '; the request may still take effect' : '';
}

function parseObject(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}
