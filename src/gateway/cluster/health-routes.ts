import { addConditions, fetchClusterView } from '../../client/cluster/cluster-view.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { type Route, route } from '../http/route.ts';
import { assertReady } from './readiness.ts';

/** Liveness probe, readiness probe and Prometheus metrics. */
export const healthRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: '/livez',
    permission: 'public',
    handle(ctx) {
      ctx.body = { status: 'alive' };
    },
  }),
  route({ method: 'get', path: '/readyz', permission: 'public', handle: showReadiness }),
  route({
    method: 'get',
    path: '/metrics',
    permission: 'cluster:monitor',
    async handle(ctx, { client, metrics, conditions }) {
      const view = await fetchClusterView(client, { wantsQueues: true });
      metrics.observeCluster(addConditions(view, conditions.list()));
      ctx.type = metrics.contentType;
      ctx.body = await metrics.text();
    },
  }),
];

/**
 * Reports readiness, using the same health assessment as `/v1/cluster`. It leaves out other
 * non-voters, which cannot affect it, so that probing every gateway does not cost n² requests.
 */
async function showReadiness(
  ctx: Exchange,
  { gatewayClient, ownServer, conditions }: GatewayContext,
): Promise<void> {
  const view = await fetchClusterView(
    gatewayClient,
    {},
    ({ id, isNonVoter }) => isNonVoter !== true || id === ownServer,
  );
  assertReady(view, ownServer);
  const { health, reason, survives, leader } = addConditions(view, conditions.list());
  ctx.body = { status: 'ready', health, reason, survives, leader };
}
