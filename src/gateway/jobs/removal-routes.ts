import { requireRemoved } from '../../api/jobs/removal.ts';
import { jobsGroup } from '../../api/routes/jobs.ts';
import { queuesGroup } from '../../api/routes/queues.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { cleanJobPage } from '../../requests/jobs/bulk-actions.ts';
import type { Execute } from '../../requests/jobs/calls.ts';
import { rejectForeignJob } from '../../requests/jobs/owners.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation, transact } from '../http/transact.ts';
import { createLeaseQuery } from './lease-query.ts';

/** Routes that remove jobs and deduplication IDs. */
export const jobRemovalRoutes: readonly Route[] = [
  route(
    jobsGroup,
    'POST /v1/jobs/{id}/remove',
    async (ctx, context, { params: { id }, query, ...options }) => {
      await rejectForeignJob(createLeaseQuery(context, options.deadlineMs), id, query.queue);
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
      let leader = '';
      const execute: Execute = async operation => {
        const applied = await transact(ctx, context, singleOperation(operation), options);
        ({ leader } = applied);
        return applied.answers[0];
      };
      ctx.body = { ...(await cleanJobPage(execute, queue, body)), leader };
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
