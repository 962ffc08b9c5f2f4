import { z } from 'zod';
import { pageLimitParam } from '../../api/core/fields.ts';
import { queueNameSchema } from '../../api/jobs/job-fields.ts';
import { scheduleNotFound } from '../../api/jobs/job-problems.ts';
import { serializeSchedule } from '../../api/jobs/schedule-body.ts';
import {
  scheduleNameSchema,
  scheduleSchema,
  toPutSchedule,
} from '../../api/jobs/schedule-fields.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { mapInSteps } from '../../common/steps.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const schedulesPath = '/v1/schedules';
const schedulePath = `${schedulesPath}/:id`;
const scheduleParamsSchema = z.strictObject({ id: scheduleNameSchema });

const putScheduleRoute = route({
  method: 'put',
  path: schedulePath,
  permission: 'queues:manage',
  params: scheduleParamsSchema,
  body: jsonBody(scheduleSchema, '{"cron":"0 8 * * *","payload":{"report":"daily"}}', {
    isLarge: true,
  }),
  isWrite: true,
  retryHint: 'The request is safe to retry: it replaces the schedule with the same ID.',
  async handle(ctx, context, { params: { id }, body, bytes, ...options }) {
    const operation = toPutSchedule(id, body, bytes);
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.status = answer.isNew ? 201 : 200;
    ctx.body = { id, leader };
  },
});

const getScheduleRoute = route({
  method: 'get',
  path: schedulePath,
  permission: 'queues:read',
  params: scheduleParamsSchema,
  query: z.strictObject(readOptionFields).superRefine(checkReadOptions),
  async handle(ctx, { client }, { params: { id }, query, deadlineMs }) {
    const { answer, view } = await client.query('schedules.get', { id }, query, deadlineMs);
    if (answer.found === undefined) throw scheduleNotFound(id);
    setReadHeaders(ctx, view);
    ctx.type = 'application/json';
    ctx.body = serializeSchedule(answer.found);
  },
});

/** Computing a schedule's next time can take as long as parsing this much JSON. */
const scheduleWorkBytes = 8192;

const listSchedulesRoute = route({
  method: 'get',
  path: schedulesPath,
  permission: 'queues:read',
  query: z
    .strictObject({
      queue: queueNameSchema.optional(),
      start: scheduleNameSchema.optional(),
      limit: pageLimitParam(),
      ...readOptionFields,
    })
    .superRefine(checkReadOptions),
  async handle(ctx, { client }, { query: { queue, start, limit, ...readOptions }, deadlineMs }) {
    const args = { start, limit };
    const { answer, view } = await (queue === undefined
      ? client.query('schedules.list', args, readOptions, deadlineMs)
      : client.query('schedules.inQueue', { queue, ...args }, readOptions, deadlineMs));
    setReadHeaders(ctx, view);
    const { schedules, count, next = null } = answer;
    const sizeBytes = schedules.length * scheduleWorkBytes;
    const texts = await computeInSlices(ctx, sizeBytes, mapInSteps(schedules, serializeSchedule));
    ctx.type = 'application/json';
    ctx.body = `{"schedules":[${texts.join(',')}],"count":${count},"next":${JSON.stringify(next)}}`;
  },
});

const removeScheduleRoute = route({
  method: 'delete',
  path: schedulePath,
  permission: 'queues:manage',
  params: scheduleParamsSchema,
  isWrite: true,
  retryHint: 'Retry the request. A 404 means that the schedule is already deleted.',
  async handle(ctx, context, { params: { id }, ...options }) {
    const operation = { op: 'schedules.remove', id } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    if (!answer.wasThere) throw scheduleNotFound(id);
    ctx.body = { id, leader };
  },
});

/** Routes for schedules, which create recurring jobs. */
export const scheduleRoutes: readonly Route[] = [
  putScheduleRoute,
  listSchedulesRoute,
  getScheduleRoute,
  removeScheduleRoute,
];
