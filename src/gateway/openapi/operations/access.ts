import { z } from 'zod';
import { certificateStatusSchema } from '../../../api/auth/certificate-status.ts';
import { readHeaders, writeHeaders } from '../headers.ts';
import type { OperationGroup } from '../operation.ts';
import { flag, integer, json, leader, named, text, texts, time } from './fields.ts';

const changed = z.object({ name: text, leader });
const user = named('User', z.object({ name: text, roles: texts, created_at: time }));
const role = named('Role', z.object({ name: text, grants: texts, built_in: flag }));
const expiry = time.nullable().describe('Null if the token never expires.');
const token = named(
  'Token',
  z.object({
    id: text,
    user: text,
    label: text,
    created_at: time,
    expires_at: expiry,
    revoked_at: time.nullable(),
    last_used_at: time.nullable().describe('Up to 5 minutes early. Null if no use is recorded.'),
  }),
);
const auditRecord = named(
  'AuditRecord',
  z.object({ number: integer, at: time, author: text, action: text }),
);

export const access: OperationGroup = {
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
  operations: {
    'GET /v1/auth/whoami': {
      id: 'whoami',
      summary: "Get the caller's user, roles and grants",
      responses: {
        200: z.object({ id: text, user: text, roles: texts, grants: texts, expires_at: expiry }),
      },
      headers: readHeaders,
    },
    'GET /v1/auth/users': {
      id: 'listUsers',
      summary: 'List users',
      responses: { 200: z.object({ users: z.array(user) }) },
      headers: readHeaders,
    },
    'POST /v1/auth/users': {
      id: 'addUser',
      summary: 'Add a user',
      responses: { 201: changed },
      errors: ['userExists', 'roleNotFound', 'authLimit'],
    },
    'PATCH /v1/auth/users/{name}': {
      id: 'changeUser',
      summary: "Change a user's roles",
      responses: { 200: changed },
      errors: ['userNotFound', 'roleNotFound', 'notGranted', 'lastAdmin', 'authLimit'],
    },
    'DELETE /v1/auth/users/{name}': {
      id: 'removeUser',
      summary: 'Remove a user and revoke its tokens',
      responses: { 200: changed },
      errors: ['userNotFound', 'lastAdmin'],
    },
    'GET /v1/auth/roles': {
      id: 'listRoles',
      summary: 'List roles',
      responses: { 200: z.object({ roles: z.array(role) }) },
      headers: readHeaders,
    },
    'PUT /v1/auth/roles/{name}': {
      id: 'putRole',
      summary: 'Create or replace a role',
      responses: { 200: json('Replaced', changed), 201: changed },
      errors: ['builtInRole', 'lastAdmin', 'authLimit'],
    },
    'PATCH /v1/auth/roles/{name}': {
      id: 'changeRole',
      summary: "Change a role's grants",
      responses: { 200: changed },
      errors: ['roleNotFound', 'builtInRole', 'notGranted', 'lastAdmin', 'authLimit'],
    },
    'DELETE /v1/auth/roles/{name}': {
      id: 'removeRole',
      summary: 'Remove an unused role',
      responses: { 200: changed },
      errors: ['roleNotFound', 'builtInRole', 'roleInUse'],
    },
    'GET /v1/auth/tokens': {
      id: 'listTokens',
      summary: 'List tokens, without their secrets',
      responses: { 200: z.object({ tokens: z.array(token) }) },
      headers: readHeaders,
    },
    'POST /v1/auth/tokens': {
      id: 'createToken',
      summary: 'Create a token',
      description: 'The token is returned only once.',
      inputs: {
        label: 'A note that identifies the token in listings.',
        ttlMs: 'The lifetime. By default, the token never expires.',
      },
      responses: {
        201: z.object({ token: text, id: text, user: text, expires_at: expiry, leader }),
      },
      headers: writeHeaders,
      errors: ['userNotFound', 'authLimit'],
    },
    'DELETE /v1/auth/tokens/{id}': {
      id: 'revokeToken',
      summary: 'Revoke a token',
      inputs: { id: 'The token ID: 16 hexadecimal digits.' },
      responses: { 200: z.object({ id: text, revoked: flag, leader }) },
      errors: ['tokenNotFound', 'lastAdmin'],
    },
    'GET /v1/auth/certificates': {
      id: 'listCertificates',
      summary: 'List the certificates in use and the revoked ones',
      responses: { 200: certificateStatusSchema },
    },
    'POST /v1/auth/certificates/revoke': {
      id: 'revokeCertificate',
      summary: 'Revoke a certificate',
      inputs: {
        certificate: 'The certificate in PEM format, its serial number or its SHA-256 fingerprint.',
        force:
          'Revoke it although it is unknown or a member uses it, unless that costs the quorum.',
      },
      responses: { 200: z.object({ serial: text, name: text, revoked: flag, leader }) },
      errors: ['certificateInUse', 'authLimit'],
    },
    'GET /v1/auth/audit': {
      id: 'listAuditRecords',
      summary: 'List recent admin actions, oldest first',
      inputs: { after: 'Start after the record with this number.' },
      responses: { 200: z.object({ records: z.array(auditRecord) }) },
      headers: readHeaders,
    },
  },
};
