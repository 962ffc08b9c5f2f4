import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Exchange } from './exchange.ts';
import type { GatewayState } from './request-state.ts';

/** Caches lowercase header names, because property lookup with a newly created string is slow. */
const lowercaseHeaderCache = new Map<string, string>();

function toHeaderKey(name: string): string {
  const cachedKey = lowercaseHeaderCache.get(name);
  if (cachedKey !== undefined) return cachedKey;
  const key = name.toLowerCase();
  lowercaseHeaderCache.set(name, key);
  return key;
}

/**
 * Node.js joins the headers with a string body, but not with a Buffer. Up to this size, converting
 * a Buffer to a string costs less than passing two chunks through the socket and TLS.
 */
const joinedBodyMaxBytes = 4096;

const ignoreError = (): void => undefined;

/** A minimal replacement for Koa's context, built directly on `node:http` for the fast path. */
export class FastExchange implements Exchange {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  readonly method: string;
  readonly url: string;
  readonly path: string;
  readonly querystring: string;
  readonly captures: readonly string[];
  readonly state: GatewayState = {
    requestId: '',
    routeName: '',
    timeLeftMs: undefined,
    logIndex: undefined,
  };
  respond = true;
  #status: number | undefined;
  /** An object is sent as JSON. For a string or Buffer, the route must set `type`. */
  body: unknown;
  /** Response headers. Names are case-sensitive here. */
  #headers: OutgoingHttpHeaders = {};

  constructor(req: IncomingMessage, res: ServerResponse, captures: readonly string[]) {
    const { method = '', url = '' } = req;
    const queryStart = url.indexOf('?');
    this.req = req;
    this.res = res;
    this.method = method;
    this.url = url;
    this.path = queryStart < 0 ? url : url.slice(0, queryStart);
    this.querystring = queryStart < 0 ? '' : url.slice(queryStart + 1);
    this.captures = captures;
  }

  get ip(): string {
    return this.req.socket.remoteAddress ?? '';
  }

  get(name: string): string {
    const value = this.req.headers[toHeaderKey(name)] ?? '';
    return typeof value === 'string' ? value : value.join(', ');
  }

  set(name: string | object, value?: string | string[]): void {
    if (typeof name === 'string' && value !== undefined) this.#headers[name] = value;
    else if (typeof name === 'object') Object.assign(this.#headers, name);
  }

  get type(): string {
    return String(this.#headers['Content-Type'] ?? '');
  }

  set type(type: string) {
    this.#headers['Content-Type'] = type;
  }

  get length(): number {
    return Number(this.#headers['Content-Length']);
  }

  set length(length: number) {
    this.#headers['Content-Length'] = String(length);
  }

  /** Defaults to 200 if a body is set and to 404 otherwise, as in Koa. */
  get status(): number {
    return this.#status ?? (this.body === undefined ? 404 : 200);
  }

  set status(status: number) {
    this.#status = status;
  }

  flushHeaders(): void {
    this.res.writeHead(this.status, this.#headers).flushHeaders();
  }

  /** Forgets the response that has been set. */
  reset(): void {
    this.body = undefined;
    this.#status = undefined;
    this.#headers = {};
  }

  /** Sends the response, unless the route has taken that over. */
  end(): void {
    if (!this.respond) return;
    const { body } = this;
    // A write error means that the client has disconnected.
    this.res.on('error', ignoreError);
    if (body === undefined) {
      this.res.writeHead(this.status, this.#headers).end();
      return;
    }
    const isSerialized = typeof body === 'string' || Buffer.isBuffer(body);
    const content = isSerialized ? body : JSON.stringify(body);
    if (!isSerialized) this.type = 'application/json; charset=utf-8';
    this.length = Buffer.byteLength(content);
    this.res.writeHead(this.status, this.#headers);
    if (typeof content === 'string' || content.length > joinedBodyMaxBytes) this.res.end(content);
    else this.res.end(content.toString('latin1'), 'latin1');
  }
}
