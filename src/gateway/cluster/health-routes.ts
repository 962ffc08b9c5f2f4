import { viewCluster } from '../../client/cluster/cluster-view.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { type Route, route } from '../http/route.ts';
import { assertReady } from './readiness.ts';

/** Liveness probe, readiness probe and Prometheus metrics. */
export const healthRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: '/livez',
    answer(ctx) {
      ctx.body = { status: 'alive' };
    },
  }),
  route({ method: 'get', path: '/readyz', answer: showReadiness }),
  route({
    method: 'get',
    path: '/metrics',
    async answer(ctx, { client, metrics }) {
      metrics.observeCluster(await viewCluster(client, { wantsQueues: true }));
      ctx.type = metrics.contentType;
      ctx.body = await metrics.text();
    },
  }),
];

/** Reports readiness, using the same health assessment as `/v1/cluster`. */
async function showReadiness(ctx: Exchange, { client, ownServer }: GatewayContext): Promise<void> {
  const view = await viewCluster(client);
  assertReady(view, ownServer);
  const { health, reason, survives, leader } = view;
  ctx.body = { status: 'ready', health, reason, survives, leader };
}
