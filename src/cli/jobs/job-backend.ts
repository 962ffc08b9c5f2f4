import type { JobToAdd } from '../../api/jobs/add-operation.ts';
import type { toAddedJobs, toJobSummary } from '../../api/jobs/job-body.ts';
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
  /** Returns whether the schedule existed. */
  removeSchedule(id: string): Promise<boolean>;
};

export const pageLimit = 1000;
