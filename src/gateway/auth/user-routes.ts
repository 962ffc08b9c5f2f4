import { z } from 'zod';
import { formatTime } from '../../api/auth/token-list.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { authNameSchema, listChangeSchema, nameParamsSchema, roleNamesSchema } from './fields.ts';

const usersPath = '/v1/auth/users';
const retryHint = 'Check GET /v1/auth/users before retrying.';

const listUsersRoute = route({
  method: 'get',
  path: usersPath,
  permission: 'cluster:admin',
  async handle(ctx, { client }, { deadlineMs }) {
    const { answer, view } = await client.query('auth.users', {}, leaseReadOptions, deadlineMs);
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

const addUserRoute = route({
  method: 'post',
  path: usersPath,
  permission: 'cluster:admin',
  body: jsonBody(
    z.strictObject({ name: authNameSchema, roles: roleNamesSchema.default([]) }),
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

const updateUserRoute = route({
  method: 'patch',
  path: `${usersPath}/:name`,
  permission: 'cluster:admin',
  params: nameParamsSchema,
  body: jsonBody(listChangeSchema(roleNamesSchema), '{"add":["writer"],"remove":["reader"]}', {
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

const removeUserRoute = route({
  method: 'delete',
  path: `${usersPath}/:name`,
  permission: 'cluster:admin',
  params: nameParamsSchema,
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, ...options }) {
    const operation = { op: 'auth.removeUser', name } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

/** Routes for users. Removing a user revokes its tokens. */
export const userRoutes: readonly Route[] = [
  listUsersRoute,
  addUserRoute,
  updateUserRoute,
  removeUserRoute,
];
