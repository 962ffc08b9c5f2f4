import { z } from 'zod';
import { flag, wholeNumber } from '../../api/core/fields.ts';
import { keyWords } from '../../api/watch-events.ts';
import { type Route, route } from '../http/route.ts';
import { answerEventsFrom } from '../http/sse.ts';
import { keyField } from './key-parameters.ts';
import { boundsOf, checkRange, rangeFields } from './key-range.ts';

const revision = wholeNumber({ min: 0, max: Number.MAX_SAFE_INTEGER });
const headers = z.strictObject({ 'Last-Event-ID': revision.optional() });

const watchShape = z
  .strictObject({
    key: keyField().optional(),
    ...rangeFields,
    after: revision.optional(),
    from: revision.optional(),
    prev: flag().default(false),
    filter: z.enum(['put', 'delete']).optional(),
    progress: flag().default(false),
  })
  .superRefine(checkRange)
  .superRefine(({ after, from }, context) => {
    if (after === undefined || from === undefined) return;
    const message =
      'but "after" is given, too: use either "from" (inclusive) or "after" (exclusive)';
    context.addIssue({ code: 'custom', path: ['from'], message });
  });

/** Streams key changes as server-sent events. Event IDs are revisions. */
export const watchRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: '/v1/watch',
    query: watchShape,
    headers,
    async answer(ctx, context, { query, headers, deadlineMs }) {
      const { from, filter, prev: withPrevious } = query;
      const named = query.after ?? (from === undefined ? undefined : Math.max(0, from - 1));
      // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
      const seen = headers['Last-Event-ID'] ?? named;
      const wants = { puts: filter !== 'delete', deletes: filter !== 'put', withPrevious };
      const subject = {
        machine: 'keys',
        filter: { ...boundsOf(query), ...wants },
        serialize: keyWords({ withPrevious }),
      } as const;
      const stream = { subject, tellsProgress: query.progress };
      await answerEventsFrom(ctx, context, stream, { seen, deadlineMs });
    },
  }),
];
