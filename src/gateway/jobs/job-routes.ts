import {
  serializeJob,
  serializeParents,
  toJobSummary,
  toKeptFailures,
} from '../../api/jobs/job-body.ts';
import { formatJobCursor } from '../../api/jobs/job-fields.ts';
import {
  jobNotFoundProblem,
  removedJobProblem,
  requireActionDone,
} from '../../api/jobs/job-problems.ts';
import { jobsGroup } from '../../api/routes/jobs.ts';
import type { AdminAction } from '../../machines/jobs/operations/admin-operations.ts';
import { rejectForeignJob } from '../../requests/jobs/owners.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { addJobs } from './add-jobs.ts';
import { bulkRoute } from './bulk-route.ts';
import { createLeaseQuery } from './lease-query.ts';

function waitUntilFinished(
  ctx: Exchange,
  { jobWaiters, client }: RouteContext,
  id: string,
  waitMs: number,
) {
  const signal = AbortSignal.any([disconnectSignal(ctx, waitMs), AbortSignal.timeout(waitMs)]);
  return jobWaiters.wait(id, signal, client);
}

type ActionQuery = { readonly [Name in 'queue' | 'from' | 'step']?: string | undefined };

/** Creates the route that cancels, retries or promotes a single job. */
const jobActionRoute = (
  key: 'DELETE /v1/jobs/{id}' | `POST /v1/jobs/{id}/${'retry' | 'promote'}`,
  action: Exclude<AdminAction, 'remove'>,
): Route =>
  route(jobsGroup, key, async (ctx, context, { params: { id }, query, ...options }) => {
    const { queue, from, step: name = from }: ActionQuery = query;
    const read = createLeaseQuery(context, options.deadlineMs);
    await rejectForeignJob(read, id, queue);
    if (name !== undefined && action !== 'cancel') {
      const steered = await runOperation(
        ctx,
        context,
        { op: 'jobs.steerStep', action, id, name },
        options,
      );
      ctx.body = { id, state: steered.answer.state, leader: steered.leader };
      return;
    }
    // The read only adds a warning, so the write decides which error the client gets.
    const { found: job } =
      (action === 'retry' && (await read('jobs.get', { id }).catch(() => undefined))) || {};
    const operation = { op: 'jobs.steer', action, ids: [id] } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    const state = requireActionDone(id, action, answer);
    ctx.body = { id, state, ...toKeptFailures(job), leader };
  });

/** Routes to add, inspect, cancel, retry and promote jobs. */
export const jobRoutes: readonly Route[] = [
  route(jobsGroup, 'POST /v1/jobs', async (ctx, context, { body, ...options }) => {
    const { added, ...commitInfo } = await addJobs(ctx, context, body, options);
    ctx.status = added.every(job => 'duplicate' in job) ? 200 : 201;
    ctx.body = { ...((body.isSingle && added[0]) || { jobs: added }), ...commitInfo };
  }),

  route(jobsGroup, 'GET /v1/jobs', async (ctx, { client }, { query, deadlineMs }) => {
    const { queue, state, type, worker, limit, cursor: from, ...readOptions } = query;
    const args = { queue, state, type, worker, limit, from };
    const { answer, view } = await client.query('jobs.list', args, readOptions, deadlineMs);
    setReadHeaders(ctx, view);
    const cursor = answer.next === undefined ? null : formatJobCursor(answer.next);
    ctx.body = { jobs: answer.jobs.map(toJobSummary), cursor };
  }),

  bulkRoute,

  route(
    jobsGroup,
    'GET /v1/jobs/{id}',
    async (ctx, context, { params: { id }, query: { wait, ...readOptions }, deadlineMs }) => {
      const waited = wait > 0 ? await waitUntilFinished(ctx, context, id, 1000 * wait) : undefined;
      // The wait ends with a lease read. By a second one, retention may have removed the job.
      const { consistency, server, minIndex } = readOptions;
      const isSameRead = consistency === 'lease' && (server ?? minIndex) === undefined;
      const { job, view } =
        waited !== undefined && isSameRead
          ? waited
          : await context.client
              .query('jobs.get', { id }, readOptions, deadlineMs)
              .then(({ answer, view }) => ({ job: answer.found, view }));
      if (job === undefined)
        throw waited?.endedAs ? removedJobProblem(id, waited.endedAs) : jobNotFoundProblem(id);
      setReadHeaders(ctx, view);
      ctx.type = 'application/json';
      ctx.body = serializeJob(job);
    },
  ),

  // Returns the results of a job's parents, paginated if they are large.
  route(
    jobsGroup,
    'GET /v1/jobs/{id}/after',
    async (ctx, { client }, { params: { id }, query: { from, ...readOptions }, deadlineMs }) => {
      const { answer, view } = await client.query(
        'jobs.parents',
        { id, from },
        readOptions,
        deadlineMs,
      );
      if (answer.found === undefined) throw jobNotFoundProblem(id);
      setReadHeaders(ctx, view);
      ctx.type = 'application/json';
      ctx.body = serializeParents(answer.found);
    },
  ),
  jobActionRoute('DELETE /v1/jobs/{id}', 'cancel'),
  jobActionRoute('POST /v1/jobs/{id}/retry', 'retry'),
  jobActionRoute('POST /v1/jobs/{id}/promote', 'promote'),
];
