import { z } from 'zod';
import { integerParam } from '../../api/core/fields.ts';
import { serializeJournalEvent } from '../../api/watch-events.ts';
import { journalBounds } from '../../client/read/read-journal.ts';
import { type Route, route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';

const sequenceNumber = (min: number) => integerParam({ min, max: Number.MAX_SAFE_INTEGER });
const subject = { machine: 'journal', filter: {}, serialize: serializeJournalEvent } as const;
const probe: AccessProbe = (caller, ...options) =>
  caller.query('journal.entries', journalBounds, ...options);

/** Streams journal entries as server-sent events. Event IDs are sequence numbers. */
export const tailRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: '/v1/entries/tail',
    permission: 'journal:read',
    query: z.strictObject({ from: sequenceNumber(1).optional() }),
    headers: z.strictObject({ 'Last-Event-ID': sequenceNumber(0).optional() }),
    async handle(ctx, context, { query: { from }, headers, deadlineMs }) {
      // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
      const seen = headers['Last-Event-ID'] ?? (from === undefined ? undefined : from - 1);
      const stream = { subject, probe, sendsProgress: false };
      await streamEventsFrom(ctx, context, stream, { seen, deadlineMs });
    },
  }),
];
