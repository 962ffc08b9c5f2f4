import { z } from 'zod';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { authName, changeSchema, formatTime, leaseRead, nameParams, roleNames } from './fields.ts';

const path = '/v1/auth/users';
const retryHint = 'Check GET /v1/auth/users before retrying.';

const listRoute = route({
  method: 'get',
  path,
  permission: 'cluster:admin',
  async handle(ctx, { client }, { deadlineMs }) {
    const { answer, view } = await client.query('auth.users', {}, leaseRead, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = {
      users: answer.users.map(({ name, roles, createdAtMs }) => ({
        name,
        roles,
        created_at: formatTime(createdAtMs),
      })),
    };
  },
});

const addRoute = route({
  method: 'post',
  path,
  permission: 'cluster:admin',
  body: jsonBody(
    z.strictObject({ name: authName, roles: roleNames.default([]) }),
    '{"name":"ada","roles":["reader"]}',
    { isLarge: true },
  ),
  isWrite: true,
  retryHint,
  async handle(ctx, context, { body, ...options }) {
    const { leader } = await runOperation(ctx, context, { op: 'auth.addUser', ...body }, options);
    ctx.status = 201;
    ctx.body = { name: body.name, leader };
  },
});

const updateRoute = route({
  method: 'patch',
  path: `${path}/:name`,
  permission: 'cluster:admin',
  params: nameParams,
  body: jsonBody(changeSchema(roleNames), '{"add":["writer"],"remove":["reader"]}', {
    isLarge: true,
  }),
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, body, ...options }) {
    const operation = { op: 'auth.changeUser', name, ...body } as const;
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
    const operation = { op: 'auth.removeUser', name } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

/** Routes for users. Removing a user revokes its tokens. */
export const userRoutes: readonly Route[] = [listRoute, addRoute, updateRoute, removeRoute];
