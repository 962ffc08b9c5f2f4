import { clusterGroup } from '../../api/routes/cluster.ts';
import { type Route, route } from '../http/route.ts';

/**
 * Creates the route that serves the OpenAPI document. The descriptions are loaded by the first
 * request, so they do not slow the gateway's startup.
 */
export function createOpenApiRoute(getRoutes: () => readonly Route[]): Route {
  let documentBytes: Promise<Buffer> | undefined;
  return route(clusterGroup, 'GET /openapi.json', async ctx => {
    documentBytes ??= import('./document.ts')
      .then(({ buildDocument }) => buildDocument(getRoutes()))
      .then(document => Buffer.from(JSON.stringify(document)));
    ctx.body = await documentBytes;
    ctx.type = 'application/json';
  });
}
