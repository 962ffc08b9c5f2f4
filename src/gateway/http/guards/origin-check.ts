import { RequestProblem } from '../../../api/core/problem.ts';
import { jsonTypePattern, type MediaTypes } from '../../../api/core/request-body.ts';
import { isLoopback } from '../../../common/addresses.ts';
import { type Exchange, isHttps } from '../exchange.ts';
import { isAllowedHost } from './host-check.ts';

/*
 * CSRF protection. Any page in an operator's browser can send requests to 127.0.0.1. Without a CORS
 * preflight, a browser sends only simple requests: GET, HEAD, or POST with a form content type and
 * no custom headers. The gateway never approves a preflight. A POST from a browser therefore needs
 * a JSON content type or a custom header. Origin and Sec-Fetch-Site are checked as well.
 *
 * Browsers add Origin to every POST (Fetch standard, "append a request Origin header"). A request
 * with neither Origin nor Sec-Fetch-Site therefore needs no special header or content type.
 */

/** Paths that expose no stored values and can be read from any origin. */
const publicPaths: ReadonlySet<string> = new Set(['/livez', '/readyz', '/metrics']);
const consolePaths: ReadonlySet<string> = new Set(['/', '/ui', '/ui/']);
/** Sec-Fetch-Site values of requests that are same-origin or not initiated by a page. */
const trustedFetchSites: ReadonlySet<string> = new Set(['', 'same-origin', 'none']);
const csrfHeader = 'X-Gossip-Raft';

/** Sent with every response to disable caching, MIME sniffing and cross-origin embedding. */
export const securityHeaders: Readonly<Record<string, string>> = {
  // Otherwise a cache may choose a lifetime (RFC 9111 §4.2.2), and answer a read with an old value.
  'Cache-Control': 'no-store',
  'X-Content-Type-Options': 'nosniff',
  'Cross-Origin-Resource-Policy': 'same-origin',
};
const securityHeaderEntries = Object.entries(securityHeaders);
/** A stored value may be HTML with scripts. This policy sandboxes it when a browser opens it. */
export const storedValueCsp = "default-src 'none'; sandbox; frame-ancestors 'none'";

export function setSecurityHeaders(ctx: Exchange): void {
  for (const [name, value] of securityHeaderEntries) ctx.set(name, value);
}

/** Rejects cross-origin requests and requests whose Host header is not allowed. */
export function checkHostAndOrigin(ctx: Exchange, allowedHosts: readonly string[] | 'any'): void {
  requireHost(ctx);
  const isPublicRead = (ctx.method === 'GET' || ctx.method === 'HEAD') && publicPaths.has(ctx.path);
  // Probes and metrics scrapers use whichever name service discovery gave them. On loopback, which
  // needs no token by default, a rebinding page could read the names of queues and consumers.
  const acceptsAnyHost =
    isPublicRead && (ctx.path !== '/metrics' || !isLoopback(ctx.req.socket.localAddress ?? ''));
  if (allowedHosts !== 'any' && !acceptsAnyHost) requireAllowedHost(ctx, allowedHosts);
  if (isPublicRead) return;
  // Other sites may link to the console. Its page holds no data and cannot be framed.
  if (ctx.method === 'GET' && consolePaths.has(ctx.path)) return;
  requireSameOrigin(ctx);
}

const isFromBrowser = ({ req: { headers } }: Exchange): boolean =>
  headers.origin !== undefined || headers['sec-fetch-site'] !== undefined;

function requireHost(ctx: Exchange): void {
  if (ctx.req.headers.host === undefined && ctx.req.httpVersion !== '1.0') {
    throw new RequestProblem('badRequest', 'the header Host is missing', 'HTTP/1.1 requires it.');
  }
}

/** The last Host header that passed each list of allowed hosts. Clients repeat the same one. */
const lastAllowedHosts = new WeakMap<readonly string[], string>();

function requireAllowedHost(ctx: Exchange, allowedHosts: readonly string[]): void {
  const { host } = ctx.req.headers;
  // HTTP/1.0 clients may omit Host. That is safe because browsers always send it.
  if (host === undefined || host === lastAllowedHosts.get(allowedHosts)) return;
  if (isAllowedHost(host, allowedHosts)) {
    lastAllowedHosts.set(allowedHosts, host);
    return;
  }
  const quotedHost = JSON.stringify(host.slice(0, 100));
  const hint =
    'Use an IP address or localhost, or add the name to --allowed-hosts or to ' +
    '"allowedHosts" in the configuration.';
  const detail = `the Host header is ${quotedHost}, which is not listed in the allowedHosts setting`;
  throw new RequestProblem('foreignHost', detail, hint);
}

function requireSameOrigin(ctx: Exchange): void {
  const origin = ctx.get('Origin');
  const fetchSite = ctx.get('Sec-Fetch-Site');
  if ((origin === '' || isSameOrigin(origin, ctx)) && trustedFetchSites.has(fetchSite)) return;
  const requestOrigin = origin === '' ? 'another site' : `${origin.slice(0, 100)}`;
  const exemptPaths = [...publicPaths].join(', ');
  const hint = `Use a non-browser client or open the URL directly. Exempt paths: ${exemptPaths}.`;
  throw new RequestProblem(
    'foreignOrigin',
    `cross-origin request from ${requestOrigin} is not allowed`,
    hint,
  );
}

function isSameOrigin(origin: string, ctx: Exchange): boolean {
  try {
    return new URL(origin).host === ctx.req.headers.host?.toLowerCase();
  } catch {
    return false;
  }
}

/** Rejects a browser POST that an HTML form could have sent. */
export function checkCsrf(ctx: Exchange): void {
  if (ctx.method !== 'POST' || !isFromBrowser(ctx) || ctx.get(csrfHeader) !== '') return;
  if (jsonTypePattern.test(getMediaType(ctx))) return;
  const detail = `the header ${csrfHeader} is missing: browsers must send it to prevent CSRF`;
  const hint = `Add the header: ${formatCurl(ctx, `-H '${csrfHeader}: 1'`)}`;
  throw new RequestProblem('missingHeader', detail, hint);
}

/** Requires a browser to declare one of the content types. */
export function requireContentType(ctx: Exchange, mediaTypes: MediaTypes | undefined): void {
  if (mediaTypes === undefined || !isFromBrowser(ctx)) return;
  const { patterns, name, curlFlags } = mediaTypes;
  const type = getMediaType(ctx);
  if (patterns.some(pattern => pattern.test(type))) return;
  const detail =
    type === '' ? 'the content type is missing' : `the content type "${type}" is not ${name}`;
  throw new RequestProblem(
    'wrongContentType',
    detail,
    `Send the body as ${name}: ${formatCurl(ctx, curlFlags)}`,
  );
}

/** Returns the request's Content-Type in lowercase, without parameters. */
export function getMediaType(ctx: Exchange): string {
  const header = ctx.get('Content-Type');
  const end = header.indexOf(';');
  return (end < 0 ? header : header.slice(0, end)).trim().toLowerCase();
}

/** Formats a curl command for the corrected request, for use in a hint. */
function formatCurl(ctx: Exchange, flags: string): string {
  const { host = 'localhost' } = ctx.req.headers;
  const url = `${isHttps(ctx) ? 'https' : 'http'}://${host}${ctx.url}`.replaceAll("'", '%27');
  return `curl -X ${ctx.method} '${url}' ${flags}`;
}
