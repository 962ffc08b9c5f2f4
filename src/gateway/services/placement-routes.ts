import { z } from 'zod';
import { integerBetween } from '../../api/jobs/job-fields.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { loadLevelMax } from '../../common/types.ts';
import { noPolicyChange, type Policy } from '../../machines/services/state.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const path = '/v1/placement';
const dayMs = 24 * 60 * 60 * 1000;
const durationMs = integerBetween(100, dayMs);
const weight = integerBetween(0, 1000);

const toPolicyBody = ({ settlesAtMs: _, ...settings }: Policy): object => settings;

const getRoute = route({
  method: 'get',
  path,
  permission: 'services:read',
  query: z.strictObject(readOptionFields).superRefine(checkReadOptions),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { answer, view } = await client.query('services.nodes', {}, query, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = toPolicyBody(answer.policy);
  },
});

const change = route({
  method: 'patch',
  path,
  permission: 'cluster:admin',
  body: jsonBody(
    z.strictObject({
      fenceMs: durationMs.optional(),
      graceMs: durationMs.optional(),
      weights: z
        .strictObject({ level: weight, recent: weight, same: weight })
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
      ...{ ...noPolicyChange, ...timeouts },
      weights: { ...noPolicyChange.weights, ...weights },
      balancing: { ...noPolicyChange.balancing, ...balancing },
    };
    const operation = { op: 'services.configure', change, by: ctx.ip } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { ...toPolicyBody(answer.policy), leader };
  },
});

/** Routes for the placement policy: scoring weights, rebalancing and node failure timeouts. */
export const placementRoutes: readonly Route[] = [getRoute, change];
