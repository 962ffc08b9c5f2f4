import type { SchedulerBody } from '../../api/bullmq/scheduler-body.ts';
import type { JobBody, JobSummaryBody } from '../../api/jobs/job-body.ts';
import type { JobLogBody } from '../../api/jobs/job-log.ts';
import type { QueueActivityBody, WorkerBody } from '../../api/jobs/overview-body.ts';
import type { ScheduleBody } from '../../api/jobs/schedule-body.ts';
import type { Parsed } from '../../common/types.ts';

/* The HTTP API's queue and job responses, as the console receives them. */

export type Queue = Parsed<QueueActivityBody>;
export type JobSummary = Pick<Job, keyof JobSummaryBody>;
export type JobState = JobSummary['state'];
export type Job = Parsed<JobBody>;
export type JobLog = JobLogBody;
export type Schedule = Parsed<ScheduleBody>;
export type BullmqScheduler = Parsed<SchedulerBody>;
export type Worker = Parsed<WorkerBody>;

/** The job states in display order. */
export const jobStates = [
  'ready',
  'claimed',
  'scheduled',
  'blocked',
  'failed',
  'done',
  'dead',
  'cancelled',
  'expired',
] as const satisfies readonly JobState[];
