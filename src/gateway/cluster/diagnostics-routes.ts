import { toDiagnosticsBody } from '../../api/cluster/diagnostics-body.ts';
import { clusterGroup } from '../../api/routes/cluster.ts';
import { addConditions } from '../../client/cluster/cluster-view.ts';
import { collectEvidence } from '../../client/cluster/diagnosis/collect-evidence.ts';
import { type Route, route } from '../http/route.ts';
import { shareReport, statusRunsMax } from './shared-report.ts';

const diagnose = shareReport(statusRunsMax, async ({ client, conditions }) => {
  const { view, evidence } = await collectEvidence(client, 'the gateway');
  return toDiagnosticsBody(addConditions(view, conditions.list()), evidence);
});

/** Probes the cluster and reports each problem with its remedy. */
export const diagnosticsRoutes: readonly Route[] = [
  route(clusterGroup, 'GET /v1/diagnostics', async (ctx, context) => {
    ctx.body = await diagnose(context);
  }),
];
