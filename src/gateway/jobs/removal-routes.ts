import { requireRemoved, toCleanBody, toCleanOperation } from '../../api/jobs/removal.ts';
import { jobsGroup } from '../../api/routes/jobs.ts';
import { queuesGroup } from '../../api/routes/queues.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes that remove jobs and deduplication IDs. */
export const jobRemovalRoutes: readonly Route[] = [
  route(
    jobsGroup,
    'POST /v1/jobs/{id}/remove',
    async (ctx, context, { params: { id }, ...options }) => {
      const { answer, leader } = await runOperation(
        ctx,
        context,
        { op: 'jobs.delete', id },
        options,
      );
      requireRemoved(id, answer);
      ctx.body = { id, leader };
    },
  ),
  route(
    queuesGroup,
    'POST /v1/queues/{queue}/clean',
    async (ctx, context, { params: { queue }, body, ...options }) => {
      const operation = toCleanOperation(queue, body);
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { ...toCleanBody(answer), leader };
    },
  ),
  route(
    queuesGroup,
    'DELETE /v1/queues/{queue}/deduplication/{id}',
    async (ctx, context, { params, ...options }) => {
      const operation = { op: 'jobs.releaseDeduplication', ...params } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { released: answer.wasHeld, leader };
    },
  ),
];
