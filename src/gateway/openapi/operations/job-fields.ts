import { z } from 'zod';
import { attemptOutcomes, jobStates } from '../../../machines/jobs/job.ts';
import { flag, integer, named, text, time } from './fields.ts';

export const jobState = named('JobState', z.enum(jobStates));
export const attemptEnd = named('AttemptEnd', z.enum(attemptOutcomes));

export const addedJob = named(
  'AddedJob',
  z.object({
    id: text,
    state: z.enum([...jobStates, 'removed']),
    duplicate: flag.optional().describe('The job already existed.'),
  }),
);

/** The fields that a job has in every response. */
export const jobFields = {
  id: text,
  queue: text,
  type: text,
  group: text.nullable(),
  priority: integer,
  attempt: integer,
  max_attempts: integer,
  added_at: time,
};

export const trace = z
  .record(z.string(), text)
  .optional()
  .describe('The trace context given when the job was added.');

/** Null means that the default of the queue or cluster applies. */
export const retryPolicyFields = {
  max_attempts: integer.nullable(),
  backoff: z
    .object({ kind: z.enum(['exponential', 'fixed']), ms: integer, max_ms: integer })
    .nullable(),
  lease_ms: integer.nullable(),
  timeout_ms: integer.nullable(),
};

/** Descriptions of the options of a job, which schedules and queue defaults share. */
export const jobInputs = {
  id: 'The job ID.',
  queue: 'The name of the queue.',
  type: 'The job type, by which workers choose a handler.',
  state: 'Select the jobs in this state.',
  payload: 'Any JSON value.',
  group: 'The groups of a queue are served in turn.',
  priority: 'Jobs with a higher priority are claimed first.',
  ttlMs: 'The job expires if it is still waiting after this time.',
  maxAttempts: 'The job is `dead` after this many failed attempts.',
  backoff: 'The delay before a retry.',
  kind: 'Whether the delay doubles with each attempt.',
  ms: 'The first delay.',
  maxMs: 'The longest delay.',
  leaseMs: 'How long a claim lasts without a heartbeat.',
  timeoutMs: 'The maximum duration of an attempt.',
  delayMs: 'Wait this long before the job is ready.',
  runAt: 'When the job is ready: a date with a time zone, or milliseconds since 1970.',
  after: 'The IDs of parent jobs that must finish first.',
  ifDead: 'If a parent ends without success: keep waiting, cancel this job, or run it anyway.',
  deduplication: 'Jobs of one queue with the same deduplication ID are duplicates.',
  throttleMs: 'Drop duplicates for this long, even after the job has finished.',
  debounceMs: 'Delay the job. A duplicate replaces it and restarts the delay.',
  trace:
    'Trace context headers, such as `traceparent`, of up to 1 KiB. Dropped below feature level 13.',
  olderThanMs: 'Select only jobs that have been in the state for this long.',
};
