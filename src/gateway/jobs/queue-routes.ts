import { z } from 'zod';
import { booleanParam, integerParam } from '../../api/core/fields.ts';
import { serializeDetailedJobEvent } from '../../api/jobs/job-events.ts';
import { existingJobIdSchema, queueNameSchema } from '../../api/jobs/job-fields.ts';
import {
  queueSettingsSchema,
  toConfigureOperation,
  toQueueBody,
  toSettingsBody,
} from '../../api/jobs/queue-settings.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { serializeJobEvent } from '../../api/watch-events.ts';
import type { ServerDescription } from '../../client/cluster-client.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';
import { runOperation } from '../http/transact.ts';
import type { WatchSubject } from '../watch/shared-watch.ts';

type QueueActivity = ServerDescription['queues'][number];

const revisionSchema = integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER });
const readOptionsSchema = z.strictObject(readOptionFields).superRefine(checkReadOptions);

const listQueuesRoute = route({
  method: 'get',
  path: '/v1/queues',
  permission: 'queues:read',
  query: readOptionsSchema,
  async handle(ctx, { client, gatewayClient }, { query, deadlineMs }) {
    const allQueuesQuery = { queue: undefined };
    const { answer, view } = await client.query('jobs.queues', allQueuesQuery, query, deadlineMs);
    setReadHeaders(ctx, view);
    // Job rates are best-effort: the queues are still listed if this call fails. Using the
    // gateway's own credentials is safe, because the query above proved that the caller may read
    // every queue.
    const description = await gatewayClient
      .describe(view.server, deadlineMs, { wantsQueues: true })
      .catch(() => undefined);
    ctx.body = {
      queues: answer.queues.map(queue => ({
        ...toQueueBody(queue),
        ...toActivityBody(description?.queues.find(activity => activity.queue === queue.name)),
      })),
      bytes: answer.bytes,
      bytes_max: answer.bytesMax,
    };
  },
});

/** Reports jobs per second over the last second and minute, as seen by the responding server. */
function toActivityBody(activity: QueueActivity | undefined) {
  const getRates = (event: string) => {
    const { lastSecond = 0, lastMinute = 0 } = activity?.rates[event] ?? {};
    return { last_second: lastSecond, last_minute: lastMinute };
  };
  return {
    per_second: { added: getRates('added'), claimed: getRates('claimed'), done: getRates('done') },
    waiting_workers: activity?.waitingWorkers ?? 0,
  };
}

const listWorkersRoute = route({
  method: 'get',
  path: '/v1/workers',
  permission: 'queues:read',
  query: readOptionsSchema,
  async handle(ctx, { client, claims }, { query, deadlineMs }) {
    const { answer, view } = await client.query('jobs.workers', {}, query, deadlineMs);
    setReadHeaders(ctx, view);
    const workers = answer.workers.map(worker => ({ ...worker, role: 'worker' }));
    ctx.body = { workers, waiting_here: claims.waitingCount };
  },
});

const queueParamsSchema = z.strictObject({ queue: queueNameSchema });

/** Queues exist implicitly, so an unused name returns an empty queue. */
const getQueueRoute = route({
  method: 'get',
  path: '/v1/queues/:queue',
  permission: 'queues:read',
  params: queueParamsSchema,
  query: readOptionsSchema,
  async handle(ctx, { client }, { params: { queue }, query, deadlineMs }) {
    const { answer, view } = await client.query('jobs.queues', { queue }, query, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = answer.queues.map(toQueueBody)[0];
  },
});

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
 * Routes for queues, workers and job events. They must be registered before `jobRoutes`, whose
 * `/v1/jobs/:id` would also match `/v1/jobs/events`.
 */
export const jobQueueRoutes: readonly Route[] = [
  listQueuesRoute,
  getQueueRoute,
  configureQueueRoute,
  listWorkersRoute,
  jobEventsRoute,
];
