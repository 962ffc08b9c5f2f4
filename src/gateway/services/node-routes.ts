import { z } from 'zod';
import { pageLimitParam } from '../../api/core/fields.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { getAvailability, toDecisionBody, toNodeBody } from '../../api/services/deployment-body.ts';
import { deploymentName, instanceName, serviceName } from '../../api/services/deployment-fields.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { authorQuery } from './author-query.ts';

const listNodesRoute = route({
  method: 'get',
  path: '/v1/nodes',
  permission: 'services:read',
  query: z.strictObject(readOptionFields).superRefine(checkReadOptions),
  async handle(ctx, { client }, { query, deadlineMs }) {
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
  },
});

const stateByAction = { drain: 'draining', cordon: 'cordoned', uncordon: 'open' } as const;
const nodeActionRoutes = (Object.keys(stateByAction) as (keyof typeof stateByAction)[]).map(
  action =>
    route({
      method: 'post',
      path: `/v1/nodes/:node/${action}`,
      permission: 'cluster:admin',
      params: z.strictObject({ node: serviceName }),
      query: authorQuery,
      isWrite: true,
      retryHint: 'Check GET /v1/nodes. The request is safe to retry.',
      async handle(ctx, context, { params: { node }, query: { by = ctx.ip }, ...options }) {
        const operation = { op: 'services.mark', node, as: stateByAction[action], by } as const;
        const { leader } = await runOperation(ctx, context, operation, options);
        ctx.body = { node, state: stateByAction[action], leader };
      },
    }),
);

const decisionsQuery = z
  .strictObject({
    instance: instanceName.optional(),
    limit: pageLimitParam(),
    ...readOptionFields,
  })
  .superRefine(checkReadOptions);

/** Responds with the placement decisions for one deployment or for all of them. */
async function sendDecisions(
  ctx: Exchange,
  { client }: GatewayContext,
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

const placementsRoute = route({
  method: 'get',
  path: '/v1/placements',
  permission: 'services:read',
  query: decisionsQuery,
  handle: (ctx, context, args) => sendDecisions(ctx, context, undefined, args),
});

const deploymentPlacementsRoute = route({
  method: 'get',
  path: '/v1/placements/:name',
  permission: 'services:read',
  params: z.strictObject({ name: deploymentName }),
  query: decisionsQuery,
  handle: (ctx, context, { params: { name }, ...args }) => sendDecisions(ctx, context, name, args),
});

/** Routes to list, cordon and drain nodes and to inspect placement decisions. */
export const nodeRoutes: readonly Route[] = [
  listNodesRoute,
  ...nodeActionRoutes,
  placementsRoute,
  deploymentPlacementsRoute,
];
