import { z } from 'zod';
import { abortProblem } from '../../api/abort-problem.ts';
import { customParam, integerParam } from '../../api/core/fields.ts';
import { toKeyField } from '../../api/kv/item-body.ts';
import { formatLeaseCursor, parseLeaseCursor } from '../../api/kv/key-cursor.ts';
import { lease as leaseField, ttlMs } from '../../api/kv/lease-fields.ts';
import type { ReadView } from '../../client/read/query.ts';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { leasesPerOperationMax } from '../../machines/leases/machine.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { keepLeasesAlive } from './keep-alive.ts';

const defaultLimit = 100;
const limitMax = 1000;
const leaseId = integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER });
const params = z.strictObject({ id: leaseId });
const limit = integerParam({ min: 1, max: limitMax }).default(defaultLimit);
/**
 * Read options that send a query to the leader, because only the leader knows a lease's remaining
 * TTL.
 */
const leaseRead = { consistency: 'lease' } as const;

const grantRoute = route({
  method: 'post',
  path: '/v1/leases',
  permission: 'keys:write',
  body: jsonBody(z.strictObject({ ttlMs }), '{"ttlMs":10000}'),
  isWrite: true,
  retryHint: 'Grant another lease. An unused lease expires on its own.',
  async handle(ctx, context, { body, ...options }) {
    const applied = await runOperation(
      ctx,
      context,
      { op: 'leases.grant', ttlMs: body.ttlMs },
      options,
    );
    ctx.status = 201;
    ctx.body = {
      lease: applied.answer.lease,
      ttl_ms: applied.answer.ttlMs,
      leader: applied.leader,
    };
  },
});

const keepAliveMany = route({
  method: 'post',
  path: '/v1/leases/keepalive',
  permission: 'keys:write',
  body: jsonBody(
    z.strictObject({ leases: z.array(leaseField).min(1).max(leasesPerOperationMax) }),
    '{"leases":[7]}',
    // A thousand large lease IDs exceed the small body limit.
    { isLarge: true },
  ),
  retryHint: 'The keep-alive is safe to retry.',
  async handle(ctx, { client }, { body: { leases }, deadlineMs }) {
    const { answer, view } = await keepLeasesAlive(client, leases, deadlineMs);
    setReadHeaders(ctx, view);
    const renewedTtls = getRenewedTtls(answer);
    ctx.body = {
      leases: leases.map(lease => ({
        lease,
        alive: renewedTtls.has(lease),
        ttl_ms: renewedTtls.get(lease) ?? 0,
      })),
      leader: view.server,
    };
  },
});

const getRenewedTtls = ({ leases }: QueryResult<'leases.keepAlive'>): ReadonlyMap<number, number> =>
  new Map(leases.filter(({ ttlMs }) => ttlMs > 0).map(({ lease, ttlMs }) => [lease, ttlMs]));

const keepAlive = route({
  method: 'post',
  path: '/v1/leases/:id/keepalive',
  permission: 'keys:write',
  params,
  retryHint: 'The keep-alive is safe to retry.',
  async handle(ctx, { client }, { params: { id: lease }, deadlineMs }) {
    const { answer, view } = await keepLeasesAlive(client, [lease], deadlineMs);
    const renewedTtlMs = getRenewedTtls(answer).get(lease);
    if (renewedTtlMs === undefined) throw abortProblem('leaseNotFound');
    setReadHeaders(ctx, view);
    ctx.body = { lease, ttl_ms: renewedTtlMs, leader: view.server };
  },
});

type LeaseInfo = NonNullable<QueryResult<'leases.get'>['found']>;

const toLeaseBody = ({ lease, ttlMs, remainingMs, isPrivate }: LeaseInfo) => ({
  lease,
  ttl_ms: ttlMs,
  remaining_ms: remainingMs ?? null,
  private: isPrivate,
});

const listRoute = route({
  method: 'get',
  path: '/v1/leases',
  permission: 'keys:read',
  query: z.strictObject({ start: leaseId.default(1), limit }),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { answer, view } = await client.query('leases.list', query, leaseRead, deadlineMs);
    setReadHeaders(ctx, view);
    const { leases, count, next = null } = answer;
    ctx.body = { leases: leases.map(toLeaseBody), count, next };
  },
});

const firstPage = '' as ByteString;

const getRoute = route({
  method: 'get',
  path: '/v1/leases/:id',
  permission: 'keys:read',
  params,
  query: z.strictObject({
    cursor: customParam(parseLeaseCursor, 'the cursor returned with the previous page').default(
      firstPage,
    ),
    limit,
  }),
  async handle(ctx, { client }, { params: { id: lease }, query, deadlineMs }) {
    const { answer, view } = await client.query('leases.get', { lease }, leaseRead, deadlineMs);
    if (answer.found === undefined) throw abortProblem('leaseNotFound');
    const args = { lease, start: query.cursor, limit: query.limit };
    const attachedKeys = await client.query('keys.attached', args, leaseRead, deadlineMs);
    setReadHeaders(ctx, pickNewerView(view, attachedKeys.view));
    const { keys, locks, next, count } = attachedKeys.answer;
    ctx.body = {
      ...toLeaseBody(answer.found),
      keys: keys.map(toKeyField),
      locks,
      count,
      cursor: next === undefined ? null : formatLeaseCursor(next),
    };
  },
});

const pickNewerView = (first: ReadView, second: ReadView): ReadView =>
  first.appliedIndex > second.appliedIndex ? first : second;

const revokeRoute = route({
  method: 'delete',
  path: '/v1/leases/:id',
  permission: 'keys:write',
  params,
  isWrite: true,
  retryHint: 'Retry the request. "revoked": false means that the lease has already ended.',
  async handle(ctx, context, { params: { id: lease }, ...options }) {
    const operation = { op: 'leases.revoke', leases: [lease] } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { lease, revoked: answer.ended > 0, leader };
  },
});

/** Routes for leases. When a lease expires, the keys and locks attached to it are deleted. */
export const leaseRoutes: readonly Route[] = [
  grantRoute,
  keepAliveMany,
  keepAlive,
  listRoute,
  getRoute,
  revokeRoute,
];
