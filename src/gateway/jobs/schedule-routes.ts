import { scheduleNotFound } from '../../api/jobs/job-problems.ts';
import { serializeSchedule } from '../../api/jobs/schedule-body.ts';
import { toPutSchedule } from '../../api/jobs/schedule-fields.ts';
import { queuesGroup } from '../../api/routes/queues.ts';
import { mapInSteps } from '../../common/steps.ts';
import { rejectForeignSchedule, rejectTakenScheduleId } from '../../requests/jobs/owners.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { createLeaseQuery } from './lease-query.ts';

/** Computing a schedule's next time can take as long as parsing this much JSON. */
const scheduleWorkBytes = 8192;

/** Routes for schedules, which create recurring jobs. */
export const scheduleRoutes: readonly Route[] = [
  route(
    queuesGroup,
    'PUT /v1/schedules/{id}',
    async (ctx, context, { params: { id }, body, bytes, ...options }) => {
      const operation = toPutSchedule(id, body, bytes);
      await rejectTakenScheduleId(
        createLeaseQuery(context, options.deadlineMs),
        id,
        operation.queue,
      );
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.status = answer.isNew ? 201 : 200;
      ctx.body = { id, leader };
    },
  ),

  route(
    queuesGroup,
    'GET /v1/schedules',
    async (ctx, { client }, { query: { queue, start, limit, ...readOptions }, deadlineMs }) => {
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
  ),

  route(
    queuesGroup,
    'GET /v1/schedules/{id}',
    async (ctx, { client }, { params: { id }, query, deadlineMs }) => {
      const { answer, view } = await client.query('schedules.get', { id }, query, deadlineMs);
      if (answer.found === undefined) throw scheduleNotFound(id);
      setReadHeaders(ctx, view);
      ctx.type = 'application/json';
      ctx.body = serializeSchedule(answer.found);
    },
  ),

  route(
    queuesGroup,
    'DELETE /v1/schedules/{id}',
    async (ctx, context, { params: { id }, query, ...options }) => {
      await rejectForeignSchedule(createLeaseQuery(context, options.deadlineMs), id, query.queue);
      const operation = { op: 'schedules.remove', id } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      if (!answer.wasThere) throw scheduleNotFound(id);
      ctx.body = { id, leader };
    },
  ),
];
