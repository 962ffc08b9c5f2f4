import { z } from 'zod';
import { integerBetween } from '../../api/jobs/job-fields.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { loadLevelMax } from '../../common/types.ts';
import { dayMs } from '../../common/units.ts';
import { noPolicyChange, type Policy } from '../../machines/services/state.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const policyPath = '/v1/placement';
const durationSchema = integerBetween(100, dayMs);
const weightSchema = integerBetween(0, 1000);

const toPolicyBody = ({ settlesAtMs: _, ...settings }: Policy): object => settings;

const getPolicyRoute = route({
  method: 'get',
  path: policyPath,
  permission: 'services:read',
  query: z.strictObject(readOptionFields).superRefine(checkReadOptions),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { answer, view } = await client.query('services.nodes', {}, query, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = toPolicyBody(answer.policy);
  },
});

const updatePolicyRoute = route({
  method: 'patch',
  path: policyPath,
  permission: 'cluster:admin',
  body: jsonBody(
    z.strictObject({
      fenceMs: durationSchema.optional(),
      graceMs: durationSchema.optional(),
      weights: z
        .strictObject({ level: weightSchema, recent: weightSchema, same: weightSchema })
        .partial()
        .default({}),
      balancing: z
        .strictObject({
          levels: integerBetween(0, loadLevelMax),
          afterMs: integerBetween(0, dayMs),
          quietMs: integerBetween(0, dayMs),
        })
        .partial()
        .default({}),
    }),
    '{"graceMs":20000,"weights":{"same":50}}',
  ),
  isWrite: true,
  retryHint: 'Check GET /v1/placement. The request is safe to retry.',
  async handle(ctx, context, { body: { weights, balancing, ...timeouts }, ...options }) {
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
});

/** Routes for the placement policy: scoring weights, rebalancing and node failure timeouts. */
export const placementRoutes: readonly Route[] = [getPolicyRoute, updatePolicyRoute];
