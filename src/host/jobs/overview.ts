import { selectNamePage } from '../../common/collections/name-page.ts';
import { countJobsByWorker } from '../../machines/jobs/queries.ts';
import { type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import type { HostContext } from '../core/host-context.ts';
import type { JobDispatcher } from './dispatcher.ts';
import type { JobMeter } from './metrics.ts';

/* Queries that combine the replicated jobs with what only this server knows. */

export type OverviewSources = Pick<HostContext, 'applyLoop'> & {
  readonly dispatcher: JobDispatcher;
  readonly meter: JobMeter;
};

/** Maximum number of queues listed for one worker. */
const workerQueuesMax = 32;

export const describeActivity = (
  { meter, dispatcher }: OverviewSources,
  { queues }: QueryFields<'jobs.activity'>,
): QueryResult<'jobs.activity'> => ({
  queues: queues.map(queue => ({
    ...meter.recentCounts(queue),
    waiting: dispatcher.waitingFor(queue),
  })),
});

export function listWorkers(
  { applyLoop, dispatcher }: OverviewSources,
  page: QueryFields<'jobs.workerPage'>,
): QueryResult<'jobs.workerPage'> {
  const { table } = applyLoop.state.states[jobsSlot.name] as JobsState;
  const jobCounts = countJobsByWorker(table, Number.POSITIVE_INFINITY);
  const requests = dispatcher.openRequests();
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
