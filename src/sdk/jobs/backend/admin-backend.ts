import type { toJobSummary } from '../../../api/jobs/job-body.ts';
import type { JobLogBody } from '../../../api/jobs/job-log.ts';
import type { CleanInput } from '../../../api/jobs/removal.ts';
import type { ScheduleBody } from '../../../api/jobs/schedule-body.ts';
import type { ScheduleInput } from '../../../api/jobs/schedule-fields.ts';
import type {
  MessageInput,
  StepOutcomeBody,
  StepPage,
  StepRequest,
} from '../../../api/jobs/steps.ts';
import type { JobState } from '../../../machines/jobs/job.ts';
import type { PatientOptions } from '../../session/patience.ts';

/** A job without its payload, result and attempts, as `GET /v1/jobs` lists it. */
export type JobSummary = ReturnType<typeof toJobSummary>;

export type JobPage = {
  readonly jobs: readonly JobSummary[];
  /** Pass this to continue. Null on the last page. */
  readonly cursor: string | null;
};

/** A job that another job depends on. */
export type Dependency<Result = unknown> = {
  readonly id: string;
  /** Null if the job has been removed. */
  readonly state: JobState | null;
  /** Present if the job is `done` and returned a value. */
  readonly result?: Result;
};

export type ListRequest = {
  readonly queue: string;
  readonly state?: JobState | undefined;
  readonly type?: string | undefined;
  readonly limit: number;
  readonly cursor?: string | undefined;
};
export type BulkRequest = {
  readonly action: 'retry' | 'promote';
  readonly queue: string;
  readonly state: JobState;
  readonly olderThanMs: number;
};
type CleanPage = { readonly ids: readonly string[]; readonly cursor: string | null };
type DependencyPage = { readonly jobs: readonly Dependency[]; readonly next: number | null };
type SchedulePage = { readonly schedules: readonly ScheduleBody[]; readonly next: string | null };

/**
 * The backend operations for listing and removing jobs, and for logs, steps and schedules. Each mirrors one route
 * of the HTTP API, and rejects with the same errors over gRPC.
 */
export type AdminBackend = {
  list(request: ListRequest): Promise<JobPage>;
  dependencies(id: string, from: number): Promise<DependencyPage>;
  /** With `queue`, this and `removeSchedule` treat an ID of another queue as missing. */
  remove(id: string, queue?: string): Promise<void>;
  clean(queue: string, request: CleanInput): Promise<CleanPage>;
  /** Returns the number of affected jobs. */
  applyToAll(request: BulkRequest): Promise<number>;
  releaseDeduplication(queue: string, id: string): Promise<boolean>;
  /** Returns the number of lines ever written to the log. */
  appendLog(
    id: string,
    token: number,
    lines: readonly string[],
    options?: PatientOptions,
  ): Promise<number>;
  readLog(id: string): Promise<JobLogBody>;
  reportSteps(requests: readonly StepRequest[]): Promise<readonly StepOutcomeBody[]>;
  listSteps(id: string, start: string | undefined, limit: number): Promise<StepPage>;
  send(id: string, message: MessageInput): Promise<void>;
  /** Retries a job from a step, or ends a wait. */
  steerStep(id: string, action: 'retry' | 'promote', name: string, queue?: string): Promise<void>;
  putSchedule(id: string, schedule: ScheduleInput): Promise<void>;
  getSchedule(id: string): Promise<ScheduleBody>;
  listSchedules(queue: string, start: string | undefined): Promise<SchedulePage>;
  removeSchedule(id: string, queue: string): Promise<void>;
};
