import { formatDate } from '../../api/core/format-date.ts';
import { accessGroup } from '../../api/routes/access.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';

/** The route that lists recent admin actions and their authors, oldest first. */
export const auditRoutes: readonly Route[] = [
  route(accessGroup, 'GET /v1/auth/audit', async (ctx, { client }, { query, deadlineMs }) => {
    const { answer, view } = await client.query('auth.audit', query, leaseReadOptions, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = {
      records: answer.records.map(({ atMs, ...record }) => ({ ...record, at: formatDate(atMs) })),
    };
  }),
];
