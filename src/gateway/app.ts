import type { RequestListener } from 'node:http';
import Router from '@koa/router';
import Koa from 'koa';
import type { GatewayContext } from './http/context.ts';
import { quickDoor } from './http/fast-path.ts';
import { refuseUnknownPath } from './http/not-found.ts';
import { addRoutes, type Route } from './http/route.ts';
import { serveRequest } from './http/serve-request.ts';
import * as listed from './routes.ts';

const takesAnyPath = ({ path }: Route): number => (path.includes('*') ? 1 : 0);

/** Everything that the client server answers; any key comes last, or it would be all of them. */
export const routes: readonly Route[] = Object.values(listed)
  .flat()
  .sort((a, b) => takesAnyPath(a) - takesAnyPath(b));

/** The door for people, without a socket. */
export function createApp(context: GatewayContext): RequestListener {
  const isQuick = quickDoor(routes, context);
  const handle = createKoaApp(context);
  return (request, response) => {
    request.url = withoutHost(request.url);
    if (!isQuick(request, response)) handle(request, response);
  };
}

/** Proxies send whole addresses (RFC 9112 §3.2.2): `http://host/path` asks for `/path`. */
function withoutHost(url = '/'): string {
  if (url.startsWith('/')) return url;
  const path = url.replace(/^https?:\/\/[^/?]*/i, '');
  return path.startsWith('/') || path === url ? path : `/${path}`;
}

/** Answers all requests, the quick ones too. */
export function createKoaApp(context: GatewayContext): RequestListener {
  const app = new Koa();
  // A key that is left away must not stand for the list of all.
  const router = new Router({ strict: true });
  addRoutes(router, routes, context);
  const findRoute = router.routes();
  app.use((ctx, next) =>
    serveRequest(ctx as never, context, {
      run: () => findRoute(ctx as never, next),
      routeName: () => (ctx as { _matchedRoute?: string })._matchedRoute ?? 'none',
    }),
  );
  app.use(ctx => refuseUnknownPath(ctx, router.stack));
  // Broken sockets are the clients' affair.
  app.silent = true;
  const handle = app.callback();
  return (request, response) => {
    handle(request, response).catch((error: Error) => context.onError('', error));
  };
}
