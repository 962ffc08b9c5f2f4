import type { IncomingMessage, ServerResponse } from 'node:http';
import type { GatewayContext } from './context.ts';
import { QuickExchange } from './fast-exchange.ts';
import type { Route } from './route.ts';
import { serveRequest } from './serve-request.ts';

/*
 * Requests that come by the thousand go past Koa, which costs more than all the rest of a small
 * one: the same routes answer them, over Node.js alone. Everything else is left to Koa, and so is
 * whatever is odd about a request.
 */

/** By method and path, each with a name at its end or none. */
const quickRoutes: readonly string[] = [
  'post /put_all',
  'post /put_key',
  'get /v1/kv/*key',
  'put /v1/kv/*key',
  'post /v1/txn',
  'post /v1/jobs',
];
/** Nothing that two readers of addresses could read in two ways. */
const plainUrl = /^\/[\x21\x22\x24-\x7e]*$/;

type Found = { readonly route: Route; readonly captures: readonly string[] };

/** Begins to serve a request, or returns false and has not touched it. */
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

/** The route that Koa's router would find, too. */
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
