import { z } from 'zod';
import { pageLimit } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { scheduleText } from '../../api/jobs/schedule-body.ts';
import { putScheduleOf, scheduleName, scheduleShape } from '../../api/jobs/schedule-fields.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { operate } from '../http/transact.ts';
import { checkReadDemand, readDemandFields } from '../kv/key-parameters.ts';

const path = '/v1/schedules';
const onePath = `${path}/:id`;
const params = z.strictObject({ id: scheduleName });

const put = route({
  method: 'put',
  path: onePath,
  params,
  body: jsonBody(scheduleShape, '{"cron":"0 8 * * *","payload":{"report":"daily"}}', {
    isLarge: true,
  }),
  isWrite: true,
  ifUnknown: 'The request is safe to retry: it replaces the schedule with the same ID.',
  async answer(ctx, context, { params: { id }, body, bytes, ...sending }) {
    const operation = putScheduleOf(id, body, bytes);
    const { answer, leader } = await operate(ctx, context, operation, sending);
    ctx.status = answer.isNew ? 201 : 200;
    ctx.body = { id, leader };
  },
});

const show = route({
  method: 'get',
  path: onePath,
  params,
  query: z.strictObject(readDemandFields).superRefine(checkReadDemand),
  async answer(ctx, { client }, { params: { id }, query, deadlineMs }) {
    const { answer, view } = await client.query('schedules.get', { id }, query, deadlineMs);
    if (answer.found === undefined) throw scheduleNotFound(id);
    describeRead(ctx, view);
    ctx.type = 'application/json';
    ctx.body = scheduleText(answer.found);
  },
});

const list = route({
  method: 'get',
  path,
  query: z
    .strictObject({
      start: scheduleName.optional(),
      limit: pageLimit(),
      ...readDemandFields,
    })
    .superRefine(checkReadDemand),
  async answer(ctx, { client }, { query: { start, limit, ...demand }, deadlineMs }) {
    const asked = { start, limit };
    const { answer, view } = await client.query('schedules.list', asked, demand, deadlineMs);
    describeRead(ctx, view);
    const { schedules, count, next = null } = answer;
    const texts = schedules.map(scheduleText).join(',');
    ctx.type = 'application/json';
    ctx.body = `{"schedules":[${texts}],"count":${count},"next":${JSON.stringify(next)}}`;
  },
});

const remove = route({
  method: 'delete',
  path: onePath,
  params,
  isWrite: true,
  ifUnknown: 'Retry the request. A 404 means that the schedule is already deleted.',
  async answer(ctx, context, { params: { id }, ...sending }) {
    const operation = { op: 'schedules.remove', id } as const;
    const { answer, leader } = await operate(ctx, context, operation, sending);
    if (!answer.wasThere) throw scheduleNotFound(id);
    ctx.body = { id, leader };
  },
});

const scheduleNotFound = (id: string): RequestProblem =>
  new RequestProblem(
    'scheduleNotFound',
    `there is no schedule ${JSON.stringify(id)}`,
    'List the schedules with GET /v1/schedules.',
  );

/** Routes for schedules, which create recurring jobs. */
export const scheduleRoutes: readonly Route[] = [put, list, show, remove];
