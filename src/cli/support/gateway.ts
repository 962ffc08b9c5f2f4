import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { createGatewayFetch, type GatewayFetch } from '../../sdk/http/gateway-fetch.ts';
import { toError } from '../../sdk/http/http-error.ts';
import { exchange } from '../../sdk/http/http-exchange.ts';
import { type AccessOptions, readAccessOptions } from './access.ts';

/** Twice the gateway's default request deadline, so that its own error message arrives first. */
const requestTimeoutMs = 10_000;

type GatewayRequest = {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly timeoutMs?: number;
  /** Rejects a redirect to another origin instead of following it. */
  readonly isSameOriginOnly?: boolean;
};

/** The gateway that `--url` names. */
export class Gateway {
  readonly url: string;
  readonly access: ReturnType<typeof readAccessOptions>;
  readonly fetch: GatewayFetch;

  constructor(url: string, options: AccessOptions) {
    const isHttps = url.startsWith('https:');
    if (!isHttps && (options.tokenFile ?? options.ca) !== undefined) {
      throw new StartupError(`a token or CA needs HTTPS, but the URL is ${url}; use https://`);
    }
    this.url = url;
    // Like the SDK, never send the token from the environment without TLS.
    this.access = isHttps ? readAccessOptions(options) : {};
    this.fetch = createGatewayFetch(this.access);
  }

  /** Returns the body of a successful response. Throws a ClusterError or a RequestProblem. */
  async request(path: string, request: GatewayRequest = {}): Promise<string> {
    const { method = 'GET', headers = {}, body = null, timeoutMs = requestTimeoutMs } = request;
    const { isSameOriginOnly = false } = request;
    const send: GatewayFetch = (url, options) => this.fetch(url, { ...options, isSameOriginOnly });
    const attempt = { method, path, headers, body, timeoutMs, signal: undefined, send };
    try {
      const { status, text } = await exchange(this.url, attempt);
      if (status >= 300) throw toError(status, text);
      return text;
    } catch (error) {
      throw this.#addAdvice(error);
    }
  }

  async getJson<Body extends object>(
    path: string,
    field: keyof Body,
    request?: GatewayRequest,
  ): Promise<Body> {
    return this.parse(await this.request(path, request), field);
  }

  /** Parses a response. Throws unless it has the member `field`, which shows that it is ours. */
  parse<Body extends object>(text: string, field: keyof Body): Body {
    const body = parseObject(text);
    if (body !== undefined && field in body) return body as Body;
    throw new StartupError(`${this.url} is not a Gossip-Raft gateway; check the URL`);
  }

  #addAdvice(error: unknown): unknown {
    if (!(error instanceof ClusterError)) return error;
    const { token, ca } = this.access;
    if (error.code === 'unauthenticated' && token === undefined) {
      const advice = 'pass --token-file FILE or set GOSSIP_RAFT_TOKEN';
      return new ClusterError(error.code, `${this.url} needs a token; ${advice}`);
    }
    if (ca === undefined && error.message.includes('trusted CA')) {
      return new ClusterError(error.code, `${error.message}: pass it with --ca FILE`);
    }
    return error;
  }
}

function parseObject(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}
