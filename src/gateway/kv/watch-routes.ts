import { z } from 'zod';
import { booleanParam, integerParam } from '../../api/core/fields.ts';
import { keyField } from '../../api/kv/key-parameters.ts';
import { checkRange, rangeFields, toKeyBounds } from '../../api/kv/key-range.ts';
import { createKeySerializer } from '../../api/watch-events.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { type Route, route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';

const revisionSchema = integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER });
const watchHeadersSchema = z.strictObject({ 'Last-Event-ID': revisionSchema.optional() });

const watchSchema = z
  .strictObject({
    key: keyField().optional(),
    ...rangeFields,
    after: revisionSchema.optional(),
    from: revisionSchema.optional(),
    prev: booleanParam().default(false),
    filter: z.enum(['put', 'delete']).optional(),
    progress: booleanParam().default(false),
  })
  .superRefine(checkRange)
  .superRefine(({ after, from }, context) => {
    if (after === undefined || from === undefined) return;
    const message = 'but "after" is also set: use either "from" (inclusive) or "after" (exclusive)';
    context.addIssue({ code: 'custom', path: ['from'], message });
  });

/** Streams key changes as server-sent events. Event IDs are revisions. */
export const watchRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: '/v1/watch',
    permission: 'keys:read',
    query: watchSchema,
    headers: watchHeadersSchema,
    async handle(ctx, context, { query, headers, deadlineMs }) {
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
    },
  }),
];
