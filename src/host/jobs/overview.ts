import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import { selectNamePage } from '../../common/collections/name-page.ts';
import { bullmqSlot } from '../../machines/bullmq/state.ts';
import { getState } from '../../machines/contract/draft.ts';
import { nameMaxBytes } from '../../machines/jobs/job.ts';
import { countJobsByWorker } from '../../machines/jobs/queries.ts';
import { jobsSlot } from '../../machines/jobs/state.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import type { ReplicatedState } from '../../machines/runtime/state-types.ts';
import type { HostContext } from '../core/host-context.ts';
import type { QueryHandlers } from '../core/query-handlers.ts';
import type { JobDispatcher } from './dispatcher.ts';
import type { JobMeter } from './metrics.ts';

/* Queries that combine the replicated jobs with what only this server knows. */

type OverviewSources = Pick<HostContext, 'applyLoop'> & {
  readonly dispatcher: JobDispatcher;
  readonly meter: JobMeter;
};

export const createJobQueries = (sources: OverviewSources): QueryHandlers => ({
  'jobs.activity': {
    start(query) {
      const activity = describeActivity(sources, query);
      return () => activity;
    },
  },
  'jobs.workerPage': {
    start(query) {
      const workers = listWorkers(sources, query);
      return () => workers;
    },
  },
});

/** Maximum number of queues listed for one worker. */
const workerQueuesMax = 32;

/** Lists the connected BullMQ workers of a queue that hold no job. */
function listIdleBullWorkers({ states, clock }: ReplicatedState, queue: string): string[] {
  const { clients = [] } = getState(states, bullmqSlot).queues.get(queue) ?? {};
  // BullMQ ends the name of an event listener with `:qe`, and puts `:w:` before that of a worker.
  const workers = clients.filter(
    ({ name, endsAtMs }) =>
      endsAtMs > clock.nowMs && (!name.endsWith(':qe') || name.includes(':w:')),
  );
  if (workers.length === 0) return [];
  const idle = new Set(workers.map(({ id }) => truncateUtf8(id, 2 * nameMaxBytes)));
  const { table } = getState(states, jobsSlot);
  for (const [, number] of table.queue(queue)?.getJobs('claimed').entries() ?? [])
    idle.delete(table.get(number)?.run.claim?.worker ?? '');
  return [...idle];
}

const describeActivity = (
  { applyLoop, meter, dispatcher }: OverviewSources,
  { queues }: QueryFields<'jobs.activity'>,
): QueryResult<'jobs.activity'> => ({
  queues: queues.map(queue => ({
    ...meter.recentCounts(queue),
    waiting: dispatcher.waitingFor(queue) + listIdleBullWorkers(applyLoop.state, queue).length,
  })),
});

function listWorkers(
  { applyLoop, dispatcher }: OverviewSources,
  page: QueryFields<'jobs.workerPage'>,
): QueryResult<'jobs.workerPage'> {
  const { table } = getState(applyLoop.state.states, jobsSlot);
  const jobCounts = countJobsByWorker(table, Number.POSITIVE_INFINITY);
  const bullRequests = getState(applyLoop.state.states, bullmqSlot)
    .queues.values()
    .flatMap(({ queue }) =>
      listIdleBullWorkers(applyLoop.state, queue).map(worker => ({ worker, queues: [queue] })),
    );
  const requests = [...dispatcher.openRequests(), ...bullRequests];
  for (const { worker } of requests) jobCounts.set(worker, jobCounts.get(worker) ?? 0);
  const { names, next } = selectNamePage(jobCounts.keys(), page);
  const queueLists = new Map(names.map(name => [name, [] as (readonly string[])[]]));
  for (const { worker, queues } of requests) queueLists.get(worker)?.push(queues);
  const workers = [...queueLists].map(([worker, lists]) => ({
    worker,
    jobs: jobCounts.get(worker) ?? 0,
    waiting: lists.length,
    queues: [...new Set(lists.flat())].slice(0, workerQueuesMax),
  }));
  return { workers, count: jobCounts.size, next };
}
