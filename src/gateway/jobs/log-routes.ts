import { requireLogged, toLogBody, toLogOperation } from '../../api/jobs/job-log.ts';
import { jobsGroup } from '../../api/routes/jobs.ts';
import { workersGroup } from '../../api/routes/workers.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes that write and read a job's log. */
export const jobLogRoutes: readonly Route[] = [
  route(
    workersGroup,
    'POST /v1/jobs/{id}/logs',
    async (ctx, context, { params: { id }, body: { token, lines }, ...options }) => {
      const operation = toLogOperation(id, token, lines);
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { id, total: requireLogged(id, answer), leader };
    },
  ),
  route(
    jobsGroup,
    'GET /v1/jobs/{id}/logs',
    async (ctx, { client }, { params: { id }, query, deadlineMs }) => {
      const { answer, view } = await client.query('jobs.logs', { id }, query, deadlineMs);
      ctx.body = toLogBody(id, answer);
      setReadHeaders(ctx, view);
    },
  ),
];
