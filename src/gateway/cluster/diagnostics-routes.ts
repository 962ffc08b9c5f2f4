import { toDiagnosticsBody } from '../../api/cluster/diagnostics-body.ts';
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
  route({
    method: 'get',
    path: '/v1/diagnostics',
    permission: 'cluster:monitor',
    async handle(ctx, context) {
      ctx.body = await diagnose(context);
    },
  }),
];
