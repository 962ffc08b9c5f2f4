import { toDiagnosticsBody } from '../../api/cluster/diagnostics-body.ts';
import { addConditions } from '../../client/cluster/cluster-view.ts';
import { collectEvidence } from '../../client/cluster/diagnosis/collect-evidence.ts';
import { type Route, route } from '../http/route.ts';

/** Probes the cluster and reports each problem with its remedy. */
export const diagnosticsRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: '/v1/diagnostics',
    permission: 'cluster:monitor',
    async handle(ctx, { client, conditions }) {
      const { view, evidence } = await collectEvidence(client, 'the gateway');
      ctx.body = toDiagnosticsBody(addConditions(view, conditions.list()), evidence);
    },
  }),
];
