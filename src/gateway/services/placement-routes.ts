import { servicesGroup } from '../../api/routes/services.ts';
import { noPolicyChange, type Policy } from '../../machines/services/state.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const toPolicyBody = ({ settlesAtMs: _, ...settings }: Policy) => settings;

/** Routes for the placement policy: scoring weights, rebalancing and node failure timeouts. */
export const placementRoutes: readonly Route[] = [
  route(servicesGroup, 'GET /v1/placement', async (ctx, { client }, { query, deadlineMs }) => {
    const { answer, view } = await client.query('services.nodes', {}, query, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = toPolicyBody(answer.policy);
  }),
  route(
    servicesGroup,
    'PATCH /v1/placement',
    async (ctx, context, { body: { weights, balancing, ...timeouts }, ...options }) => {
      const change = {
        ...noPolicyChange,
        ...timeouts,
        weights: { ...noPolicyChange.weights, ...weights },
        balancing: { ...noPolicyChange.balancing, ...balancing },
      };
      const operation = { op: 'services.configure', change, by: ctx.ip } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { ...toPolicyBody(answer.policy), leader };
    },
  ),
];
