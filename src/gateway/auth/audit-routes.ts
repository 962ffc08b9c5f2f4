import { z } from 'zod';
import { formatTime } from '../../api/auth/token-list.ts';
import { integerParam } from '../../api/core/fields.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { authLimits } from '../../machines/auth/state.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';

const listAuditRoute = route({
  method: 'get',
  path: '/v1/auth/audit',
  permission: 'cluster:admin',
  query: z.strictObject({
    after: integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER }).default(0),
    limit: integerParam({ min: 1, max: authLimits.auditRecords }).default(authLimits.auditRecords),
  }),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { answer, view } = await client.query('auth.audit', query, leaseReadOptions, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = {
      records: answer.records.map(({ atMs, ...record }) => ({ ...record, at: formatTime(atMs) })),
    };
  },
});

/** The route that lists recent admin actions and their authors, oldest first. */
export const auditRoutes: readonly Route[] = [listAuditRoute];
