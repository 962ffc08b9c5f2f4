import { z } from 'zod';
import { wholeFrom } from '../../api/jobs/job-fields.ts';
import { levelMax } from '../../common/types.ts';
import { noPolicyChange, type Policy } from '../../machines/services/state.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { operate } from '../http/transact.ts';
import { checkReadDemand, readDemandFields } from '../kv/key-parameters.ts';

const path = '/v1/placement';
const dayMs = 24 * 60 * 60 * 1000;
const spanMs = wholeFrom(100, dayMs);
const weight = wholeFrom(0, 1000);

const settingsIn = ({ settlesAtMs: _, ...settings }: Policy): object => settings;

const show = route({
  method: 'get',
  path,
  query: z.strictObject(readDemandFields).superRefine(checkReadDemand),
  async answer(ctx, { client }, { query, deadlineMs }) {
    const { answer, view } = await client.query('services.nodes', {}, query, deadlineMs);
    describeRead(ctx, view);
    ctx.body = settingsIn(answer.policy);
  },
});

const change = route({
  method: 'patch',
  path,
  body: jsonBody(
    z.strictObject({
      fenceMs: spanMs.optional(),
      graceMs: spanMs.optional(),
      weights: z
        .strictObject({ level: weight, recent: weight, same: weight })
        .partial()
        .default({}),
      balancing: z
        .strictObject({
          levels: wholeFrom(0, levelMax),
          afterMs: wholeFrom(0, dayMs),
          quietMs: wholeFrom(0, dayMs),
        })
        .partial()
        .default({}),
    }),
    '{"graceMs":20000,"weights":{"same":50}}',
  ),
  isWrite: true,
  ifUnknown: 'Check GET /v1/placement. The request is safe to retry.',
  async answer(ctx, context, { body: { weights, balancing, ...spans }, ...sending }) {
    const change = {
      ...{ ...noPolicyChange, ...spans },
      weights: { ...noPolicyChange.weights, ...weights },
      balancing: { ...noPolicyChange.balancing, ...balancing },
    };
    const operation = { op: 'services.configure', change, by: ctx.ip } as const;
    const { answer, leader } = await operate(ctx, context, operation, sending);
    ctx.body = { ...settingsIn(answer.policy), leader };
  },
});

/** Routes for the placement policy: scoring weights, rebalancing and node failure timeouts. */
export const placementRoutes: readonly Route[] = [show, change];
