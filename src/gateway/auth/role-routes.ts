import { z } from 'zod';
import { formatGrant } from '../../machines/auth/grant.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { changeSchema, grants, leaseRead, nameParams } from './fields.ts';

const path = '/v1/auth/roles';
const retryHint = 'Check GET /v1/auth/roles before retrying.';

const listRoute = route({
  method: 'get',
  path,
  permission: 'cluster:admin',
  async handle(ctx, { client }, { deadlineMs }) {
    const { answer, view } = await client.query('auth.roles', {}, leaseRead, deadlineMs);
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

const putRoute = route({
  method: 'put',
  path: `${path}/:name`,
  permission: 'cluster:admin',
  params: nameParams,
  body: jsonBody(z.strictObject({ grants }), '{"grants":["keys:read:app/"]}', { isLarge: true }),
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, body, ...options }) {
    const operation = { op: 'auth.putRole', name, ...body } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.status = answer.isNew ? 201 : 200;
    ctx.body = { name, leader };
  },
});

const updateRoute = route({
  method: 'patch',
  path: `${path}/:name`,
  permission: 'cluster:admin',
  params: nameParams,
  body: jsonBody(changeSchema(grants), '{"add":["keys:write:app/"]}', { isLarge: true }),
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, body, ...options }) {
    const operation = { op: 'auth.changeRole', name, ...body } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

const removeRoute = route({
  method: 'delete',
  path: `${path}/:name`,
  permission: 'cluster:admin',
  params: nameParams,
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, ...options }) {
    const operation = { op: 'auth.removeRole', name } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

/** Routes for roles, which are named lists of grants. */
export const roleRoutes: readonly Route[] = [listRoute, putRoute, updateRoute, removeRoute];
