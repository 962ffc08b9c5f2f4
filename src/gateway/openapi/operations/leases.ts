import { z } from 'zod';
import { readHeaders } from '../headers.ts';
import type { OperationGroup } from '../operation.ts';
import {
  cursor,
  eventStream,
  flag,
  integer,
  leader,
  named,
  nextName,
  text,
  texts,
} from './fields.ts';
import { keyFields } from './keys.ts';

const remainingMs = integer.nullable();
const grantedLease = z.object({ lease: integer, ttl_ms: integer, leader });
const leaseFields = {
  lease: integer,
  ttl_ms: integer,
  remaining_ms: remainingMs,
  private: flag.describe('The lease was created by the `ttl` of one key or lock.'),
};

export const leases: OperationGroup = {
  tag: 'Leases',
  description: 'When a lease expires, the keys and locks attached to it are deleted.',
  inputs: { id: 'The lease ID.', leases: 'Lease IDs.', ttlMs: 'The lifetime without a renewal.' },
  operations: {
    'POST /v1/leases': {
      id: 'grantLease',
      summary: 'Grant a lease',
      responses: { 201: grantedLease },
    },
    'GET /v1/leases': {
      id: 'listLeases',
      summary: 'List leases by ID',
      responses: {
        200: z.object({
          leases: z.array(named('Lease', z.object(leaseFields))),
          count: integer,
          next: integer.nullable().describe('Pass it as `start` to continue. Null at the end.'),
        }),
      },
      headers: readHeaders,
    },
    'GET /v1/leases/{id}': {
      id: 'getLease',
      summary: 'Get a lease with its keys and locks',
      responses: {
        200: z.object({
          ...leaseFields,
          keys: z.array(z.object(keyFields)),
          locks: texts,
          count: integer,
          cursor,
        }),
      },
      headers: readHeaders,
      errors: ['leaseNotFound'],
    },
    'POST /v1/leases/{id}/keepalive': {
      id: 'renewLease',
      summary: 'Renew a lease',
      responses: { 200: grantedLease },
      headers: readHeaders,
      errors: ['leaseNotFound'],
    },
    'POST /v1/leases/keepalive': {
      id: 'renewLeases',
      summary: 'Renew several leases',
      responses: {
        200: z.object({
          leases: z.array(z.object({ lease: integer, alive: flag, ttl_ms: integer })),
          leader,
        }),
      },
      headers: readHeaders,
    },
    'DELETE /v1/leases/{id}': {
      id: 'revokeLease',
      summary: 'Revoke a lease',
      responses: { 200: z.object({ lease: integer, revoked: flag, leader }) },
    },
  },
};

const token = integer.describe('The fencing token. It grows with each acquisition.');
const holderFields = { lock: text, holder: text, token, lease: integer, revision: integer };
const heldLock = named(
  'Lock',
  z.object({
    ...holderFields,
    remaining_ms: remainingMs,
    waiting: integer.describe('The length of the wait queue.'),
  }),
);
const acquiredLock = named(
  'AcquiredLock',
  z.object({ lock: text, token, ttl_ms: integer, lease: integer, revision: integer, leader }),
);

export const locks: OperationGroup = {
  tag: 'Locks',
  description: 'Locks with fencing tokens and wait queues.',
  inputs: {
    name: 'The name of the lock.',
    token: 'The fencing token from the acquisition.',
    ttl: 'Release the lock after this many seconds without a renewal.',
  },
  operations: {
    'POST /v1/locks/{name}/acquire': {
      id: 'acquireLock',
      summary: 'Acquire a lock',
      inputs: {
        holder: 'A name that is unique to the caller.',
        lease: 'Attach the lock to this lease. Either `ttl` or `lease` is required.',
        waitMs: 'How long to wait for a held lock.',
      },
      responses: { 200: acquiredLock },
      errors: ['lockHeld', 'leaseNotFound', 'leaseIsPrivate'],
    },
    'POST /v1/locks/{name}/renew': {
      id: 'renewLock',
      summary: 'Renew a lock',
      responses: { 200: acquiredLock },
      headers: readHeaders,
      errors: ['staleToken'],
    },
    'POST /v1/locks/{name}/release': {
      id: 'releaseLock',
      summary: 'Release a lock',
      responses: { 200: z.object({ lock: text, released: flag, revision: integer, leader }) },
      errors: ['staleToken'],
    },
    'GET /v1/locks': {
      id: 'listLocks',
      summary: 'List held locks',
      responses: { 200: z.object({ locks: z.array(heldLock), count: integer, next: nextName }) },
      headers: readHeaders,
    },
    'GET /v1/locks/{name}': {
      id: 'getLock',
      summary: 'Get the holder and waiters of a lock',
      inputs: { limit: 'The maximum number of waiters.' },
      responses: {
        200: heldLock.partial().extend({
          lock: text,
          held: flag,
          waiters: z.array(z.object({ holder: text, lease: integer, remaining_ms: remainingMs })),
        }),
      },
      headers: readHeaders,
    },
    'GET /v1/locks/{name}/watch': {
      id: 'watchLock',
      summary: 'Stream the current holder and every change of holder',
      responses: {
        200: eventStream({
          held: z.object(holderFields),
          free: z.object({ lock: text, revision: integer }),
        }),
      },
    },
  },
};
