import { abortProblem } from '../../api/abort-problem.ts';
import { toKeyField } from '../../api/kv/item-body.ts';
import { formatLeaseCursor } from '../../api/kv/key-cursor.ts';
import { leasesGroup } from '../../api/routes/leases.ts';
import type { ReadView } from '../../client/read/query.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { keepLeasesAlive } from './keep-alive.ts';

const getRenewedTtls = ({ leases }: QueryResult<'leases.keepAlive'>): ReadonlyMap<number, number> =>
  new Map(leases.filter(({ ttlMs }) => ttlMs > 0).map(({ lease, ttlMs }) => [lease, ttlMs]));

type LeaseInfo = NonNullable<QueryResult<'leases.get'>['found']>;

const toLeaseBody = ({ lease, ttlMs, remainingMs, isPrivate }: LeaseInfo) => ({
  lease,
  ttl_ms: ttlMs,
  remaining_ms: remainingMs ?? null,
  private: isPrivate,
});

const pickNewerView = (first: ReadView, second: ReadView): ReadView =>
  first.appliedIndex > second.appliedIndex ? first : second;

/** Routes for leases. When a lease expires, the keys and locks attached to it are deleted. */
export const leaseRoutes: readonly Route[] = [
  route(leasesGroup, 'POST /v1/leases', async (ctx, context, { body, ...options }) => {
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
  }),

  route(
    leasesGroup,
    'POST /v1/leases/keepalive',
    async (ctx, { client }, { body: { leases }, deadlineMs }) => {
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
  ),

  route(
    leasesGroup,
    'POST /v1/leases/{id}/keepalive',
    async (ctx, { client }, { params: { id: lease }, deadlineMs }) => {
      const { answer, view } = await keepLeasesAlive(client, [lease], deadlineMs);
      const renewedTtlMs = getRenewedTtls(answer).get(lease);
      if (renewedTtlMs === undefined) throw abortProblem('leaseNotFound');
      setReadHeaders(ctx, view);
      ctx.body = { lease, ttl_ms: renewedTtlMs, leader: view.server };
    },
  ),

  route(leasesGroup, 'GET /v1/leases', async (ctx, { client }, { query, deadlineMs }) => {
    const { answer, view } = await client.query('leases.list', query, leaseReadOptions, deadlineMs);
    setReadHeaders(ctx, view);
    const { leases, count, next = null } = answer;
    ctx.body = { leases: leases.map(toLeaseBody), count, next };
  }),

  route(
    leasesGroup,
    'GET /v1/leases/{id}',
    async (ctx, { client }, { params: { id: lease }, query, deadlineMs }) => {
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
  ),

  route(
    leasesGroup,
    'DELETE /v1/leases/{id}',
    async (ctx, context, { params: { id: lease }, ...options }) => {
      const operation = { op: 'leases.revoke', leases: [lease] } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { lease, revoked: answer.ended > 0, leader };
    },
  ),
];
