import { z } from 'zod';
import { RequestProblem } from '../../api/core/problem.ts';
import { lockName } from '../../api/kv/key-parameters.ts';
import {
  holder,
  lease,
  lockTtl,
  secondsToMs,
  token,
  validateTtlOrLease,
} from '../../api/kv/lease-fields.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route, type WriteOptions } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { keepLeasesAlive } from './keep-alive.ts';

const waitMaxMs = 600_000;
const lockParamsSchema = z.strictObject({ name: lockName });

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

/** Acquires the lock, waiting in its queue for up to `waitMs`. */
const acquireLockRoute = route({
  method: 'post',
  path: '/v1/locks/:name/acquire',
  permission: 'locks:write',
  params: lockParamsSchema,
  body: jsonBody(acquireSchema, '{"holder":"me","ttl":10}'),
  isWrite: true,
  retryHint: 'Retry as the same holder. If it already holds the lock, its token is returned.',
  async handle(ctx, context, { params: { name: lock }, body, ...options }) {
    const { holder, ttl, lease, waitMs } = body;
    const leaseOptions = {
      ttlMs: ttl === undefined ? undefined : secondsToMs(ttl),
      lease,
      waits: waitMs > 0,
    };
    const operation = { op: 'keys.acquire', lock, holder, ...leaseOptions } as const;
    // A client that disconnects leaves the wait queue.
    const clientGoneSignal = disconnectSignal(ctx, waitMs);
    const waitEndsAtMs = Date.now() + waitMs;
    for (let attemptOptions = options; ; attemptOptions = { ...options, idempotency: undefined }) {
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
});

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

const renewLockRoute = route({
  method: 'post',
  path: '/v1/locks/:name/renew',
  permission: 'locks:write',
  params: lockParamsSchema,
  body: jsonBody(z.strictObject({ token, ttl: lockTtl }), '{"token":9,"ttl":10}'),
  isWrite: true,
  retryHint: 'The renewal is safe to retry.',
  async handle(ctx, context, { params: { name: lock }, body, ...options }) {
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
});

type Renewal = { readonly lock: string; readonly token: number; readonly ttlMs: number };

/**
 * Tries to renew the lock with a lease keep-alive, which avoids a log write. Returns false if the
 * request's fencing token or TTL differs from the lock's.
 */
async function tryRenewByKeepAlive(
  ctx: Exchange,
  { client }: GatewayContext,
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

const releaseLockRoute = route({
  method: 'post',
  path: '/v1/locks/:name/release',
  permission: 'locks:write',
  params: lockParamsSchema,
  body: jsonBody(z.strictObject({ token }), '{"token":9}'),
  isWrite: true,
  retryHint: 'Retry the request. 409 staleToken means that the lock is already released.',
  async handle(ctx, context, { params: { name: lock }, body, ...options }) {
    const operation = { op: 'keys.release', lock, token: body.token } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { lock, released: true, revision: answer.revision, leader };
  },
});

/** Routes to acquire, renew and release locks. Fencing tokens increase with each acquisition. */
export const lockRoutes: readonly Route[] = [acquireLockRoute, renewLockRoute, releaseLockRoute];
