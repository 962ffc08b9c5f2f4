import { z } from 'zod';
import { authLimits } from '../../machines/auth/state.ts';
import { certificateStatusSchema } from '../auth/certificate-status.ts';
import {
  authNameSchema,
  grantsSchema,
  listChangeSchema,
  nameParamsSchema,
  roleNamesSchema,
} from '../auth/fields.ts';
import { integerParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import { millisecondsSchema } from '../jobs/job-fields.ts';
import { readQuery } from '../kv/key-parameters.ts';
import { flag, json, leader, text, texts } from '../schemas/fields.ts';
import { readHeaders, writeHeaders } from '../schemas/headers.ts';
import type { RouteGroup } from './definition.ts';

const revocationSchema = z.strictObject({
  certificate: z.string(),
  force: z.boolean().default(false),
});
const rolesRetryHint = 'Check GET /v1/auth/roles before retrying.';

const newTokenSchema = z.strictObject({
  user: authNameSchema,
  label: z
    .string()
    .refine(label => label.isWellFormed() && Buffer.byteLength(label) <= authLimits.labelBytes, {
      error: `expected at most ${authLimits.labelBytes} bytes of text`,
    })
    .default(''),
  ttlMs: millisecondsSchema(1, authLimits.tokenTtlMs).optional(),
});
const usersRetryHint = 'Check GET /v1/auth/users before retrying.';

export const accessGroup = {
  tag: 'Access',
  description: 'Users, roles, tokens and certificates of a secured cluster.',
  inputs: {
    name: 'The name of the user or role.',
    user: 'The name of the user.',
    roles: 'Role names.',
    grants: 'Grants, such as `keys:read:app/`.',
    add: 'The items to add.',
    remove: 'The items to remove.',
  },
  routes: {
    'GET /v1/auth/whoami': {
      id: 'whoami',
      summary: "Get the caller's user, roles and grants",
      isEssential: true,
      permission: 'authenticated',
      query: readQuery({}),
      responses: ({ expiry }) => ({
        200: z.object({ id: text, user: text, roles: texts, grants: texts, expires_at: expiry }),
      }),
      responseHeaders: readHeaders,
    },
    'GET /v1/auth/users': {
      id: 'listUsers',
      summary: 'List users',
      isEssential: true,
      permission: 'cluster:admin',
      responses: ({ user }) => ({ 200: z.object({ users: z.array(user) }) }),
      responseHeaders: readHeaders,
    },
    'POST /v1/auth/users': {
      id: 'addUser',
      summary: 'Add a user',
      permission: 'cluster:admin',
      body: jsonBody(
        z.strictObject({ name: authNameSchema, roles: roleNamesSchema.default([]) }),
        '{"name":"ada","roles":["reader"]}',
        { isLarge: true },
      ),
      isWrite: true,
      retryHint: usersRetryHint,
      responses: ({ changedName }) => ({ 201: changedName }),
      errors: ['userExists', 'roleNotFound', 'authLimit'],
    },
    'PATCH /v1/auth/users/{name}': {
      id: 'changeUser',
      summary: "Change a user's roles",
      isEssential: true,
      permission: 'cluster:admin',
      params: nameParamsSchema,
      body: jsonBody(listChangeSchema(roleNamesSchema), '{"add":["writer"],"remove":["reader"]}', {
        isLarge: true,
      }),
      isWrite: true,
      retryHint: usersRetryHint,
      responses: ({ changedName }) => ({ 200: changedName }),
      errors: ['userNotFound', 'roleNotFound', 'notGranted', 'lastAdmin', 'authLimit'],
    },
    'DELETE /v1/auth/users/{name}': {
      id: 'removeUser',
      summary: 'Remove a user and revoke its tokens',
      permission: 'cluster:admin',
      params: nameParamsSchema,
      isWrite: true,
      retryHint: usersRetryHint,
      responses: ({ changedName }) => ({ 200: changedName }),
      errors: ['userNotFound', 'lastAdmin'],
    },
    'GET /v1/auth/roles': {
      id: 'listRoles',
      summary: 'List roles',
      isEssential: true,
      permission: 'cluster:admin',
      responses: ({ role }) => ({ 200: z.object({ roles: z.array(role) }) }),
      responseHeaders: readHeaders,
    },
    'PUT /v1/auth/roles/{name}': {
      id: 'putRole',
      summary: 'Create or replace a role',
      permission: 'cluster:admin',
      params: nameParamsSchema,
      body: jsonBody(z.strictObject({ grants: grantsSchema }), '{"grants":["keys:read:app/"]}', {
        isLarge: true,
      }),
      isWrite: true,
      retryHint: rolesRetryHint,
      responses: ({ changedName }) => ({ 200: json('Replaced', changedName), 201: changedName }),
      errors: ['builtInRole', 'lastAdmin', 'authLimit'],
    },
    'PATCH /v1/auth/roles/{name}': {
      id: 'changeRole',
      summary: "Change a role's grants",
      isEssential: true,
      permission: 'cluster:admin',
      params: nameParamsSchema,
      body: jsonBody(listChangeSchema(grantsSchema), '{"add":["keys:write:app/"]}', {
        isLarge: true,
      }),
      isWrite: true,
      retryHint: rolesRetryHint,
      responses: ({ changedName }) => ({ 200: changedName }),
      errors: ['roleNotFound', 'builtInRole', 'notGranted', 'lastAdmin', 'authLimit'],
    },
    'DELETE /v1/auth/roles/{name}': {
      id: 'removeRole',
      summary: 'Remove an unused role',
      permission: 'cluster:admin',
      params: nameParamsSchema,
      isWrite: true,
      retryHint: rolesRetryHint,
      responses: ({ changedName }) => ({ 200: changedName }),
      errors: ['roleNotFound', 'builtInRole', 'roleInUse'],
    },
    'GET /v1/auth/tokens': {
      id: 'listTokens',
      summary: 'List tokens, without their secrets',
      isEssential: true,
      permission: 'cluster:admin',
      query: z.strictObject({ user: authNameSchema.optional() }),
      responses: ({ token }) => ({ 200: z.object({ tokens: z.array(token) }) }),
      responseHeaders: readHeaders,
    },
    'POST /v1/auth/tokens': {
      id: 'createToken',
      summary: 'Create a token',
      isEssential: true,
      description: 'The token is returned only once.',
      permission: 'cluster:admin',
      body: jsonBody(newTokenSchema, '{"user":"ada","label":"laptop"}'),
      retryHint: 'Create another token. If GET /v1/auth/tokens lists the lost one, revoke it.',
      inputs: {
        label: 'A note that identifies the token in listings.',
        ttlMs: 'The lifetime. By default, the token never expires.',
      },
      responses: ({ expiry }) => ({
        201: z.object({ token: text, id: text, user: text, expires_at: expiry, leader }),
      }),
      responseHeaders: writeHeaders,
      errors: ['userNotFound', 'authLimit'],
    },
    'DELETE /v1/auth/tokens/{id}': {
      id: 'revokeToken',
      summary: 'Revoke a token',
      permission: 'cluster:admin',
      params: z.strictObject({ id: z.string() }),
      isWrite: true,
      retryHint: 'The request is safe to retry.',
      inputs: { id: 'The token ID: 16 hexadecimal digits.' },
      responses: () => ({ 200: z.object({ id: text, revoked: flag, leader }) }),
      errors: ['tokenNotFound', 'lastAdmin'],
    },
    'GET /v1/auth/certificates': {
      id: 'listCertificates',
      summary: 'List the certificates in use and the revoked ones',
      isEssential: true,
      permission: 'cluster:admin',
      responses: () => ({ 200: certificateStatusSchema }),
    },
    'POST /v1/auth/certificates/revoke': {
      id: 'revokeCertificate',
      summary: 'Revoke a certificate',
      isEssential: true,
      permission: 'cluster:admin',
      body: jsonBody(revocationSchema, '{"certificate":"5f3a09c1"}', { isLarge: true }),
      isWrite: true,
      retryHint: 'The request is safe to retry.',
      inputs: {
        certificate: 'The certificate in PEM format, its serial number or its SHA-256 fingerprint.',
        force:
          'Revoke it although it is unknown or a member uses it, unless that costs the quorum.',
      },
      responses: () => ({ 200: z.object({ serial: text, name: text, revoked: flag, leader }) }),
      errors: ['certificateInUse', 'authLimit'],
    },
    'GET /v1/auth/audit': {
      id: 'listAuditRecords',
      summary: 'List recent admin actions, oldest first',
      isEssential: true,
      permission: 'cluster:admin',
      query: z.strictObject({
        after: integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER }).default(0),
        limit: integerParam({ min: 1, max: authLimits.auditRecords }).default(
          authLimits.auditRecords,
        ),
      }),
      inputs: { after: 'Start after the record with this number.' },
      responses: ({ auditRecord }) => ({ 200: z.object({ records: z.array(auditRecord) }) }),
      responseHeaders: readHeaders,
    },
  },
} satisfies RouteGroup;
