import { z } from 'zod';
import { pageLimit } from '../../api/core/fields.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { describeRead } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { operate } from '../http/transact.ts';
import { checkReadDemand, readDemandFields } from '../kv/key-parameters.ts';
import { decisionBody, nodeBody } from './deployment-body.ts';
import { deploymentName, instanceName, serviceName } from './deployment-fields.ts';

const list = route({
  method: 'get',
  path: '/v1/nodes',
  query: z.strictObject(readDemandFields).superRefine(checkReadDemand),
  async answer(ctx, { client }, { query, deadlineMs }) {
    const [{ answer, view }, running] = await Promise.all([
      client.query('services.nodes', {}, query, deadlineMs),
      client.query('services.instances', { node: undefined }, query, deadlineMs),
    ]);
    describeRead(ctx, view);
    const { instances } = running.answer;
    ctx.body = { nodes: answer.nodes.map(node => nodeBody(node, instances, answer.policy)) };
  },
});

const states = { drain: 'draining', cordon: 'cordoned', uncordon: 'open' } as const;
const marking = (Object.keys(states) as (keyof typeof states)[]).map(word =>
  route({
    method: 'post',
    path: `/v1/nodes/:node/${word}`,
    params: z.strictObject({ node: serviceName }),
    isWrite: true,
    ifUnknown: 'Check GET /v1/nodes. The request is safe to retry.',
    async answer(ctx, context, { params: { node }, ...sending }) {
      const operation = { op: 'services.mark', node, as: states[word], by: ctx.ip } as const;
      const { leader } = await operate(ctx, context, operation, sending);
      ctx.body = { node, state: states[word], leader };
    },
  }),
);

const chosen = z
  .strictObject({
    instance: instanceName.optional(),
    limit: pageLimit(),
    ...readDemandFields,
  })
  .superRefine(checkReadDemand);

/** Responds with the placement decisions for one deployment or for all of them. */
async function answerDecisions(
  ctx: Exchange,
  { client }: GatewayContext,
  deployment: string | undefined,
  { query, deadlineMs }: { readonly query: z.output<typeof chosen>; readonly deadlineMs: number },
): Promise<void> {
  const { instance, limit, ...demand } = query;
  const asked = { deployment, instance, limit };
  const { answer, view } = await client.query('services.decisions', asked, demand, deadlineMs);
  describeRead(ctx, view);
  ctx.body = { placements: answer.decisions.map(decisionBody) };
}

const placements = route({
  method: 'get',
  path: '/v1/placements',
  query: chosen,
  answer: (ctx, context, asked) => answerDecisions(ctx, context, undefined, asked),
});

const placementsOf = route({
  method: 'get',
  path: '/v1/placements/:name',
  params: z.strictObject({ name: deploymentName }),
  query: chosen,
  answer: (ctx, context, { params: { name }, ...asked }) =>
    answerDecisions(ctx, context, name, asked),
});

/** Routes to list, cordon and drain nodes and to inspect placement decisions. */
export const nodeRoutes: readonly Route[] = [list, ...marking, placements, placementsOf];
