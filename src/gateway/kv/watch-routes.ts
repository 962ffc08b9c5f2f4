import { toKeyBounds } from '../../api/kv/key-range.ts';
import { keysGroup } from '../../api/routes/keys.ts';
import { createKeySerializer } from '../../api/watch-events.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { gatewayRoute, type Route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';

/** Streams key changes as server-sent events. Event IDs are revisions. */
export const watchRoutes: readonly Route[] = [
  gatewayRoute(keysGroup, 'GET /v1/watch', async (ctx, context, { query, headers, deadlineMs }) => {
    const { from, filter, prev: withPrevious } = query;
    const requestedRevision =
      query.after ?? (from === undefined ? undefined : Math.max(0, from - 1));
    // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
    const seenRevision = headers['Last-Event-ID'] ?? requestedRevision;
    const eventOptions = { puts: filter !== 'delete', deletes: filter !== 'put', withPrevious };
    const subject = {
      machine: 'keys',
      filter: { ...toKeyBounds(query), ...eventOptions },
      serialize: createKeySerializer({ withPrevious }),
    } as const;
    const range = keyRange({ ...toKeyBounds(query), limit: 1, countOnly: true });
    const probe: AccessProbe = (caller, ...options) =>
      caller.query('keys.range', range, ...options);
    const stream = { subject, probe, sendsProgress: query.progress };
    await streamEventsFrom(ctx, context, stream, { seen: seenRevision, deadlineMs });
  }),
];
