import { z } from 'zod';
import { leaseReadOptions } from '../../common/read-options.ts';
import { formatGrant } from '../../machines/auth/grant.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { grantsSchema, listChangeSchema, nameParamsSchema } from './fields.ts';

const rolesPath = '/v1/auth/roles';
const retryHint = 'Check GET /v1/auth/roles before retrying.';

const listRolesRoute = route({
  method: 'get',
  path: rolesPath,
  permission: 'cluster:admin',
  async handle(ctx, { client }, { deadlineMs }) {
    const { answer, view } = await client.query('auth.roles', {}, leaseReadOptions, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = {
      roles: answer.roles.map(role => ({
        name: role.name,
        grants: role.grants.map(formatGrant),
        built_in: role.isBuiltIn,
      })),
    };
  },
});

const putRoleRoute = route({
  method: 'put',
  path: `${rolesPath}/:name`,
  permission: 'cluster:admin',
  params: nameParamsSchema,
  body: jsonBody(z.strictObject({ grants: grantsSchema }), '{"grants":["keys:read:app/"]}', {
    isLarge: true,
  }),
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, body, ...options }) {
    const operation = { op: 'auth.putRole', name, ...body } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.status = answer.isNew ? 201 : 200;
    ctx.body = { name, leader };
  },
});

const updateRoleRoute = route({
  method: 'patch',
  path: `${rolesPath}/:name`,
  permission: 'cluster:admin',
  params: nameParamsSchema,
  body: jsonBody(listChangeSchema(grantsSchema), '{"add":["keys:write:app/"]}', { isLarge: true }),
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, body, ...options }) {
    const operation = { op: 'auth.changeRole', name, ...body } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

const removeRoleRoute = route({
  method: 'delete',
  path: `${rolesPath}/:name`,
  permission: 'cluster:admin',
  params: nameParamsSchema,
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, ...options }) {
    const operation = { op: 'auth.removeRole', name } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

/** Routes for roles, which are named lists of grants. */
export const roleRoutes: readonly Route[] = [
  listRolesRoute,
  putRoleRoute,
  updateRoleRoute,
  removeRoleRoute,
];
