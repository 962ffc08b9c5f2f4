import type { z } from 'zod';
import { type decisionsQuery, servicesGroup } from '../../api/routes/services.ts';
import { getAvailability, toDecisionBody, toNodeBody } from '../../api/services/deployment-body.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const stateByAction = { drain: 'draining', cordon: 'cordoned', uncordon: 'open' } as const;
const nodeActionRoutes = (Object.keys(stateByAction) as (keyof typeof stateByAction)[]).map(
  action =>
    route(
      servicesGroup,
      `POST /v1/nodes/{node}/${action}`,
      async (ctx, context, { params: { node }, query: { by = ctx.ip }, ...options }) => {
        const operation = { op: 'services.mark', node, as: stateByAction[action], by } as const;
        const { leader } = await runOperation(ctx, context, operation, options);
        ctx.body = { node, state: stateByAction[action], leader };
      },
    ),
);

/** Responds with the placement decisions for one deployment or for all of them. */
async function sendDecisions(
  ctx: Exchange,
  { client }: RouteContext,
  deployment: string | undefined,
  {
    query,
    deadlineMs,
  }: { readonly query: z.output<typeof decisionsQuery>; readonly deadlineMs: number },
): Promise<void> {
  const { instance, limit, ...readOptions } = query;
  const args = { deployment, instance, limit };
  const { answer, view } = await client.query('services.decisions', args, readOptions, deadlineMs);
  setReadHeaders(ctx, view);
  ctx.body = { placements: answer.decisions.map(toDecisionBody) };
}

/** Routes to list, cordon and drain nodes and to inspect placement decisions. */
export const nodeRoutes: readonly Route[] = [
  route(servicesGroup, 'GET /v1/nodes', async (ctx, { client }, { query, deadlineMs }) => {
    const [{ answer, view }, instancesRead] = await Promise.all([
      client.query('services.nodes', {}, query, deadlineMs),
      client.query('services.instances', { node: undefined }, query, deadlineMs),
    ]);
    setReadHeaders(ctx, view);
    const { instances } = instancesRead.answer;
    const nodes = answer.nodes.map(node => ({
      ...toNodeBody(node, instances, answer.policy),
      availability: getAvailability(node),
    }));
    ctx.body = { nodes };
  }),
  ...nodeActionRoutes,

  route(servicesGroup, 'GET /v1/placements', (ctx, context, args) =>
    sendDecisions(ctx, context, undefined, args),
  ),

  route(servicesGroup, 'GET /v1/placements/{name}', (ctx, context, { params: { name }, ...args }) =>
    sendDecisions(ctx, context, name, args),
  ),
];
