import type { ResponseBody } from '../../api/calls/route-request.ts';

/* The HTTP API's queue and job responses, as the console receives them. */

type Texts<Name extends string> = { readonly [Member in Name]?: string };

export type Queue = ResponseBody<'GET /v1/queues/{queue}'>;
export type JobSummary = ResponseBody<'GET /v1/jobs'>['jobs'][number];
export type JobState = JobSummary['state'];
/** A user's JSON is kept as text. */
export type Job = ResponseBody<'GET /v1/jobs/{id}'> & Texts<'payload' | 'progress' | 'result'>;
export type StoredStep = ResponseBody<'GET /v1/jobs/{id}/steps'>['steps'][number] &
  Texts<'result' | 'error'>;
export type Step = NonNullable<Job['steps']>[number];
export type JobLog = ResponseBody<'GET /v1/jobs/{id}/logs'>;
export type Schedule = ResponseBody<'GET /v1/schedules/{id}'>;
export type BullmqScheduler = ResponseBody<'GET /v1/bullmq/schedulers'>['schedulers'][number];
export type Worker = ResponseBody<'GET /v1/workers'>['workers'][number];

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
