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
      const { after, history, ...feed } = await prepareTail(
        context.client,
        query,
        deadlineMs,
        headers['Last-Event-ID'],
      );
      const { beganAfter } = feed.reader;
      const resumeSuffix = beganAfter === undefined ? history : `${history}.${beganAfter}`;
      const probe: AccessProbe = (caller, ...options) => readBounds(caller, query, ...options);
      // Clients that do not ask for events, such as the SDK, expect every ID to be a number.
      const idHistory = acceptsEvents(ctx.req) ? resumeSuffix : undefined;
      const subject = { ...feed, history: idHistory, serialize: serializeJournalEvent };
      const stream = {
        subject,
        probe,
        sendsProgress: false,
        startFields: { history, began_after: beganAfter },
        initialEvents: formatResumeId(after, idHistory),
      };
      await streamEventsFrom(ctx, context, stream, { seen: after, deadlineMs });
    },
  ),
];
