import { RequestProblem } from '../../../api/core/problem.ts';
import type { Exchange } from '../exchange.ts';
import { isKnownHost } from './host-check.ts';

/*
 * Any page in an operator's browser can send requests to 127.0.0.1. Unasked, a browser sends only
 * simple ones for it: GET, HEAD, or POST with a type that a form can have, and no headers of its
 * own. For everything else it asks first (OPTIONS), and is never given leave. So a POST needs the
 * JSON type or a header that no form has; and what a browser says about the page that sends counts.
 *
 * Browsers add Origin to every POST (Fetch standard, "append a request Origin header"). A request
 * with neither Origin nor Sec-Fetch-Site therefore needs no special header or content type.
 */

/** Says nothing that is kept: whether we are alive, whether we serve, figures. */
const publicPaths: ReadonlySet<string> = new Set(['/livez', '/readyz', '/metrics']);
/** The page and the client server have the same origin, or there is no page. */
const ownSites: ReadonlySet<string> = new Set(['', 'same-origin', 'none']);
const deliberateHeader = 'X-Gossip-Raft';
export const jsonType = /^application\/(json|[\w.+-]+\+json)$/;

/** Headers of every answer: nothing is guessed, and nothing is part of another origin's page. */
export const answerHeaders: Readonly<Record<string, string>> = {
  'X-Content-Type-Options': 'nosniff',
  'Cross-Origin-Resource-Policy': 'same-origin',
};
const labels = Object.entries(answerHeaders);
/** A value may be a page with scripts in it; opened, it must be able to do nothing here. */
export const valuePolicy = "default-src 'none'; sandbox; frame-ancestors 'none'";

export function labelAnswer(ctx: Exchange): void {
  for (const [name, value] of labels) ctx.set(name, value);
}

/** Turns away what other sites' pages send, and what is meant for another host. */
export function refuseForeignPages(ctx: Exchange, allowedHosts: readonly string[]): void {
  requireHost(ctx);
  const isPublicRead = (ctx.method === 'GET' || ctx.method === 'HEAD') && publicPaths.has(ctx.path);
  // Probes and metrics scrapers use whichever name service discovery gave them.
  if (isPublicRead) return;
  refuseForeignHost(ctx, allowedHosts);
  refuseForeignOrigin(ctx);
}

const isFromBrowser = ({ req: { headers } }: Exchange): boolean =>
  headers.origin !== undefined || headers['sec-fetch-site'] !== undefined;

function requireHost(ctx: Exchange): void {
  if (ctx.req.headers.host === undefined && ctx.req.httpVersion !== '1.0') {
    throw new RequestProblem('badRequest', 'the header Host is missing', 'HTTP/1.1 needs one.');
  }
}

function refuseForeignHost(ctx: Exchange, allowedHosts: readonly string[]): void {
  const { host } = ctx.req.headers;
  // HTTP/1.0 knows none; every browser sends one.
  if (host === undefined || isKnownHost(host, allowedHosts)) return;
  const name = JSON.stringify(host.slice(0, 100));
  const hint =
    'Use an address or localhost, or list the name: --allowed-hosts, or "allowedHosts" in the ' +
    'configuration.';
  const detail = `the Host header is ${name}, which is not listed in the allowedHosts setting`;
  throw new RequestProblem('foreignHost', detail, hint);
}

function refuseForeignOrigin(ctx: Exchange): void {
  const origin = ctx.get('Origin');
  const site = ctx.get('Sec-Fetch-Site');
  if ((origin === '' || isOwn(origin, ctx)) && ownSites.has(site)) return;
  const page = origin === '' ? 'a page of another site' : `a page of ${origin.slice(0, 100)}`;
  const open = [...publicPaths].join(', ');
  const hint = `Ask from the command line, or open the address itself; pages may read ${open}.`;
  throw new RequestProblem('foreignOrigin', `this request comes from ${page}`, hint);
}

function isOwn(origin: string, ctx: Exchange): boolean {
  try {
    return new URL(origin).host === ctx.req.headers.host?.toLowerCase();
  } catch {
    return false;
  }
}

/** Was this POST meant, or could any form have sent it? */
export function requireDeliberate(ctx: Exchange): void {
  if (ctx.method !== 'POST' || !isFromBrowser(ctx) || ctx.get(deliberateHeader) !== '') return;
  if (jsonType.test(typeOf(ctx))) return;
  const detail = `the header ${deliberateHeader} is missing: any web page could have sent this`;
  const hint = `Send it: ${curlLine(ctx, `-H '${deliberateHeader}: 1'`)}`;
  throw new RequestProblem('missingHeader', detail, hint);
}

/** Requires a browser to declare a JSON content type, which an HTML form cannot do. */
export const requireJson = (ctx: Exchange, curlFlags: string): void =>
  requireType(ctx, [jsonType], 'JSON', curlFlags);

/** The same for other types, of which none may be one that a form can send. */
export function requireType(
  ctx: Exchange,
  types: readonly RegExp[],
  name: string,
  curlFlags: string,
): void {
  if (!isFromBrowser(ctx)) return;
  const type = typeOf(ctx);
  if (types.some(one => one.test(type))) return;
  const detail =
    type === '' ? 'the content type is missing' : `the content type "${type}" is not ${name}`;
  throw new RequestProblem(
    'wrongContentType',
    detail,
    `Send it as ${name}: ${curlLine(ctx, curlFlags)}`,
  );
}

/** The type of the body, without what follows a semicolon. */
export function typeOf(ctx: Exchange): string {
  const header = ctx.get('Content-Type');
  const end = header.indexOf(';');
  return (end < 0 ? header : header.slice(0, end)).trim().toLowerCase();
}

/** The request as it would have worked, to be pasted into a shell. */
function curlLine(ctx: Exchange, flags: string): string {
  const { host = 'localhost' } = ctx.req.headers;
  const url = `http://${host}${ctx.url}`.replaceAll("'", '%27');
  return `curl -X ${ctx.method} '${url}' ${flags}`;
}
