import { z } from 'zod';
import { progressEventName } from '../../../api/jobs/job-events.ts';
import { jobStates } from '../../../machines/jobs/job.ts';
import { writeHeaders } from '../headers.ts';
import type { OperationDescription, OperationGroup } from '../operation.ts';
import {
  anyJson,
  cursor,
  eventStream,
  flag,
  integer,
  json,
  leader,
  logIndex,
  named,
  text,
  time,
} from './fields.ts';
import {
  addedJob,
  attemptEnd,
  jobFields,
  jobInputs,
  jobState,
  retryPolicyFields,
  trace,
} from './job-fields.ts';

const summaryFields = {
  ...jobFields,
  state: jobState,
  worker: text.nullable(),
  changed_at: time,
  starts_at: time.nullable(),
  due_in_ms: integer.nullable().describe('Time until the delay, lease or retention ends.'),
  payload_bytes: integer,
};
const parent = z.object({ id: text, state: jobState.nullable().describe('Null if removed.') });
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
const job = named(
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
    trace,
    token: integer.nullable().describe('The token of the current claim.'),
    attempts: z.array(attempt).describe('The most recent attempts that have ended.'),
    payload: anyJson,
    progress: anyJson.optional(),
    result: anyJson.optional(),
  }),
);

const summary = named(
  'JobSummary',
  z.object({
    ...summaryFields,
    last_failure: z
      .object({ end: attemptEnd, error: text.nullable().describe('Its first 256 bytes.') })
      .optional()
      .describe('The last attempt of a `failed` or `dead` job.'),
  }),
);

const commitFields = { index: logIndex, term: integer, leader };
const addedOne = named('AddJobResult', addedJob.extend(commitFields));
const added = z.union([
  addedOne,
  named('AddJobsResult', z.object({ jobs: z.array(addedJob), ...commitFields })),
]);

const jobEvent = named(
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
const eventNames = [...jobStates, 'removed', progressEventName];

const changeState = (id: string, summary: string): OperationDescription => ({
  id,
  summary,
  inputs: { queue: 'Fail with `jobNotFound` unless the job is in this queue.' },
  responses: { 200: z.object({ id: text, state: jobState, leader }) },
  errors: ['jobNotFound', 'wrongState'],
});

export const jobs: OperationGroup = {
  tag: 'Jobs',
  description: 'Add, inspect and manage jobs.',
  inputs: jobInputs,
  operations: {
    'POST /v1/jobs': {
      id: 'addJobs',
      summary: 'Add one job or several, atomically',
      inputs: { id: 'A unique ID. Repeating it does not add the job again.' },
      rawBody: { 'application/x-ndjson': text.describe('One job per line.') },
      responses: { 200: json('All jobs are duplicates.', added), 201: added },
      errors: ['idConflict', 'parentNotFound', 'reservedId', 'queueFull'],
    },
    'GET /v1/jobs': {
      id: 'listJobs',
      summary: 'List jobs, without payloads',
      description: 'A page can be empty. Continue until `cursor` is null.',
      inputs: { worker: 'Select the jobs that this worker holds.' },
      responses: {
        200: z.object({ jobs: z.array(summary), cursor }),
      },
    },
    'GET /v1/jobs/{id}': {
      id: 'getJob',
      summary: 'Get a job',
      inputs: { wait: 'Wait up to this many seconds for a terminal state.' },
      responses: { 200: job },
      errors: ['jobNotFound'],
    },
    'DELETE /v1/jobs/{id}': changeState('cancelJob', 'Cancel a job, even if it is claimed'),
    'POST /v1/jobs/{id}/retry': changeState('retryJob', 'Requeue a job that ended without success'),
    'POST /v1/jobs/{id}/promote': changeState('promoteJob', 'End the delay of a job'),
    'POST /v1/jobs/{id}/remove': {
      id: 'removeJob',
      summary: 'Remove a job',
      responses: { 200: z.object({ id: text, leader }) },
      errors: ['jobNotFound', 'wrongState'],
    },
    'GET /v1/jobs/{id}/logs': {
      id: 'getJobLog',
      summary: "Get a job's log",
      responses: {
        200: z.object({
          lines: z.array(z.object({ at: time, attempt: integer, text })),
          dropped: integer.describe('The number of older lines that were discarded.'),
        }),
      },
      errors: ['jobNotFound'],
    },
    'GET /v1/jobs/{id}/after': {
      id: 'listJobParents',
      summary: "List the states and results of a job's parents",
      inputs: { from: 'The `next` of the previous page.' },
      responses: {
        200: z.object({
          jobs: z.array(parent.extend({ result: anyJson.optional() })),
          next: integer.nullable(),
        }),
      },
      errors: ['jobNotFound'],
    },
    'POST /v1/jobs/bulk': {
      id: 'changeJobs',
      summary: 'Retry, cancel, promote or remove the jobs in a state',
      description: 'It works in pages, and stops if the client disconnects.',
      inputs: { action: 'What to do with each job.', dryRun: 'Only count the jobs.' },
      responses: { 200: z.object({ action: text, count: integer, dry_run: flag }) },
      headers: writeHeaders,
    },
    'GET /v1/jobs/events': {
      id: 'watchJobs',
      summary: 'Stream job state changes',
      inputs: {
        after: 'Start after this revision. By default, only new changes are sent.',
        details: 'Add `result`, `end` and `error`, and send `job_progress` events.',
      },
      responses: { 200: eventStream(Object.fromEntries(eventNames.map(name => [name, jobEvent]))) },
    },
    'POST /submit': {
      id: 'submitCommand',
      summary: 'Add a command as a job in the queue `submitted`',
      inputs: {
        command: 'Any JSON value.',
        'X-No-Forward': 'Fail unless the server of this gateway is the leader.',
      },
      responses: { 200: addedOne },
      errors: ['notLeader', 'idConflict', 'reservedId', 'queueFull'],
    },
  },
};
