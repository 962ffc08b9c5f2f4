import { z } from 'zod';
import { booleanParam, integerParam } from '../../api/core/fields.ts';
import { serializeDetailedJobEvent } from '../../api/jobs/job-events.ts';
import { existingJobIdSchema, queueNameSchema } from '../../api/jobs/job-fields.ts';
import {
  queueSettingsSchema,
  toConfigureOperation,
  toSettingsBody,
} from '../../api/jobs/queue-settings.ts';
import { serializeJobEvent } from '../../api/watch-events.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';
import { runOperation } from '../http/transact.ts';
import type { WatchSubject } from '../watch/shared-watch.ts';

const revisionSchema = integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER });
const queueParamsSchema = z.strictObject({ queue: queueNameSchema });

const configureQueueRoute = route({
  method: 'patch',
  path: '/v1/queues/:queue',
  permission: 'queues:manage',
  params: queueParamsSchema,
  body: jsonBody(queueSettingsSchema, '{"paused":true}'),
  isWrite: true,
  retryHint: 'The request is safe to retry: applying the same settings twice has no effect.',
  async handle(ctx, context, { params: { queue }, body, ...options }) {
    const { answer, leader } = await runOperation(
      ctx,
      context,
      toConfigureOperation(queue, body),
      options,
    );
    ctx.body = { queue, ...toSettingsBody(answer.settings), leader };
  },
});

/** Streams job state changes as server-sent events. */
const jobEventsRoute = route({
  method: 'get',
  path: '/v1/jobs/events',
  permission: 'queues:read',
  query: z.strictObject({
    queue: queueNameSchema.optional(),
    id: existingJobIdSchema.optional(),
    after: revisionSchema.optional(),
    details: booleanParam().default(false),
  }),
  headers: z.strictObject({ 'Last-Event-ID': revisionSchema.optional() }),
  async handle(ctx, context, { query: { queue, id, after, details }, headers, deadlineMs }) {
    // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
    const lastSeenRevision = headers['Last-Event-ID'] ?? after;
    const filter = { queue, state: undefined, type: undefined, worker: undefined };
    const firstJobQuery = { ...filter, limit: 1, from: { line: 0, place: 0 } };
    const probe: AccessProbe = (caller, ...options) =>
      caller.query('jobs.list', firstJobQuery, ...options);
    const stream = <Name extends WatchName>(subject: WatchSubject<Name>): Promise<void> =>
      streamEventsFrom(
        ctx,
        context,
        { subject, probe, sendsProgress: false },
        { seen: lastSeenRevision, deadlineMs },
      );
    await (details
      ? stream({
          machine: 'jobs.details',
          filter: { queue, id },
          serialize: serializeDetailedJobEvent,
        })
      : stream({ machine: 'jobs', filter: { queue, id }, serialize: serializeJobEvent }));
  },
});

/**
 * Routes for queue settings and job events. They must be registered before `jobRoutes`, whose
 * `/v1/jobs/:id` would also match `/v1/jobs/events`.
 */
export const jobQueueRoutes: readonly Route[] = [configureQueueRoute, jobEventsRoute];
