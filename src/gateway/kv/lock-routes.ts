import { RequestProblem } from '../../api/core/problem.ts';
import { secondsToMs } from '../../api/kv/lease-fields.ts';
import { locksGroup } from '../../api/routes/locks.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { gatewayRoute, type Route, route, type WriteOptions } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { keepLeasesAlive } from './keep-alive.ts';
import { createHolder } from './unique-holders.ts';

const hasToken = <Held extends { readonly token: number | undefined }>(
  held: Held,
): held is Held & { readonly token: number } => held.token !== undefined;

function notAcquiredError(
  outcome: 'late' | 'lost',
  waitMs: number,
  { idempotency }: WriteOptions,
): RequestProblem {
  const detail =
    outcome === 'late'
      ? `the lock was not acquired within ${waitMs} ms`
      : 'the request is no longer in the wait queue: its lease ended or the wait was cancelled';
  const idempotencyHint = idempotency === undefined ? '' : ' with another Idempotency-Key';
  const hint = `Acquire the lock again${idempotencyHint}. The request will join the end of the wait queue.`;
  return new RequestProblem('lockHeld', detail, hint);
}

type Renewal = { readonly lock: string; readonly token: number; readonly ttlMs: number };

/**
 * Tries to renew the lock with a lease keep-alive, which avoids a log write. Returns false if the
 * request's fencing token or TTL differs from the lock's.
 */
async function tryRenewByKeepAlive(
  ctx: Exchange,
  { client }: RouteContext,
  { lock, token, ttlMs }: Renewal,
  { deadlineMs }: WriteOptions,
): Promise<boolean> {
  const readOptions = { consistency: 'lease' } as const;
  const lookup = await client.query('keys.lock', { lock, limit: 1 }, readOptions, deadlineMs);
  const { found } = lookup.answer;
  if (found?.token !== token) return false;
  const { lease, revision } = found;
  const { answer, view } = await keepLeasesAlive(client, [lease], deadlineMs);
  const isRenewed = answer.leases.some(entry => entry.lease === lease && entry.ttlMs === ttlMs);
  if (!isRenewed) return false;
  setReadHeaders(ctx, view);
  ctx.body = { lock, token, lease, ttl_ms: ttlMs, revision, leader: view.server };
  return true;
}

/** Routes to acquire, renew and release locks. Fencing tokens increase with each acquisition. */
export const lockRoutes: readonly Route[] = [
  // Acquires the lock, waiting in its queue for up to `waitMs`.
  gatewayRoute(
    locksGroup,
    'POST /v1/locks/{name}/acquire',
    async (ctx, context, { params: { name: lock }, body, ...options }) => {
      const { ttl, lease, waitMs } = body;
      const holder = createHolder(body.holder, context, options);
      const leaseOptions = {
        ttlMs: ttl === undefined ? undefined : secondsToMs(ttl),
        lease,
        waits: waitMs > 0,
      };
      const operation = { op: 'keys.acquire', lock, holder, ...leaseOptions } as const;
      // A client that disconnects leaves the wait queue.
      const clientGoneSignal = disconnectSignal(ctx, waitMs);
      const waitEndsAtMs = Date.now() + waitMs;
      for (
        let attemptOptions = options;
        ;
        attemptOptions = { ...options, idempotency: undefined }
      ) {
        const { answer, leader } = await runOperation(ctx, context, operation, attemptOptions);
        const { ticket = 0, ttlMs } = answer;
        const waiter = { ...answer, lock, holder, ticket, isPrivate: lease === undefined };
        const remainingMs = Math.max(1, waitEndsAtMs - Date.now());
        const outcome = hasToken(answer)
          ? answer
          : await context.lockWaiters.wait(waiter, {
              waitMs: remainingMs,
              signal: clientGoneSignal,
              client: context.client,
            });
        if ('token' in outcome) {
          const { token, revision } = outcome;
          ctx.body = { lock, token, ttl_ms: ttlMs, lease: outcome.lease, revision, leader };
          return;
        }
        // A request with an idempotency key joins the wait queue at most once.
        if (outcome.type === 'late' || options.idempotency !== undefined) {
          throw notAcquiredError(outcome.type, waitMs, options);
        }
      }
    },
  ),
  route(
    locksGroup,
    'POST /v1/locks/{name}/renew',
    async (ctx, context, { params: { name: lock }, body, ...options }) => {
      const renewal = { lock, token: body.token, ttlMs: secondsToMs(body.ttl) };
      if (
        options.idempotency === undefined &&
        (await tryRenewByKeepAlive(ctx, context, renewal, options))
      )
        return;
      const { answer, leader } = await runOperation(
        ctx,
        context,
        { op: 'keys.renew', ...renewal },
        options,
      );
      const { token, lease, ttlMs, revision } = answer;
      ctx.body = { lock, token, lease, ttl_ms: ttlMs, revision, leader };
    },
  ),
  route(
    locksGroup,
    'POST /v1/locks/{name}/release',
    async (ctx, context, { params: { name: lock }, body, ...options }) => {
      const operation = { op: 'keys.release', lock, token: body.token } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { lock, released: true, revision: answer.revision, leader };
    },
  ),
];
