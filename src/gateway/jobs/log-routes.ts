import { z } from 'zod';
import { existingJobIdSchema } from '../../api/jobs/job-fields.ts';
import {
  appendLogSchema,
  requireLogged,
  toLogBody,
  toLogOperation,
} from '../../api/jobs/job-log.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const path = '/v1/jobs/:id/logs';
const params = z.strictObject({ id: existingJobIdSchema });

const appendRoute = route({
  method: 'post',
  path,
  permission: 'queues:work',
  params,
  body: jsonBody(appendLogSchema, '{"token":9,"lines":["started"]}', { isLarge: true }),
  isWrite: true,
  retryHint: 'Without an Idempotency-Key, a retry can append the lines twice.',
  async handle(ctx, context, { params: { id }, body: { token, lines }, ...options }) {
    const operation = toLogOperation(id, token, lines);
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { id, total: requireLogged(id, answer), leader };
  },
});

const readRoute = route({
  method: 'get',
  path,
  permission: 'queues:read',
  params,
  query: z.strictObject(readOptionFields).superRefine(checkReadOptions),
  async handle(ctx, { client }, { params: { id }, query, deadlineMs }) {
    const { answer, view } = await client.query('jobs.logs', { id }, query, deadlineMs);
    ctx.body = toLogBody(id, answer);
    setReadHeaders(ctx, view);
  },
});

/** Routes that write and read a job's log. */
export const jobLogRoutes: readonly Route[] = [appendRoute, readRoute];
