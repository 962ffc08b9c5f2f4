import { readGroupRules } from '../../api/jobs/group-rules.ts';
import type { QueueActivityBody, RateBody, WorkerBody } from '../../api/jobs/overview-body.ts';
import { toQueueBody } from '../../api/jobs/queue-settings.ts';
import { queuesGroup } from '../../api/routes/queues.ts';
import { workersGroup } from '../../api/routes/workers.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ReadOptions, ReadView } from '../../client/read/query.ts';
import { secondsPerMinute } from '../../common/units.ts';
import { overviewPageMax } from '../../machines/jobs/overview-queries.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { Query } from '../../requests/jobs/calls.ts';
import { orOlder } from '../../requests/or-older.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';

type Queue = QueryResult<'jobs.queues'>['queues'][number];
type RecentCounts = { readonly lastSecond: number; readonly lastMinute: number };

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

/** Adds the rates seen by the server that listed the queues. They are 0 if it does not respond. */
async function describeQueues(
  client: ClusterClient,
  queues: readonly Queue[],
  { server }: ReadView,
  timeoutMs: number,
): Promise<QueueActivityBody[]> {
  const query: Query = async (name, fields) =>
    (await client.query(name, fields, { consistency: 'local', server }, timeoutMs)).answer;
  const names = queues.map(({ name }) => name);
  const [rules, activities] = await Promise.all([
    readGroupRules(names, fields => query('jobs.groupRules', fields)),
    query('jobs.activity', { queues: names }).catch(() => undefined),
  ]);
  const holders = rules.some(({ isOrdered }) => isOrdered)
    ? await orOlder(query('jobs.groupHolders', { queues: names }), async () => ({ counts: [] }))
    : undefined;
  return queues.map((queue, index) => {
    const { added, claimed, done, waiting = 0 } = activities?.queues[index] ?? {};
    return {
      ...toQueueBody(queue, rules[index]),
      per_second: {
        added: toRateBody(added),
        claimed: toRateBody(claimed),
        done: toRateBody(done),
      },
      waiting_workers: waiting,
      group_holders: holders?.counts[index] ?? 0,
    };
  });
}

const toRateBody = (counts: RecentCounts | undefined): RateBody => ({
  last_second: counts?.lastSecond ?? 0,
  last_minute: (counts?.lastMinute ?? 0) / secondsPerMinute,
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
