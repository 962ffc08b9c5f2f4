import { z } from 'zod';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { leasesPerOperationMax } from '../../machines/leases/machine.ts';
import { customParam, integerParam, pageLimitParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import { parseLeaseCursor } from '../kv/key-cursor.ts';
import { lease as leaseField, ttlMs } from '../kv/lease-fields.ts';
import { cursor, flag, integer, leader, named, texts } from '../schemas/fields.ts';
import { readHeaders } from '../schemas/headers.ts';
import type { RouteGroup } from './definition.ts';

const leaseIdParam = integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER });
const leaseParamsSchema = z.strictObject({ id: leaseIdParam });
const limitParam = pageLimitParam();

const firstPageCursor = '' as ByteString;

export const leasesGroup = {
  tag: 'Leases',
  description: 'When a lease expires, the keys and locks attached to it are deleted.',
  inputs: { id: 'The lease ID.', leases: 'Lease IDs.', ttlMs: 'The lifetime without a renewal.' },
  routes: {
    'POST /v1/leases': {
      id: 'grantLease',
      summary: 'Grant a lease',
      permission: 'keys:write',
      body: jsonBody(z.strictObject({ ttlMs }), '{"ttlMs":10000}'),
      isWrite: true,
      retryHint: 'Grant another lease. An unused lease expires on its own.',
      responses: ({ grantedLease }) => ({ 201: grantedLease }),
    },
    'GET /v1/leases': {
      id: 'listLeases',
      summary: 'List leases by ID',
      permission: 'keys:read',
      query: z.strictObject({ start: leaseIdParam.default(1), limit: limitParam }),
      responses: ({ leaseFields }) => ({
        200: z.object({
          leases: z.array(named('Lease', z.object(leaseFields))),
          count: integer,
          next: integer.nullable().describe('Pass it as `start` to continue. Null at the end.'),
        }),
      }),
      responseHeaders: readHeaders,
    },
    'GET /v1/leases/{id}': {
      id: 'getLease',
      summary: 'Get a lease with its keys and locks',
      permission: 'keys:read',
      params: leaseParamsSchema,
      query: z.strictObject({
        cursor: customParam(parseLeaseCursor, 'the cursor returned with the previous page').default(
          firstPageCursor,
        ),
        limit: limitParam,
      }),
      responses: ({ leaseFields, keyFields }) => ({
        200: z.object({
          ...leaseFields,
          keys: z.array(z.object(keyFields)),
          locks: texts,
          count: integer,
          cursor,
        }),
      }),
      responseHeaders: readHeaders,
      errors: ['leaseNotFound'],
    },
    'POST /v1/leases/{id}/keepalive': {
      id: 'renewLease',
      summary: 'Renew a lease',
      isEssential: true,
      permission: 'keys:write',
      params: leaseParamsSchema,
      retryHint: 'The keep-alive is safe to retry.',
      responses: ({ grantedLease }) => ({ 200: grantedLease }),
      responseHeaders: readHeaders,
      errors: ['leaseNotFound'],
    },
    'POST /v1/leases/keepalive': {
      id: 'renewLeases',
      summary: 'Renew several leases',
      isEssential: true,
      permission: 'keys:write',
      body: jsonBody(
        z.strictObject({ leases: z.array(leaseField).min(1).max(leasesPerOperationMax) }),
        '{"leases":[7]}',
        // A thousand large lease IDs exceed the small body limit.
        { isLarge: true },
      ),
      retryHint: 'The keep-alive is safe to retry.',
      responses: () => ({
        200: z.object({
          leases: z.array(z.object({ lease: integer, alive: flag, ttl_ms: integer })),
          leader,
        }),
      }),
      responseHeaders: readHeaders,
    },
    'DELETE /v1/leases/{id}': {
      id: 'revokeLease',
      summary: 'Revoke a lease',
      permission: 'keys:write',
      params: leaseParamsSchema,
      isWrite: true,
      retryHint: 'Retry the request. "revoked": false means that the lease has already ended.',
      responses: () => ({ 200: z.object({ lease: integer, revoked: flag, leader }) }),
    },
  },
} satisfies RouteGroup;
