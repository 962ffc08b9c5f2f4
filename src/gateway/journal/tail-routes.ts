import { journalGroup } from '../../api/routes/journal.ts';
import { serializeJournalEvent } from '../../api/watch-events.ts';
import { journalBounds } from '../../client/read/read-journal.ts';
import { gatewayRoute, type Route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';

const subject = { machine: 'journal', filter: {}, serialize: serializeJournalEvent } as const;
const probe: AccessProbe = (caller, ...options) =>
  caller.query('journal.entries', journalBounds, ...options);

/** Streams journal entries as server-sent events. Event IDs are sequence numbers. */
export const tailRoutes: readonly Route[] = [
  gatewayRoute(
    journalGroup,
    'GET /v1/entries/tail',
    async (ctx, context, { query: { from }, headers, deadlineMs }) => {
      // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
      const seen = headers['Last-Event-ID'] ?? (from === undefined ? undefined : from - 1);
      const stream = { subject, probe, sendsProgress: false };
      await streamEventsFrom(ctx, context, stream, { seen, deadlineMs });
    },
  ),
];
