import { z } from 'zod';
import { abortProblem } from '../../api/abort-problem.ts';
import { textOf, wholeNumber } from '../../api/core/fields.ts';
import { keyBody } from '../../api/kv/item-body.ts';
import type { ReadView } from '../../client/read/query.ts';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { leasesPerOperationMax } from '../../machines/leases/machine.ts';
import type { QueryAnswer } from '../../machines/runtime/registry.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { operate } from '../http/transact.ts';
import { keepLeasesAlive } from './keep-alive.ts';
import { attachedCursorOf, attachedCursorText } from './key-cursor.ts';
import { lease as leaseField, ttlMs } from './lease-fields.ts';

const defaultLimit = 100;
const limitMax = 1000;
const leaseNumber = wholeNumber({ min: 1, max: Number.MAX_SAFE_INTEGER });
const params = z.strictObject({ id: leaseNumber });
const limit = wholeNumber({ min: 1, max: limitMax }).default(defaultLimit);
/** Only the leader knows the remaining time of a lease. */
const byLease = { consistency: 'lease' } as const;

const grant = route({
  method: 'post',
  path: '/v1/leases',
  body: jsonBody(z.strictObject({ ttlMs }), '{"ttlMs":10000}'),
  isWrite: true,
  ifUnknown: 'Grant another lease. An unused lease expires on its own.',
  async answer(ctx, context, { body, ...sending }) {
    const done = await operate(ctx, context, { op: 'leases.grant', ttlMs: body.ttlMs }, sending);
    ctx.status = 201;
    ctx.body = { lease: done.answer.lease, ttl_ms: done.answer.ttlMs, leader: done.leader };
  },
});

const keepAliveMany = route({
  method: 'post',
  path: '/v1/leases/keepalive',
  body: jsonBody(
    z.strictObject({ leases: z.array(leaseField).min(1).max(leasesPerOperationMax) }),
    '{"leases":[7]}',
    // A thousand large lease IDs exceed the small body limit.
    { isLarge: true },
  ),
  ifUnknown: 'The keep-alive is safe to retry.',
  async answer(ctx, { client }, { body: { leases }, deadlineMs }) {
    const { answer, view } = await keepLeasesAlive(client, leases, deadlineMs);
    describeRead(ctx, view);
    const kept = keptIn(answer);
    ctx.body = {
      leases: leases.map(lease => ({
        lease,
        alive: kept.has(lease),
        ttl_ms: kept.get(lease) ?? 0,
      })),
      leader: view.server,
    };
  },
});

const keptIn = ({ leases }: QueryAnswer<'leases.keepAlive'>): ReadonlyMap<number, number> =>
  new Map(leases.filter(({ ttlMs }) => ttlMs > 0).map(({ lease, ttlMs }) => [lease, ttlMs]));

const keepAlive = route({
  method: 'post',
  path: '/v1/leases/:id/keepalive',
  params,
  ifUnknown: 'The keep-alive is safe to retry.',
  async answer(ctx, { client }, { params: { id: lease }, deadlineMs }) {
    const { answer, view } = await keepLeasesAlive(client, [lease], deadlineMs);
    const keptMs = keptIn(answer).get(lease);
    if (keptMs === undefined) throw abortProblem('leaseNotFound');
    describeRead(ctx, view);
    ctx.body = { lease, ttl_ms: keptMs, leader: view.server };
  },
});

type LeaseShown = NonNullable<QueryAnswer<'leases.get'>['found']>;

const leaseBody = ({ lease, ttlMs, remainingMs, isPrivate }: LeaseShown) => ({
  lease,
  ttl_ms: ttlMs,
  remaining_ms: remainingMs ?? null,
  private: isPrivate,
});

const list = route({
  method: 'get',
  path: '/v1/leases',
  query: z.strictObject({ start: leaseNumber.default(1), limit }),
  async answer(ctx, { client }, { query, deadlineMs }) {
    const { answer, view } = await client.query('leases.list', query, byLease, deadlineMs);
    describeRead(ctx, view);
    const { leases, count, next = null } = answer;
    ctx.body = { leases: leases.map(leaseBody), count, next };
  },
});

const firstPage = '' as ByteString;

const show = route({
  method: 'get',
  path: '/v1/leases/:id',
  params,
  query: z.strictObject({
    cursor: textOf(attachedCursorOf, 'the cursor returned with the previous page').default(
      firstPage,
    ),
    limit,
  }),
  async answer(ctx, { client }, { params: { id: lease }, query, deadlineMs }) {
    const { answer, view } = await client.query('leases.get', { lease }, byLease, deadlineMs);
    if (answer.found === undefined) throw abortProblem('leaseNotFound');
    const asked = { lease, start: query.cursor, limit: query.limit };
    const attached = await client.query('keys.attached', asked, byLease, deadlineMs);
    describeRead(ctx, newerOf(view, attached.view));
    const { keys, locks, next, count } = attached.answer;
    ctx.body = {
      ...leaseBody(answer.found),
      keys: keys.map(keyBody),
      locks,
      count,
      cursor: next === undefined ? null : attachedCursorText(next),
    };
  },
});

const newerOf = (one: ReadView, other: ReadView): ReadView =>
  one.appliedIndex > other.appliedIndex ? one : other;

const revoke = route({
  method: 'delete',
  path: '/v1/leases/:id',
  params,
  isWrite: true,
  ifUnknown: 'Retry the request. "revoked": false means that the lease has already ended.',
  async answer(ctx, context, { params: { id: lease }, ...sending }) {
    const operation = { op: 'leases.revoke', leases: [lease] } as const;
    const { answer, leader } = await operate(ctx, context, operation, sending);
    ctx.body = { lease, revoked: answer.ended > 0, leader };
  },
});

/** Routes for leases. When a lease expires, the keys and locks attached to it are deleted. */
export const leaseRoutes: readonly Route[] = [grant, keepAliveMany, keepAlive, list, show, revoke];
