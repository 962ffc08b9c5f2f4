import { formatDate } from '../../api/core/format-date.ts';
import { accessGroup } from '../../api/routes/access.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes for users. Removing a user revokes its tokens. */
export const userRoutes: readonly Route[] = [
  route(accessGroup, 'GET /v1/auth/users', async (ctx, { client }, { deadlineMs }) => {
    const { answer, view } = await client.query('auth.users', {}, leaseReadOptions, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = {
      users: answer.users.map(({ name, roles, createdAtMs }) => ({
        name,
        roles,
        created_at: formatDate(createdAtMs),
      })),
    };
  }),

  route(accessGroup, 'POST /v1/auth/users', async (ctx, context, { body, ...options }) => {
    const { leader } = await runOperation(ctx, context, { op: 'auth.addUser', ...body }, options);
    ctx.status = 201;
    ctx.body = { name: body.name, leader };
  }),

  route(
    accessGroup,
    'PATCH /v1/auth/users/{name}',
    async (ctx, context, { params: { name }, body, ...options }) => {
      const operation = { op: 'auth.changeUser', name, ...body } as const;
      const { leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { name, leader };
    },
  ),

  route(
    accessGroup,
    'DELETE /v1/auth/users/{name}',
    async (ctx, context, { params: { name }, ...options }) => {
      const operation = { op: 'auth.removeUser', name } as const;
      const { leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { name, leader };
    },
  ),
];
