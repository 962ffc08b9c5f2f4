import { z } from 'zod';
import { attemptOutcomes, jobStates } from '../../machines/jobs/job.ts';
import { stepKinds, stepStates } from '../../machines/jobs/steps/step.ts';
import { anyJson, flag, integer, leader, logIndex, named, text, texts, time } from './fields.ts';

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

export const outcomes = z.object({
  outcomes: z.array(anyJson).describe('One for each call, in order.'),
});

const summaryFields = {
  ...jobFields,
  state: jobState,
  worker: text.nullable(),
  changed_at: time,
  starts_at: time.nullable(),
  due_in_ms: integer.nullable().describe('Time until the delay, lease or retention ends.'),
  payload_bytes: integer,
  holds_group: flag.optional().describe('True if the job is dead and holds its ordered group.'),
};
export const parent = z.object({
  id: text,
  state: jobState.nullable().describe('Null if removed.'),
});
const attempt = named(
  'Attempt',
  z.object({
    token: integer,
    worker: text,
    started_at: time,
    ended_at: time,
    end: attemptEnd,
    error: text.nullable(),
    stack: text.optional().describe('Kept for the last five attempts that reported it.'),
    causes: z.array(text).optional(),
  }),
);
export const stepState = named('StepState', z.enum(stepStates));
export const stepFields = {
  kind: z.enum(stepKinds),
  name: text,
  state: stepState,
  attempt: integer,
  changed_at: time,
  waits_until: time.nullable().describe('An outage of the cluster moves the deadline back.'),
};
const stepSummary = named(
  'StepSummary',
  z.object({
    ...stepFields,
    error: text.nullable().describe('Its first 256 bytes, and an ellipsis if it is longer.'),
    started_at: time.optional().describe('Absent if a release before 0.7.0 stored the step.'),
    result_preview: text
      .optional()
      .describe('The first 256 bytes of the JSON of its result or message.'),
  }),
);
export const keptFailures = texts
  .optional()
  .describe(
    'The first 10 failed steps that a retry runs again only with `from`, because later steps may have undone the work.',
  );
const stepCount = integer.optional().describe('Absent if the job has no steps.');

export const job = named(
  'Job',
  z.object({
    ...retryPolicyFields,
    ...summaryFields,
    after: z.array(parent).describe('The first 1,000 jobs that it waits for.'),
    bullmq: z
      .object({
        id: text,
        priority: integer.describe('If not 0, it is also the `priority`, and lower runs first.'),
        parent: text.nullable().describe('The job that waits for this one.'),
        children: integer,
        scheduler: text.nullable(),
      })
      .optional()
      .describe('Set if BullMQ has added or changed the job.'),
    step_count: stepCount,
    steps: z.array(stepSummary).optional().describe('The 100 that started last, oldest first.'),
    waiting_for: z.array(stepSummary).optional().describe('The first 100 steps that wait.'),
    unread_messages: integer.optional(),
    kept_failures: keptFailures,
    trace,
    token: integer.nullable().describe('The token of the current claim.'),
    attempts: z.array(attempt).describe('The most recent attempts that have ended.'),
    payload: anyJson,
    progress: anyJson.optional(),
    result: anyJson.optional(),
  }),
);

export const jobSummary = named(
  'JobSummary',
  z.object({
    ...summaryFields,
    waiting_for: z
      .array(stepSummary)
      .optional()
      .describe('The last 3 steps that a suspended job waits for.'),
    last_failure: z
      .object({
        // The SDK has released this field as a string.
        end: attemptEnd as z.ZodType<string>,
        error: text.nullable().describe('Its first 256 bytes, and an ellipsis if it is longer.'),
      })
      .optional()
      .describe('The last attempt of a `failed` or `dead` job.'),
  }),
);

const commitFields = { index: logIndex, term: integer, leader };
export const addedOne = named('AddJobResult', addedJob.extend(commitFields));
export const added = z.union([
  addedOne,
  named('AddJobsResult', z.object({ jobs: z.array(addedJob), ...commitFields })),
]);

export const jobEvent = named(
  'JobEvent',
  z.object({
    id: text,
    queue: text,
    type: text,
    attempt: integer,
    worker: text.nullable(),
    at: time,
    revision: integer,
    end: attemptEnd.optional(),
    error: text.nullable().optional(),
    result: anyJson.optional(),
    progress: anyJson.optional(),
  }),
);

export const claimedJob = named(
  'ClaimedJob',
  z.object({
    ...jobFields,
    token: integer.describe('Send it with every request about this attempt.'),
    lease_ms: integer,
    timeout_ms: integer.nullable(),
    payload: anyJson,
    progress: anyJson.optional(),
    trace,
    step_count: stepCount,
  }),
);

export const worker = named(
  'Worker',
  z.object({
    worker: text,
    jobs: integer.describe('The number of jobs that it holds.'),
    role: z.literal('worker'),
    state: z.enum(['busy', 'idle']).optional().describe('Sent with `idle=true`.'),
    waiting: integer.optional().describe('Its waiting claim requests. Sent with `idle=true`.'),
    queues: texts.optional().describe('The queues of those requests.'),
  }),
);

export const settled = z.object({ id: text, state: jobState, leader });
