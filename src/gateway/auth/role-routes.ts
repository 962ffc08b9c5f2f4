import { accessGroup } from '../../api/routes/access.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { formatGrant } from '../../machines/auth/grant.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes for roles, which are named lists of grants. */
export const roleRoutes: readonly Route[] = [
  route(accessGroup, 'GET /v1/auth/roles', async (ctx, { client }, { deadlineMs }) => {
    const { answer, view } = await client.query('auth.roles', {}, leaseReadOptions, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = {
      roles: answer.roles.map(role => ({
        name: role.name,
        grants: role.grants.map(formatGrant),
        built_in: role.isBuiltIn,
      })),
    };
  }),

  route(
    accessGroup,
    'PUT /v1/auth/roles/{name}',
    async (ctx, context, { params: { name }, body, ...options }) => {
      const operation = { op: 'auth.putRole', name, ...body } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.status = answer.isNew ? 201 : 200;
      ctx.body = { name, leader };
    },
  ),

  route(
    accessGroup,
    'PATCH /v1/auth/roles/{name}',
    async (ctx, context, { params: { name }, body, ...options }) => {
      const operation = { op: 'auth.changeRole', name, ...body } as const;
      const { leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { name, leader };
    },
  ),

  route(
    accessGroup,
    'DELETE /v1/auth/roles/{name}',
    async (ctx, context, { params: { name }, ...options }) => {
      const operation = { op: 'auth.removeRole', name } as const;
      const { leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { name, leader };
    },
  ),
];
