import { toSchedulerBody } from '../../api/bullmq/scheduler-body.ts';
import { serializeJob, toAddedJobs, toJobSummary } from '../../api/jobs/job-body.ts';
import { jobNotFoundProblem } from '../../api/jobs/job-problems.ts';
import { serializeSchedule } from '../../api/jobs/schedule-body.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { CompletionWaiters } from '../../client/jobs/completion-waiters.ts';
import type { JobCursor } from '../../machines/jobs/queue-index.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { runOperation } from '../support/run-operation.ts';
import { runQuery } from '../support/run-query.ts';
import { type JobBackend, pageLimit as limit, unlessUnsupported } from './job-backend.ts';

/** Jobs, queues and schedules, reached through the servers' gRPC ports. */
export const createGrpcJobs = (client: ClusterClient): JobBackend => ({
  cluster: client,
  add: async jobs => toAddedJobs(jobs, await runOperation(client, { op: 'jobs.add', jobs }))[0],
  get: id => getJob(client, id),
  async getFinished(id) {
    await new CompletionWaiters(client).wait(id, new AbortController().signal);
    return await getJob(client, id);
  },
  async *list(filter) {
    for (let from: JobCursor | undefined = { line: 0, place: 0 }; from !== undefined; ) {
      const page: QueryResult<'jobs.list'> = await runQuery(client, 'jobs.list', {
        ...filter,
        limit,
        from,
      });
      yield* page.jobs.map(toJobSummary);
      from = page.next;
    }
  },
  async listQueues() {
    const { queues } = await runQuery(client, 'jobs.queues', { queue: undefined });
    return queues.map(({ name, counts, settings }) => ({
      name,
      jobs: counts,
      paused: settings?.isPaused === true,
    }));
  },
  async putSchedule(operation) {
    await runOperation(client, operation);
  },
  async getSchedule(id) {
    const { found } = await runQuery(client, 'schedules.get', { id });
    return found && serializeSchedule(found);
  },
  listSchedules: () =>
    readPages(async start => {
      const page = await runQuery(client, 'schedules.list', { start, limit });
      return [page.schedules.map(serializeSchedule), page.next];
    }),
  listBullmqSchedulers: () =>
    unlessUnsupported(
      readPages(async start => {
        const page = await runQuery(client, 'bullmq.schedulerPage', {
          queue: undefined,
          start,
          limit,
        });
        return [page.schedulers.map(toSchedulerBody), page.next];
      }),
    ),
  listWorkers: () =>
    readPages(async start => {
      const page = await runQuery(client, 'jobs.workerPage', { start, limit });
      return [page.workers, page.next];
    }),
  removeSchedule: async id => (await runOperation(client, { op: 'schedules.remove', id })).wasThere,
});

async function getJob(client: ClusterClient, id: string): Promise<string> {
  const { found } = await runQuery(client, 'jobs.get', { id });
  if (found === undefined) throw jobNotFoundProblem(id);
  return serializeJob(found);
}

async function* readPages<Item>(
  readPage: (
    start: string | undefined,
  ) => Promise<[items: readonly Item[], next: string | undefined]>,
): AsyncGenerator<Item> {
  let start: string | undefined;
  do {
    const [items, next] = await readPage(start);
    yield* items;
    start = next;
  } while (start !== undefined);
}
