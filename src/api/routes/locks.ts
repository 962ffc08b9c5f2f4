import { z } from 'zod';
import { integerParam, pageLimitParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import { lockName } from '../kv/key-parameters.ts';
import { holder, lease, lockTtl, token, validateTtlOrLease } from '../kv/lease-fields.ts';
import { eventStream, flag, integer, leader, nextName, text } from '../schemas/fields.ts';
import { readHeaders } from '../schemas/headers.ts';
import type { RouteGroup } from './definition.ts';

const limitParam = pageLimitParam();
const lockParamsSchema = z.strictObject({ name: lockName });

const waitMaxMs = 600_000;

const acquireSchema = z
  .strictObject({
    holder,
    ttl: lockTtl.optional(),
    lease: lease.optional(),
    waitMs: z
      .number({ error: 'expected milliseconds' })
      .int({ error: 'expected an integer number of milliseconds' })
      .min(0, { error: 'expected at least 0 milliseconds' })
      .max(waitMaxMs, { error: `expected at most ${waitMaxMs} milliseconds` })
      .default(0),
  })
  .superRefine((body, context) => {
    const message = validateTtlOrLease(body);
    if (message !== undefined) context.addIssue({ code: 'custom', path: ['ttl'], message });
  });

export const locksGroup = {
  tag: 'Locks',
  description: 'Locks with fencing tokens and wait queues.',
  inputs: {
    name: 'The name of the lock.',
    token: 'The fencing token from the acquisition.',
    ttl: 'Release the lock after this many seconds without a renewal.',
  },
  routes: {
    'POST /v1/locks/{name}/acquire': {
      id: 'acquireLock',
      summary: 'Acquire a lock',
      permission: 'locks:write',
      params: lockParamsSchema,
      body: jsonBody(acquireSchema, '{"holder":"me","ttl":10}'),
      isWrite: true,
      retryHint:
        'The lock may stay held until its TTL ends. Send an Idempotency-Key, so that a retry returns its token.',
      inputs: {
        holder: 'The name that readers of the lock see. It need not be unique.',
        lease: 'Attach the lock to this lease. Either `ttl` or `lease` is required.',
        waitMs: 'How long to wait for a held lock.',
      },
      responses: ({ acquiredLock }) => ({ 200: acquiredLock }),
      errors: ['lockHeld', 'leaseNotFound', 'leaseIsPrivate'],
    },
    'POST /v1/locks/{name}/renew': {
      id: 'renewLock',
      summary: 'Renew a lock',
      isEssential: true,
      permission: 'locks:write',
      params: lockParamsSchema,
      body: jsonBody(z.strictObject({ token, ttl: lockTtl }), '{"token":9,"ttl":10}'),
      isWrite: true,
      retryHint: 'The renewal is safe to retry.',
      responses: ({ acquiredLock }) => ({ 200: acquiredLock }),
      responseHeaders: readHeaders,
      errors: ['staleToken'],
    },
    'POST /v1/locks/{name}/release': {
      id: 'releaseLock',
      summary: 'Release a lock',
      isEssential: true,
      permission: 'locks:write',
      params: lockParamsSchema,
      body: jsonBody(z.strictObject({ token }), '{"token":9}'),
      isWrite: true,
      retryHint: 'Retry the request. 409 staleToken means that the lock is already released.',
      responses: () => ({
        200: z.object({ lock: text, released: flag, revision: integer, leader }),
      }),
      errors: ['staleToken'],
    },
    'GET /v1/locks': {
      id: 'listLocks',
      summary: 'List held locks',
      permission: 'locks:read',
      query: z.strictObject({ start: lockName.optional(), limit: limitParam }),
      responses: ({ heldLock }) => ({
        200: z.object({ locks: z.array(heldLock), count: integer, next: nextName }),
      }),
      responseHeaders: readHeaders,
    },
    'GET /v1/locks/{name}': {
      id: 'getLock',
      summary: 'Get the holder and waiters of a lock',
      permission: 'locks:read',
      params: lockParamsSchema,
      query: z.strictObject({ limit: limitParam }),
      inputs: { limit: 'The maximum number of waiters.' },
      responses: ({ heldLock, remainingMs }) => ({
        200: heldLock.partial().extend({
          lock: text,
          held: flag,
          waiters: z.array(z.object({ holder: text, lease: integer, remaining_ms: remainingMs })),
        }),
      }),
      responseHeaders: readHeaders,
    },
    'GET /v1/locks/{name}/watch': {
      id: 'watchLock',
      summary: 'Stream the current holder and every change of holder',
      permission: 'locks:read',
      params: lockParamsSchema,
      headers: z.strictObject({
        'Last-Event-ID': integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER }).optional(),
      }),
      responses: ({ holderFields }) => ({
        200: eventStream({
          held: z.object(holderFields),
          free: z.object({ lock: text, revision: integer }),
        }),
      }),
    },
  },
} satisfies RouteGroup;
