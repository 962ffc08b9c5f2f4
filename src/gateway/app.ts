import type { RequestListener } from 'node:http';
import Router from '@koa/router';
import Koa from 'koa';
import { createCallsRoute } from './calls/route.ts';
import { createCallRunner } from './calls/run-calls.ts';
import { createSocketRoute } from './calls/socket-route.ts';
import type { FaultInjector } from './console/fault-injector.ts';
import { createFaultRoutes } from './console/fault-routes.ts';
import { createPageRoutes, redirectToConsole } from './console/page-routes.ts';
import { identifyCaller } from './http/access.ts';
import type { GatewayContext } from './http/context.ts';
import { createFastPath, serveFast } from './http/fast-path.ts';
import { isUpgrade } from './http/guards/upgrades.ts';
import { rejectUnmatched } from './http/not-found.ts';
import { addRoutes, type Route } from './http/route.ts';
import { serveRequest } from './http/serve-request.ts';
import { createOpenApiRoute } from './openapi/route.ts';
import * as listed from './routes.ts';

const getWildcardRank = ({ path }: Route): number => (path.includes('*') ? 1 : 0);

const featureRoutes = Object.values(listed).flat();
const runCalls = createCallRunner(featureRoutes);

/** All routes of the gateway. Wildcard paths come last so that they do not shadow other routes. */
export const routes: readonly Route[] = [
  featureRoutes,
  createCallsRoute(runCalls),
  createOpenApiRoute(() => routes),
]
  .flat()
  .sort((a, b) => getWildcardRank(a) - getWildcardRank(b));

/**
 * Creates the request listener, which tries the fast path and falls back to Koa. The routes that
 * inject faults exist only if `faults` is given.
 */
export function createApp(context: GatewayContext, faults?: FaultInjector): RequestListener {
  const tryFastPath = createFastPath(routes, context);
  const koaListener = createKoaApp(context, faults);
  const socketMatch = { route: createSocketRoute(runCalls), captures: [] };
  return (request, response) => {
    request.url = stripOrigin(request.url);
    if (isUpgrade(request)) serveFast(request, response, socketMatch, context);
    else if (!tryFastPath(request, response)) koaListener(request, response);
  };
}

/** Reduces the absolute URL sent by a proxy (RFC 9112 §3.2.2) to its path and query. */
function stripOrigin(url = '/'): string {
  if (url.startsWith('/')) return url;
  const path = url.replace(/^https?:\/\/[^/?]*/i, '');
  return path.startsWith('/') || path === url ? path : `/${path}`;
}

/** Creates the Koa listener. It serves every route, including those on the fast path. */
export function createKoaApp(context: GatewayContext, faults?: FaultInjector): RequestListener {
  const app = new Koa();
  // In strict mode, `/v1/kv/` (an empty key) does not match `/v1/kv` (all keys).
  const router = new Router({ strict: true });
  if (faults !== undefined) {
    const faultRoutes = createFaultRoutes(faults);
    // The first match wins, so this document replaces the one without the fault routes.
    const documentRoute = createOpenApiRoute(() => [...routes, ...faultRoutes]);
    addRoutes(router, [documentRoute, ...faultRoutes], context);
  }
  addRoutes(router, routes, context);
  const apiLayers = [...router.stack];
  addRoutes(router, createPageRoutes({ hasFaults: faults !== undefined }), context);
  const routerMiddleware = router.routes();
  app.use((ctx, next) =>
    serveRequest(ctx as never, context, {
      run: () => routerMiddleware(ctx as never, next),
      routeName: () => (ctx as { _matchedRoute?: string })._matchedRoute ?? 'none',
    }),
  );
  app.use(ctx => {
    if (redirectToConsole(ctx as never)) return;
    identifyCaller(ctx as never, context);
    rejectUnmatched(ctx, apiLayers);
  });
  // Koa would otherwise log socket errors caused by clients.
  app.silent = true;
  const koaListener = app.callback();
  return (request, response) => {
    koaListener(request, response).catch((error: Error) => context.onError('', error));
  };
}
