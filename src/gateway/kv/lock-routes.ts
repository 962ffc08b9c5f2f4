import { z } from 'zod';
import { RequestProblem } from '../../api/core/problem.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { goneWith } from '../http/long-poll.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route, type Sending } from '../http/route.ts';
import { operate } from '../http/transact.ts';
import { keepLeasesAlive } from './keep-alive.ts';
import { lockName } from './key-parameters.ts';
import { holder, lease, lockTtl, msOf, problemOfHold, token } from './lease-fields.ts';

const waitMaxMs = 600_000;
const params = z.strictObject({ name: lockName });

const acquireShape = z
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
    const message = problemOfHold(body);
    if (message !== undefined) context.addIssue({ code: 'custom', path: ['ttl'], message });
  });

/** Acquires the lock, waiting in its queue for up to `waitMs`. */
const acquire = route({
  method: 'post',
  path: '/v1/locks/:name/acquire',
  params,
  body: jsonBody(acquireShape, '{"holder":"me","ttl":10}'),
  isWrite: true,
  ifUnknown: 'Retry as the same holder. If it already holds the lock, its token is returned.',
  async answer(ctx, context, { params: { name: lock }, body, ...sending }) {
    const { holder, ttl, lease, waitMs } = body;
    const hold = { ttlMs: ttl === undefined ? undefined : msOf(ttl), lease, waits: waitMs > 0 };
    const operation = { op: 'keys.acquire', lock, holder, ...hold } as const;
    // A client that disconnects leaves the wait queue.
    const gone = goneWith(ctx, waitMs);
    const untilMs = Date.now() + waitMs;
    for (let sendingNow = sending; ; sendingNow = { ...sending, idempotency: undefined }) {
      const { answer, leader } = await operate(ctx, context, operation, sendingNow);
      const { ticket = 0, ttlMs } = answer;
      const place = { ...answer, lock, holder, ticket, isPrivate: lease === undefined };
      const leftMs = Math.max(1, untilMs - Date.now());
      const ended = hasToken(answer)
        ? answer
        : await context.lockWaiters.wait(place, { waitMs: leftMs, signal: gone });
      if ('token' in ended) {
        const { token, revision } = ended;
        ctx.body = { lock, token, ttl_ms: ttlMs, lease: ended.lease, revision, leader };
        return;
      }
      // A request with an idempotency key joins the wait queue at most once.
      if (ended.type === 'late' || sending.idempotency !== undefined) {
        throw notGiven(ended.type, waitMs, sending);
      }
    }
  },
});

const hasToken = <Held extends { readonly token: number | undefined }>(
  held: Held,
): held is Held & { readonly token: number } => held.token !== undefined;

function notGiven(
  ended: 'late' | 'lost',
  waitMs: number,
  { idempotency }: Sending,
): RequestProblem {
  const detail =
    ended === 'late'
      ? `the lock was not acquired within ${waitMs} ms`
      : 'the request is no longer in the wait queue: its lease ended or the wait was cancelled';
  const key = idempotency === undefined ? '' : ' with another Idempotency-Key';
  const hint = `Acquire the lock again${key}. The request will join the end of the wait queue.`;
  return new RequestProblem('lockHeld', detail, hint);
}

const renew = route({
  method: 'post',
  path: '/v1/locks/:name/renew',
  params,
  body: jsonBody(z.strictObject({ token, ttl: lockTtl }), '{"token":9,"ttl":10}'),
  isWrite: true,
  ifUnknown: 'The renewal is safe to retry.',
  async answer(ctx, context, { params: { name: lock }, body, ...sending }) {
    const renewal = { lock, token: body.token, ttlMs: msOf(body.ttl) };
    if (sending.idempotency === undefined && (await keepAlive(ctx, context, renewal, sending)))
      return;
    const { answer, leader } = await operate(
      ctx,
      context,
      { op: 'keys.renew', ...renewal },
      sending,
    );
    const { token, lease, ttlMs, revision } = answer;
    ctx.body = { lock, token, lease, ttl_ms: ttlMs, revision, leader };
  },
});

type Renewal = { readonly lock: string; readonly token: number; readonly ttlMs: number };

/**
 * Tries to renew the lock with a lease keep-alive, avoiding a log write. Returns false if the token
 * or the TTL differs.
 */
async function keepAlive(
  ctx: Exchange,
  { client }: GatewayContext,
  { lock, token, ttlMs }: Renewal,
  { deadlineMs }: Sending,
): Promise<boolean> {
  const demand = { consistency: 'lease' } as const;
  const named = await client.query('keys.lock', { lock, limit: 1 }, demand, deadlineMs);
  const { found } = named.answer;
  if (found?.token !== token) return false;
  const { lease, revision } = found;
  const { answer, view } = await keepLeasesAlive(client, [lease], deadlineMs);
  const isKept = answer.leases.some(one => one.lease === lease && one.ttlMs === ttlMs);
  if (!isKept) return false;
  describeRead(ctx, view);
  ctx.body = { lock, token, lease, ttl_ms: ttlMs, revision, leader: view.server };
  return true;
}

const release = route({
  method: 'post',
  path: '/v1/locks/:name/release',
  params,
  body: jsonBody(z.strictObject({ token }), '{"token":9}'),
  isWrite: true,
  ifUnknown: 'Retry the request. 409 staleToken means that the lock is already released.',
  async answer(ctx, context, { params: { name: lock }, body, ...sending }) {
    const operation = { op: 'keys.release', lock, token: body.token } as const;
    const { answer, leader } = await operate(ctx, context, operation, sending);
    ctx.body = { lock, released: true, revision: answer.revision, leader };
  },
});

/** Routes to acquire, renew and release locks. Fencing tokens increase with each acquisition. */
export const lockRoutes: readonly Route[] = [acquire, renew, release];
