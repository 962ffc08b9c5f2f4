import type { IncomingMessage, ServerResponse } from 'node:http';
import type { GatewayContext } from './context.ts';
import { QuickExchange } from './fast-exchange.ts';
import type { Route } from './route.ts';
import { serveRequest } from './serve-request.ts';

/*
 * The fast path serves high-volume routes without Koa, whose overhead dominates small requests. It
 * runs the same route handlers. Other routes and unusual URLs fall back to Koa.
 */

/** The routes on the fast path. A path may have one parameter, at its end. */
const quickRoutes: readonly string[] = [
  'post /put_all',
  'post /put_key',
  'get /v1/kv/*key',
  'put /v1/kv/*key',
  'post /v1/txn',
  'post /v1/jobs',
];
/** Printable ASCII without `#`: URLs that Koa and the fast path parse identically. */
const plainUrl = /^\/[\x21\x22\x24-\x7e]*$/;

type Found = { readonly route: Route; readonly captures: readonly string[] };

/** Creates a handler that serves a fast-path request, or returns false and leaves it untouched. */
export function quickDoor(
  routes: readonly Route[],
  context: GatewayContext,
): (request: IncomingMessage, response: ServerResponse) => boolean {
  const find = finderOf(routes);
  return (request, response) => {
    const found = find(request);
    if (found === undefined) return false;
    const exchange = new QuickExchange(request, response, found.captures);
    serveRequest(exchange, context, {
      run: () => found.route.run(exchange, context),
      routeName: () => found.route.path,
    })
      .then(() => exchange.end())
      .catch((error: Error) => {
        context.onError(exchange.state.requestId, error);
        response.destroy();
      });
    return true;
  };
}

/** Creates a matcher for the fast-path routes. Every match must agree with Koa's router. */
export function finderOf(
  routes: readonly Route[],
): (request: Pick<IncomingMessage, 'method' | 'url'>) => Found | undefined {
  const chosen = routes.filter(({ method, path }) => quickRoutes.includes(`${method} ${path}`));
  const patterns = chosen.map(route => {
    const [start = '', name] = route.path.split('*');
    return { route, method: route.method.toUpperCase(), start, hasName: name !== undefined };
  });
  return ({ method, url = '' }) => {
    const found = patterns.find(
      one => one.method === method && (one.hasName ? url.startsWith(one.start) : url === one.start),
    );
    if (found === undefined) return undefined;
    const { route, start, hasName } = found;
    if (!hasName) return { route, captures: [] };
    const queryAt = url.indexOf('?');
    const name = url.slice(start.length, queryAt < 0 ? url.length : queryAt);
    return name !== '' && plainUrl.test(url) ? { route, captures: [name] } : undefined;
  };
}
