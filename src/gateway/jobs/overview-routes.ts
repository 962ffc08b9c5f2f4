import { type GroupRules, readGroupRules } from '../../api/jobs/group-rules.ts';
import type { QueueActivityBody, RateBody, WorkerBody } from '../../api/jobs/overview-body.ts';
import { toQueueBody } from '../../api/jobs/queue-settings.ts';
import { queuesGroup } from '../../api/routes/queues.ts';
import { workersGroup } from '../../api/routes/workers.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ReadOptions, ReadView } from '../../client/read/query.ts';
import { secondsPerMinute } from '../../common/units.ts';
import { overviewPageMax } from '../../machines/jobs/overview-queries.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';

type Queue = QueryResult<'jobs.queues'>['queues'][number];
type Rate = { readonly lastSecond: number; readonly lastMinute: number };

const defaultLimit = 100;

async function listAllQueues(client: ClusterClient, options: ReadOptions, timeoutMs: number) {
  const allQueuesQuery = { queue: undefined };
  const { answer, view } = await client.query('jobs.queues', allQueuesQuery, options, timeoutMs);
  const queues: QueueActivityBody[] = [];
  for (let first = 0; first < answer.queues.length; first += overviewPageMax) {
    const page = answer.queues.slice(first, first + overviewPageMax);
    queues.push(...(await describeQueues(client, page, view, timeoutMs)));
  }
  return { body: { queues, bytes: answer.bytes, bytes_max: answer.bytesMax }, view };
}

/** Reads the group rules of queues from the server that listed them. */
const readRules = (
  client: ClusterClient,
  queues: readonly Queue[],
  { server }: ReadView,
  timeoutMs: number,
): Promise<readonly GroupRules[]> =>
  readGroupRules(
    queues.map(({ name }) => name),
    async fields =>
      (await client.query('jobs.groupRules', fields, { consistency: 'local', server }, timeoutMs))
        .answer,
  );

/** Adds the rates seen by the server that listed the queues. They are 0 if it does not respond. */
async function describeQueues(
  client: ClusterClient,
  queues: readonly Queue[],
  view: ReadView,
  timeoutMs: number,
): Promise<QueueActivityBody[]> {
  const { server } = view;
  const names = queues.map(({ name }) => name);
  const [rules, read] = await Promise.all([
    readRules(client, queues, view, timeoutMs),
    client
      .query('jobs.activity', { queues: names }, { consistency: 'local', server }, timeoutMs)
      .catch(() => undefined),
  ]);
  return queues.map((queue, index) => {
    const activity = read?.answer.queues[index];
    const getRate = (event: 'added' | 'claimed' | 'done'): Rate | undefined =>
      activity && { ...activity[event], lastMinute: activity[event].lastMinute / secondsPerMinute };
    return toQueueWithActivity(toQueueBody(queue, rules[index]), getRate, activity?.waiting ?? 0);
  });
}

/** `getRate` returns jobs per second, over the last second and averaged over the last minute. */
function toQueueWithActivity(
  queue: ReturnType<typeof toQueueBody>,
  getRate: (event: 'added' | 'claimed' | 'done') => Rate | undefined,
  waitingWorkers: number,
): QueueActivityBody {
  return {
    ...queue,
    per_second: {
      added: toRateBody(getRate('added')),
      claimed: toRateBody(getRate('claimed')),
      done: toRateBody(getRate('done')),
    },
    waiting_workers: waitingWorkers,
  };
}

const toRateBody = (rate: Rate | undefined): RateBody => ({
  last_second: rate?.lastSecond ?? 0,
  last_minute: rate?.lastMinute ?? 0,
});

/** Routes that list queues and workers. */
export const jobOverviewRoutes: readonly Route[] = [
  route(
    queuesGroup,
    'GET /v1/queues',
    async (ctx, { client }, { query: { prefix, start, limit, ...options }, deadlineMs }) => {
      if ((prefix ?? start ?? limit) === undefined) {
        const { body, view } = await listAllQueues(client, options, deadlineMs);
        setReadHeaders(ctx, view);
        ctx.body = body;
        return;
      }
      const page = { prefix, start, limit: limit ?? defaultLimit };
      const { answer, view } = await client.query('jobs.queuePage', page, options, deadlineMs);
      setReadHeaders(ctx, view);
      const { bytes, bytesMax, count, next = null } = answer;
      const queues = await describeQueues(client, answer.queues, view, deadlineMs);
      ctx.body = { queues, bytes, bytes_max: bytesMax, count, next };
    },
  ),

  // Queues exist implicitly, so an unused name returns an empty queue.
  route(
    queuesGroup,
    'GET /v1/queues/{queue}',
    async (ctx, { client }, { params: { queue }, query, deadlineMs }) => {
      const { answer, view } = await client.query('jobs.queues', { queue }, query, deadlineMs);
      setReadHeaders(ctx, view);
      ctx.body = (
        await describeQueues(client, answer.queues, view, deadlineMs)
      )[0] as QueueActivityBody;
    },
  ),

  route(workersGroup, 'GET /v1/workers', async (ctx, { client, claims }, { query, deadlineMs }) => {
    const { idle, start, limit = defaultLimit, ...options } = query;
    if (!idle) {
      const { answer, view } = await client.query('jobs.workers', {}, options, deadlineMs);
      setReadHeaders(ctx, view);
      const workers = answer.workers.map(worker => ({ ...worker, role: 'worker' as const }));
      ctx.body = { workers, waiting_here: claims.waitingCount };
      return;
    }
    const page = { start, limit };
    const { answer, view } = await client.query('jobs.workerPage', page, options, deadlineMs);
    setReadHeaders(ctx, view);
    const workers = answer.workers.map(
      (worker): WorkerBody => ({
        ...worker,
        role: 'worker',
        state: worker.jobs > 0 ? 'busy' : 'idle',
      }),
    );
    const { count, next = null } = answer;
    ctx.body = { workers, waiting_here: claims.waitingCount, count, next };
  }),
];
