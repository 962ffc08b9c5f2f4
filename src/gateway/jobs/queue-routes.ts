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
    // Where nobody can tell of the last minute, all else is told.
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

/** As the answering server has seen it: how many a second, over the last one and the last sixty. */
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

/** Whatever has a name is a queue: one that nobody has used yet is empty. */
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
  ifUnknown: 'Send it again: settings are the same however often they are made.',
  async answer(ctx, context, { params: { queue }, body, ...sending }) {
    const { answer, leader } = await operate(ctx, context, configureOf(queue, body), sending);
    ctx.body = { queue, ...settingsBody(answer.settings), leader };
  },
});

/** Every change of state of jobs, as server-sent events. */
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
    const subject = { machine: 'jobs', filter: { queue, id }, words: jobWords } as const;
    // A browser that comes back repeats the address: what it has seen counts more.
    const seen = headers['Last-Event-ID'] ?? after;
    await answerEventsFrom(ctx, context, { subject, tellsProgress: false }, { seen, deadlineMs });
  },
});

/** How the work goes on. `events` stands before the jobs, for it could be one. */
export const jobQueueRoutes: readonly Route[] = [queues, one, configure, workers, events];
