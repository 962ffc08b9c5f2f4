import { request as httpRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { posix } from 'node:path';
import { urlToHttpOptions } from 'node:url';
import { protectUrl } from '../../api/calls/sent-path.ts';
import { lookup, nameResolver } from '../../common/dns/lookup.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { type AbortSource, onAbort } from '../../common/platform/abort.ts';
import { followCaFile } from '../../security/ca-file.ts';
import { describeTlsError, untrustedReason } from '../../security/tls-errors.ts';
import type { Access } from './access-options.ts';

/*
 * The built-in fetch is not used. It has no option for a CA, does not tell whether a request was
 * sent, and keeps connecting after an abort, which keeps the process alive.
 */

type GatewayRequest = {
  readonly method?: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | null;
  /** Rejects a redirect to another origin instead of following it. */
  readonly isSameOriginOnly?: boolean;
  /** Aborts the request and the reading of its response, with the signal's reason. */
  readonly signal: AbortSource;
};

export type GatewayFetch = (
  url: string,
  request: GatewayRequest,
) => Promise<{
  readonly ok: boolean;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: AsyncIterable<Uint8Array> | null;
  /** Reads the whole body, and calls `onData` as each part arrives. */
  text(onData?: () => void): Promise<string>;
}>;

const redirectsMax = 5;

/**
 * Returns a `fetch` that sends the token and trusts the CA. It rejects with a ClusterError if it
 * cannot connect. Idle connections close by themselves and do not keep the process alive.
 */
export function createGatewayFetch({ token, ...trust }: Access): GatewayFetch {
  const getTrust = followCaFile(trust);
  // The gateway may get a certificate from a new CA before the file has that CA.
  let awaitsCa = false;
  const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return async (address, request) => {
    let url = new URL(address);
    const { origin, pathname, search } = url;
    for (let redirects = 0; ; redirects += 1) {
      // A redirect must not take the token to another host, or off TLS.
      const headers = Object.assign(
        protectUrl(url.pathname + search),
        request.headers,
        url.origin === origin && authorization,
      );
      const options = toOptions(url, request, headers, getTrust().ca);
      const response = await send(url, options, request, awaitsCa);
      awaitsCa = trust.caFile !== undefined;
      const { statusCode: status = 0 } = response;
      const location = findRedirect(response, request);
      rejectMissingPage(response, url, pathname);
      if (location === undefined || redirects === redirectsMax) {
        const ok = status >= 200 && status < 300;
        return {
          ok,
          status,
          headers: response.headers,
          body: response,
          text: onData => readText(response, onData),
        };
      }
      response.destroy();
      url = new URL(location, url);
      if (request.isSameOriginOnly === true && url.origin !== origin) {
        const advice = 'if you trust that gateway, use its URL';
        throw new ClusterError('refused', `${origin} redirects to ${url.origin}; ${advice}`);
      }
    }
  };
}

/**
 * A proxy may redirect to a maintenance page that is gone by now. The gateway then misses the page
 * or the request's query, and that error is not the route's.
 */
function rejectMissingPage(response: IncomingMessage, url: URL, routePath: string): void {
  if (response.statusCode !== 404 && response.statusCode !== 400) return;
  if (posix.basename(url.pathname) === posix.basename(routePath)) return;
  response.destroy();
  const message = `a proxy redirects to the missing page ${url.origin}${url.pathname}`;
  throw new ClusterError('serverUnreachable', message);
}

/** Returns the target of a redirect that keeps the request's method. */
function findRedirect(
  { statusCode = 0, headers }: IncomingMessage,
  { method = 'GET' }: GatewayRequest,
): string | undefined {
  const statuses = method === 'GET' ? [301, 302, 303, 307, 308] : [307, 308];
  return statuses.includes(statusCode) ? headers.location : undefined;
}

function send(
  url: URL,
  options: RequestOptions,
  { body, signal }: GatewayRequest,
  awaitsCa: boolean,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) throw signal.reason;
    const isTls = url.protocol === 'https:';
    const request = (isTls ? httpsRequest : httpRequest)(options);
    let isConnected = false;
    let response: IncomingMessage | undefined;
    const abort = (): void => void (response ?? request).destroy(signal.reason);
    request.on('close', onAbort(signal, abort));
    request.on('socket', socket => {
      // Unless the socket is new, as it may not be behind a proxy agent, assume that it is connected.
      isConnected = request.reusedSocket || !socket.connecting;
      if (isConnected) return;
      socket.once(isTls ? 'secureConnect' : 'connect', () => {
        isConnected = true;
      });
    });
    request.on('error', error =>
      reject(isConnected ? error : toConnectError(url, error, awaitsCa)),
    );
    request.on('response', message => {
      // The reader of the body gets the error too, also if it starts later.
      response = message.on('error', () => undefined);
      resolve(message);
    });
    request.end(body ?? undefined);
  });
}

/** Node.js copies the options several times, so they are few. A URL would add a dozen. */
function toOptions(
  url: URL,
  { method = 'GET' }: GatewayRequest,
  headers: GatewayRequest['headers'],
  ca: string | undefined,
): RequestOptions {
  const { hostname, port, pathname, search, username, password } = url;
  const host = hostname.startsWith('[') ? hostname.slice(1, -1) : hostname;
  const options: RequestOptions = {
    protocol: url.protocol,
    hostname: host,
    port,
    path: pathname + search,
    method,
    headers,
    lookup,
  };
  if (username || password) options.auth = urlToHttpOptions(url).auth;
  if (ca) options.ca = ca;
  return options;
}

function readText(response: IncomingMessage, onData?: () => void): Promise<string> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const fail = (): void => reject(response.errored ?? new Error('the response was cut off'));
    if (response.destroyed) fail();
    response.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      onData?.();
    });
    response.on('end', () => resolve(Buffer.concat(chunks).toString()));
    response.on('error', reject);
    response.on('close', () => response.readableEnded || fail());
  });
}

/** Describes a failure before the first byte of the request was sent. */
function toConnectError(
  { origin, hostname }: URL,
  cause: NodeJS.ErrnoException,
  awaitsCa: boolean,
): ClusterError {
  const tlsReason = describeTlsError(cause);
  // A reset handshake is retryable, because a restarting gateway causes it. Any other TLS failure
  // would recur on a retry, unless the CAs change.
  const isPermanent =
    tlsReason !== undefined &&
    cause.code !== 'ECONNRESET' &&
    !(awaitsCa && tlsReason === untrustedReason);
  const reason =
    tlsReason ?? nameResolver.describeFailure(hostname) ?? (cause.message || cause.code);
  const message = `cannot connect to the gateway at ${origin}: ${reason}`;
  const error = new ClusterError(isPermanent ? 'refused' : 'serverUnreachable', message);
  return Object.assign(error, { cause });
}
