import { z } from 'zod';
import { deduplicationId } from '../../api/jobs/deduplication.ts';
import { existingJobIdSchema, queueNameSchema } from '../../api/jobs/job-fields.ts';
import {
  cleanSchema,
  requireRemoved,
  toCleanBody,
  toCleanOperation,
} from '../../api/jobs/removal.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const removeRoute = route({
  method: 'post',
  path: '/v1/jobs/:id/remove',
  permission: 'queues:manage',
  params: z.strictObject({ id: existingJobIdSchema }),
  isWrite: true,
  retryHint: 'Retry the request. A 404 means that the job is already removed.',
  async handle(ctx, context, { params: { id }, ...options }) {
    const { answer, leader } = await runOperation(ctx, context, { op: 'jobs.delete', id }, options);
    requireRemoved(id, answer);
    ctx.body = { id, leader };
  },
});

const cleanRoute = route({
  method: 'post',
  path: '/v1/queues/:queue/clean',
  permission: 'queues:manage',
  params: z.strictObject({ queue: queueNameSchema }),
  body: jsonBody(cleanSchema, '{"state":"done","olderThanMs":3600000}'),
  isWrite: true,
  retryHint: 'Without an Idempotency-Key, a retry can remove up to "limit" further jobs.',
  async handle(ctx, context, { params: { queue }, body, ...options }) {
    const operation = toCleanOperation(queue, body);
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { ...toCleanBody(answer), leader };
  },
});

const releaseRoute = route({
  method: 'delete',
  path: '/v1/queues/:queue/deduplication/:id',
  permission: 'queues:manage',
  params: z.strictObject({ queue: queueNameSchema, id: deduplicationId }),
  isWrite: true,
  retryHint: 'The request is safe to retry.',
  async handle(ctx, context, { params, ...options }) {
    const operation = { op: 'jobs.releaseDeduplication', ...params } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { released: answer.wasHeld, leader };
  },
});

/** Routes that remove jobs and deduplication IDs. */
export const jobRemovalRoutes: readonly Route[] = [removeRoute, cleanRoute, releaseRoute];
