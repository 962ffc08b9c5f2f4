import { z } from 'zod';
import { wholeNumber } from '../../api/core/fields.ts';
import { jobId, queueName } from '../../api/jobs/job-fields.ts';
import {
  configureOf,
  queueBody,
  settingsBody,
  settingsShape,
} from '../../api/jobs/queue-settings.ts';
import { jobWords } from '../../api/watch-events.ts';
import type { ServerDescription } from '../../client/cluster-client.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { answerEventsFrom } from '../http/sse.ts';
import { operate } from '../http/transact.ts';
import { checkReadDemand, readDemandFields } from '../kv/key-parameters.ts';

type QueueActivity = ServerDescription['queues'][number];

const revision = wholeNumber({ min: 0, max: Number.MAX_SAFE_INTEGER });
const query = z.strictObject(readDemandFields).superRefine(checkReadDemand);

const queues = route({
  method: 'get',
  path: '/v1/queues',
  query,
  async answer(ctx, { client }, { query, deadlineMs }) {
    const all = { queue: undefined };
    const { answer, view } = await client.query('jobs.queues', all, query, deadlineMs);
    describeRead(ctx, view);
    // Rates are best-effort: the queues are still listed if this call fails.
    const seen = await client
      .describe(view.server, deadlineMs, { wantsQueues: true })
      .catch(() => undefined);
    ctx.body = {
      queues: answer.queues.map(queue => ({
        ...queueBody(queue),
        ...activityBody(seen?.queues.find(one => one.queue === queue.name)),
      })),
      bytes: answer.bytes,
      bytes_max: answer.bytesMax,
    };
  },
});

/** Reports jobs per second over the last second and minute, as seen by the responding server. */
function activityBody(activity: QueueActivity | undefined) {
  const ratesOf = (mark: string) => {
    const { lastSecond = 0, lastMinute = 0 } = activity?.rates[mark] ?? {};
    return { last_second: lastSecond, last_minute: lastMinute };
  };
  return {
    per_second: { added: ratesOf('added'), claimed: ratesOf('claimed'), done: ratesOf('done') },
    waiting_workers: activity?.waitingWorkers ?? 0,
  };
}

const workers = route({
  method: 'get',
  path: '/v1/workers',
  query,
  async answer(ctx, { client, claims }, { query, deadlineMs }) {
    const { answer, view } = await client.query('jobs.workers', {}, query, deadlineMs);
    describeRead(ctx, view);
    const workers = answer.workers.map(worker => ({ ...worker, role: 'worker' }));
    ctx.body = { workers, waiting_here: claims.waitingCount };
  },
});

const params = z.strictObject({ queue: queueName });

/** Queues exist implicitly, so an unused name returns an empty queue. */
const one = route({
  method: 'get',
  path: '/v1/queues/:queue',
  params,
  query,
  async answer(ctx, { client }, { params: { queue }, query, deadlineMs }) {
    const { answer, view } = await client.query('jobs.queues', { queue }, query, deadlineMs);
    describeRead(ctx, view);
    ctx.body = answer.queues.map(queueBody)[0];
  },
});

const configure = route({
  method: 'patch',
  path: '/v1/queues/:queue',
  params,
  body: jsonBody(settingsShape, '{"paused":true}'),
  isWrite: true,
  ifUnknown: 'The request is safe to retry: applying the same settings twice has no effect.',
  async answer(ctx, context, { params: { queue }, body, ...sending }) {
    const { answer, leader } = await operate(ctx, context, configureOf(queue, body), sending);
    ctx.body = { queue, ...settingsBody(answer.settings), leader };
  },
});

/** Streams job state changes as server-sent events. */
const events = route({
  method: 'get',
  path: '/v1/jobs/events',
  query: z.strictObject({
    queue: queueName.optional(),
    id: jobId.optional(),
    after: revision.optional(),
  }),
  headers: z.strictObject({ 'Last-Event-ID': revision.optional() }),
  async answer(ctx, context, { query: { queue, id, after }, headers, deadlineMs }) {
    const subject = { machine: 'jobs', filter: { queue, id }, serialize: jobWords } as const;
    // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
    const seen = headers['Last-Event-ID'] ?? after;
    await answerEventsFrom(ctx, context, { subject, tellsProgress: false }, { seen, deadlineMs });
  },
});

/**
 * Routes for queues, workers and job events. They must be registered before `jobRoutes`, whose
 * `/v1/jobs/:id` would also match `/v1/jobs/events`.
 */
export const jobQueueRoutes: readonly Route[] = [queues, one, configure, workers, events];
