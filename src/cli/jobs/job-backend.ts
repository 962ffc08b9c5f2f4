import type { SchedulerBody } from '../../api/bullmq/scheduler-body.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import type { JobToAdd } from '../../api/jobs/add-operation.ts';
import type { toAddedJobs, toJobSummary } from '../../api/jobs/job-body.ts';
import { isUnsupported } from '../../api/jobs/job-notes.ts';
import type { WorkerBody } from '../../api/jobs/overview-body.ts';
import type { toPutSchedule } from '../../api/jobs/schedule-fields.ts';
import type { JobState } from '../../machines/jobs/job.ts';
import type { Cluster } from '../../sdk/jobs/backend/create-backend.ts';

export type JobFilter = {
  readonly queue: string | undefined;
  readonly state: JobState | undefined;
  readonly type: string | undefined;
  readonly worker: string | undefined;
};
export type JobSummary = ReturnType<typeof toJobSummary>;
export type AddedJob = ReturnType<typeof toAddedJobs>[number];
export type WorkerSummary = Pick<WorkerBody, 'worker' | 'jobs' | 'queues'>;
export type QueueSummary = {
  readonly name: string;
  readonly jobs: Readonly<Record<string, number>>;
  readonly paused: boolean;
};

/**
 * The requests of the `job`, `queue` and `schedule` commands. Jobs and schedules are JSON
 * text, so that numbers in their payloads keep their precision.
 */
export type JobBackend = {
  /** The connection for the SDK's `Queue`. */
  readonly cluster: Cluster;
  /** `json` is the job that `jobs` was parsed from. */
  add(jobs: readonly JobToAdd[], json: string): Promise<AddedJob | undefined>;
  /** Throws `jobNotFound` if there is no such job. */
  get(id: string): Promise<string>;
  /** Like `get`, once the job has finished. */
  getFinished(id: string): Promise<string>;
  list(filter: JobFilter): AsyncIterable<JobSummary>;
  listQueues(): Promise<readonly QueueSummary[]>;
  /** `json` is the text that `operation` was parsed from. */
  putSchedule(operation: ReturnType<typeof toPutSchedule>, json: string): Promise<void>;
  getSchedule(id: string): Promise<string | undefined>;
  listSchedules(): AsyncIterable<string>;
  /** Lists nothing if the cluster has a release without this list. */
  listBullmqSchedulers(): AsyncIterable<SchedulerBody>;
  listWorkers(): AsyncIterable<WorkerSummary>;
  /** Returns whether the schedule existed. */
  removeSchedule(id: string): Promise<boolean>;
};

export const pageLimit = 1000;

/** Yields nothing if a gateway or a server does not know the listing. */
export async function* unlessUnsupported<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item> {
  try {
    yield* items;
  } catch (error) {
    const isUnknownRoute = error instanceof RequestProblem && error.code === 'notFound';
    if (!isUnknownRoute && !isUnsupported(error)) throw error;
  }
}
