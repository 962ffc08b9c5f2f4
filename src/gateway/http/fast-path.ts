import type { IncomingMessage, ServerResponse } from 'node:http';
import type { GatewayContext } from './context.ts';
import { FastExchange } from './fast-exchange.ts';
import type { Route } from './route.ts';
import { serveRequest } from './serve-request.ts';

/*
 * The fast path serves high-volume routes without Koa, whose overhead dominates small requests. It
 * runs the same route handlers. Other routes and unusual URLs fall back to Koa.
 */

/** The routes on the fast path. A path may have one parameter, at its end. */
const fastRoutes: readonly string[] = [
  'post /put_all',
  'post /put_key',
  'get /v1/entries',
  'get /v1/kv/*key',
  'put /v1/kv/*key',
  'post /v1/txn',
  'post /v1/calls',
  'post /v1/jobs',
  'post /v1/bullmq/write',
];
/** Printable ASCII without `#`: URLs that Koa and the fast path parse identically. */
const plainUrlPattern = /^\/[\x21\x22\x24-\x7e]*$/;

type RouteMatch = { readonly route: Route; readonly captures: readonly string[] };

/** Creates a handler that serves a fast-path request, or returns false and leaves it untouched. */
export function createFastPath(
  routes: readonly Route[],
  context: GatewayContext,
): (request: IncomingMessage, response: ServerResponse) => boolean {
  const matchRoute = createRouteMatcher(routes);
  return (request, response) => {
    const match = matchRoute(request);
    if (match === undefined) return false;
    serveFast(request, response, match, context);
    return true;
  };
}

/** Serves a request without Koa. */
export function serveFast(
  request: IncomingMessage,
  response: ServerResponse,
  { route, captures }: RouteMatch,
  context: GatewayContext,
): void {
  const exchange = new FastExchange(request, response, captures);
  serveRequest(exchange, context, {
    run: () => route.run(exchange, context),
    routeName: () => route.path,
  })
    .then(() => exchange.end())
    .catch((error: Error) => {
      context.onError(exchange.state.requestId, error);
      response.destroy();
    });
}

/** Creates a matcher for the fast-path routes. Every match must agree with Koa's router. */
export function createRouteMatcher(
  routes: readonly Route[],
): (request: Pick<IncomingMessage, 'method' | 'url'>) => RouteMatch | undefined {
  const fastPathRoutes = routes.filter(({ method, path }) =>
    fastRoutes.includes(`${method} ${path}`),
  );
  const patterns = fastPathRoutes.map(route => {
    const [start = '', name] = route.path.split('*');
    return { route, method: route.method.toUpperCase(), start, hasName: name !== undefined };
  });
  return ({ method, url = '' }) => {
    const queryStart = url.indexOf('?');
    const path = queryStart < 0 ? url : url.slice(0, queryStart);
    const match = patterns.find(
      pattern =>
        pattern.method === method &&
        (pattern.hasName ? path.startsWith(pattern.start) : path === pattern.start),
    );
    if (match === undefined || !plainUrlPattern.test(url)) return undefined;
    const { route, start, hasName } = match;
    if (!hasName) return { route, captures: [] };
    const name = path.slice(start.length);
    return name === '' ? undefined : { route, captures: [name] };
  };
}
