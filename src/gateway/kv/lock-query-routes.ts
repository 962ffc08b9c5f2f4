import { locksGroup } from '../../api/routes/locks.ts';
import { formatEvent, serializeLockEvent } from '../../api/watch-events.ts';
import { endOfKey } from '../../common/codec/byte-string.ts';
import { toHolderName } from '../../common/lock-holder.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { lockKey } from '../../machines/kv/reserved.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { gatewayRoute, type Route, route } from '../http/route.ts';
import { streamEvents } from '../http/sse.ts';

type HeldLock = NonNullable<QueryResult<'keys.lock'>['found']>;

const toLockBody = ({ holder, token, lease, remainingMs, revision, waiting }: HeldLock) => ({
  holder: toHolderName(holder),
  token,
  lease,
  remaining_ms: remainingMs ?? null,
  revision,
  waiting,
});

/** Routes to list, inspect and watch locks. */
export const lockQueryRoutes: readonly Route[] = [
  route(
    locksGroup,
    'GET /v1/locks',
    async (ctx, { client }, { query: { start = '', limit }, deadlineMs }) => {
      const args = { start, limit };
      const { answer, view } = await client.query('keys.locks', args, leaseReadOptions, deadlineMs);
      setReadHeaders(ctx, view);
      ctx.body = {
        locks: answer.locks.map(heldLock => ({ lock: heldLock.name, ...toLockBody(heldLock) })),
        count: answer.count,
        next: answer.next ?? null,
      };
    },
  ),
  route(
    locksGroup,
    'GET /v1/locks/{name}',
    async (ctx, { client }, { params: { name: lock }, query, deadlineMs }) => {
      const args = { lock, limit: query.limit };
      const { answer, view } = await client.query('keys.lock', args, leaseReadOptions, deadlineMs);
      const { found, waiters } = answer;
      setReadHeaders(ctx, view);
      ctx.body = {
        lock,
        held: found !== undefined,
        ...(found === undefined ? {} : toLockBody(found)),
        waiters: waiters.map(({ holder, lease, remainingMs }) => ({
          holder: toHolderName(holder),
          lease,
          remaining_ms: remainingMs ?? null,
        })),
      };
    },
  ),
  // Streams the current holder and every change of holder, for example to observe an election.
  gatewayRoute(
    locksGroup,
    'GET /v1/locks/{name}/watch',
    async (ctx, context, { params: { name: lock }, headers, deadlineMs }) => {
      context.streams.admit(ctx);
      // Read the revision first, so a change between the two reads is sent twice rather than lost.
      const newestRevision = await context.watches.newestRevision(
        context.client,
        { machine: 'keys' },
        deadlineMs,
      );
      const args = { lock, limit: 1 };
      const { answer } = await context.client.query(
        'keys.lock',
        args,
        leaseReadOptions,
        deadlineMs,
      );
      const { found } = answer;
      const initialEvents =
        found === undefined
          ? formatEvent('free', newestRevision, { lock, revision: newestRevision })
          : formatEvent('held', newestRevision, {
              lock,
              holder: toHolderName(found.holder),
              token: found.token,
              lease: found.lease,
              revision: found.revision,
            });
      const key = lockKey(lock);
      const eventOptions = { puts: true, deletes: true, withPrevious: false };
      const filter = { start: key, end: endOfKey(key), ...eventOptions };
      const subject = { machine: 'keys', filter, serialize: serializeLockEvent } as const;
      const after = Math.min(newestRevision, headers['Last-Event-ID'] ?? newestRevision);
      await streamEvents(ctx, context, { subject, after, sendsProgress: false, initialEvents });
    },
  ),
];
