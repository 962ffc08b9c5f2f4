import { clusterGroup } from '../../api/routes/cluster.ts';
import { addConditions, fetchClusterView } from '../../client/cluster/cluster-view.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import type { GatewayContext } from '../http/context.ts';
import { readServiceHealth } from '../http/metrics/service-metrics.ts';
import { setRoleHeader } from '../http/role-header.ts';
import { gatewayRoute, type Route, route } from '../http/route.ts';
import { checkReadiness } from './readiness.ts';
import { shareReport, statusRunsMax } from './shared-report.ts';

/** Liveness probe, readiness probe and Prometheus metrics. */
export const healthRoutes: readonly Route[] = [
  route(clusterGroup, 'GET /livez', (ctx, context) => {
    setRoleHeader(ctx, context);
    ctx.body = { status: 'alive' };
  }),
  route(clusterGroup, 'GET /readyz', async (ctx, context) => {
    ctx.body = await reportReadiness(context);
  }),
  gatewayRoute(clusterGroup, 'GET /metrics', async (ctx, context) => {
    ctx.body = await scrape(context);
    ctx.type = context.metrics.contentType;
  }),
];

/** One at a time, because a scrape fills the gateway's registry. */
const scrape = shareReport(1, async ({ client, metrics, conditions }: GatewayContext) => {
  const view = addConditions(
    await fetchClusterView(client, { wantsQueues: true }),
    conditions.list(),
  );
  await scheduler.run('metrics', metrics.observeCluster(view));
  await scheduler.run('metrics', metrics.services.observe(await readServiceHealth(client, view)));
  await Promise.all([metrics.consumers, metrics.retention].map(part => part.refresh(client, view)));
  return Buffer.from(await metrics.text());
});

const reportReadiness = shareReport(statusRunsMax, checkReadiness);
