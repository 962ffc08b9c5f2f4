import { z } from 'zod';
import { abortProblem } from '../../api/abort-problem.ts';
import { customParam, integerParam } from '../../api/core/fields.ts';
import { toKeyField } from '../../api/kv/item-body.ts';
import { formatLeaseCursor, parseLeaseCursor } from '../../api/kv/key-cursor.ts';
import { lease as leaseField, ttlMs } from '../../api/kv/lease-fields.ts';
import type { ReadView } from '../../client/read/query.ts';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { leasesPerOperationMax } from '../../machines/leases/machine.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { keepLeasesAlive } from './keep-alive.ts';

const defaultLimit = 100;
const limitMax = 1000;
const leaseIdParam = integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER });
const leaseParamsSchema = z.strictObject({ id: leaseIdParam });
const limitParam = integerParam({ min: 1, max: limitMax }).default(defaultLimit);
/**
 * Read options that send a query to the leader, because only the leader knows a lease's remaining
 * TTL.
 */

const grantLeaseRoute = route({
  method: 'post',
  path: '/v1/leases',
  permission: 'keys:write',
  body: jsonBody(z.strictObject({ ttlMs }), '{"ttlMs":10000}'),
  isWrite: true,
  retryHint: 'Grant another lease. An unused lease expires on its own.',
  async handle(ctx, context, { body, ...options }) {
    const appliedTransaction = await runOperation(
      ctx,
      context,
      { op: 'leases.grant', ttlMs: body.ttlMs },
      options,
    );
    ctx.status = 201;
    ctx.body = {
      lease: appliedTransaction.answer.lease,
      ttl_ms: appliedTransaction.answer.ttlMs,
      leader: appliedTransaction.leader,
    };
  },
});

const batchKeepAliveRoute = route({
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

const keepAliveRoute = route({
  method: 'post',
  path: '/v1/leases/:id/keepalive',
  permission: 'keys:write',
  params: leaseParamsSchema,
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

const listLeasesRoute = route({
  method: 'get',
  path: '/v1/leases',
  permission: 'keys:read',
  query: z.strictObject({ start: leaseIdParam.default(1), limit: limitParam }),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { answer, view } = await client.query('leases.list', query, leaseReadOptions, deadlineMs);
    setReadHeaders(ctx, view);
    const { leases, count, next = null } = answer;
    ctx.body = { leases: leases.map(toLeaseBody), count, next };
  },
});

const firstPageCursor = '' as ByteString;

const getLeaseRoute = route({
  method: 'get',
  path: '/v1/leases/:id',
  permission: 'keys:read',
  params: leaseParamsSchema,
  query: z.strictObject({
    cursor: customParam(parseLeaseCursor, 'the cursor returned with the previous page').default(
      firstPageCursor,
    ),
    limit: limitParam,
  }),
  async handle(ctx, { client }, { params: { id: lease }, query, deadlineMs }) {
    const { answer, view } = await client.query(
      'leases.get',
      { lease },
      leaseReadOptions,
      deadlineMs,
    );
    if (answer.found === undefined) throw abortProblem('leaseNotFound');
    const args = { lease, start: query.cursor, limit: query.limit };
    const attachedKeys = await client.query('keys.attached', args, leaseReadOptions, deadlineMs);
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

const revokeLeaseRoute = route({
  method: 'delete',
  path: '/v1/leases/:id',
  permission: 'keys:write',
  params: leaseParamsSchema,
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
  grantLeaseRoute,
  batchKeepAliveRoute,
  keepAliveRoute,
  listLeasesRoute,
  getLeaseRoute,
  revokeLeaseRoute,
];
