import { journalGroup } from '../../api/routes/journal.ts';
import { formatResumeId, serializeJournalEvent } from '../../api/watch-events.ts';
import { prepareTail, readBounds } from '../../requests/journal-reads.ts';
import { acceptsEvents } from '../http/event-source.ts';
import { gatewayRoute, type Route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';

/** Streams journal entries as server-sent events. Event IDs are sequence numbers. */
export const tailRoutes: readonly Route[] = [
  gatewayRoute(
    journalGroup,
    'GET /v1/entries/tail',
    async (ctx, context, { query, headers, deadlineMs }) => {
      // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
      const last = headers['Last-Event-ID'];
      const seq = Math.min(last?.seq ?? 0, Number.MAX_SAFE_INTEGER - 1);
      const position = last && {
        ...(query.after === undefined ? { from: seq + 1 } : { after: seq }),
        history: last.history ?? query.history,
      };
      const { after, history, ...feed } = await prepareTail(
        context.client,
        { ...query, ...position },
        deadlineMs,
      );
      const probe: AccessProbe = (caller, ...options) => readBounds(caller, query, ...options);
      // Clients that do not ask for events, such as the SDK, expect every ID to be a number.
      const idHistory = acceptsEvents(ctx.req) ? history : undefined;
      const subject = { ...feed, history: idHistory, serialize: serializeJournalEvent };
      const stream = {
        subject,
        probe,
        sendsProgress: false,
        startFields: { history },
        initialEvents: formatResumeId(after, idHistory),
      };
      await streamEventsFrom(ctx, context, stream, { seen: after, deadlineMs });
    },
  ),
];
