import { z } from 'zod';
import { customIdMaxBytes, jobStates } from '../../machines/jobs/job.ts';
import { isActionAllowed } from '../../machines/jobs/operations/admin-operations.ts';
import type { JobCursor } from '../../machines/jobs/queue-index.ts';
import { booleanParam, integerParam, pageLimitParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import { progressEventName } from '../jobs/job-events.ts';
import {
  anyJsonSchema,
  boundedNameSchema,
  existingJobIdSchema,
  jobCursorSchema,
  jobTypeSchema,
  millisecondsSchema,
  queueNameSchema,
  workerNameSchema,
} from '../jobs/job-fields.ts';
import { formatAllowedStates } from '../jobs/job-problems.ts';
import { jobsBody } from '../jobs/parse-jobs.ts';
import { messageSchema, stepKeySchema, stepNameSchema } from '../jobs/steps.ts';
import { readQuery } from '../kv/key-parameters.ts';
import {
  anyJson,
  cursor,
  eventStream,
  flag,
  integer,
  json,
  leader,
  nextName,
  text,
  time,
} from '../schemas/fields.ts';
import type { RouteDefinition, RouteGroup } from './definition.ts';
import { jobInputs } from './inputs.ts';

const jobStateSchema = z.enum(jobStates);
const firstPageCursor: JobCursor = { line: 0, place: 0 };
const jobParamsSchema = z.strictObject({ id: existingJobIdSchema });
const waitMaxSeconds = 600;

const bulkSchema = z
  .strictObject({
    action: z.enum(['retry', 'cancel', 'remove', 'promote']),
    queue: queueNameSchema,
    state: jobStateSchema,
    olderThanMs: millisecondsSchema(0).default(0),
    dryRun: z.boolean({ error: 'expected true or false' }).default(false),
  })
  .superRefine(({ action, state }, context) => {
    if (isActionAllowed[action]({ state })) return;
    const message = `expected a state that allows "${action}": ${formatAllowedStates(action)}`;
    context.addIssue({ code: 'custom', path: ['state'], message });
  });

const revisionSchema = integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER });
const commandIdSchema = z.union([z.int().min(0), boundedNameSchema(customIdMaxBytes)], {
  error: `expected a non-negative integer, or a string of 1 to ${customIdMaxBytes} bytes`,
});
const commandSchema = anyJsonSchema.refine(value => value !== undefined, {
  error: 'expected any JSON value',
});
const eventNames = [...jobStates, 'removed', progressEventName];

const queueQuery = z.strictObject({ queue: queueNameSchema.optional() });
const queueInput = 'Fail with `jobNotFound` unless the job is in this queue.';

const changeState = (id: string, summary: string) =>
  ({
    id,
    summary,
    permission: 'queues:manage',
    params: jobParamsSchema,
    query: queueQuery,
    isWrite: true,
    retryHint: "Check the job's state with GET /v1/jobs/{id}.",
    inputs: { queue: queueInput },
    responses: ({ jobState }) => ({ 200: z.object({ id: text, state: jobState, leader }) }),
    errors: ['jobNotFound', 'wrongState'],
  }) satisfies RouteDefinition;

export const jobsGroup = {
  tag: 'Jobs',
  description: 'Add, inspect and manage jobs.',
  inputs: jobInputs,
  routes: {
    'POST /v1/jobs': {
      id: 'addJobs',
      summary: 'Add one job or several, atomically',
      permission: 'queues:submit',
      body: jobsBody,
      isWrite: true,
      retryHint:
        'The request is safe to retry if every job has an "id": existing jobs are not added again.',
      inputs: { id: 'A unique ID. Repeating it does not add the job again.' },
      rawBody: { 'application/x-ndjson': text.describe('One job per line.') },
      responses: ({ added }) => ({ 200: json('All jobs are duplicates.', added), 201: added }),
      errors: ['idConflict', 'parentNotFound', 'reservedId', 'queueFull'],
    },
    'GET /v1/jobs': {
      id: 'listJobs',
      summary: 'List jobs, without payloads',
      description: 'A page can be empty. Continue until `cursor` is null.',
      permission: 'queues:read',
      query: readQuery({
        queue: queueNameSchema.optional(),
        state: jobStateSchema.optional(),
        type: jobTypeSchema.optional(),
        worker: workerNameSchema.optional(),
        limit: pageLimitParam(),
        cursor: jobCursorSchema.default(firstPageCursor),
      }),
      inputs: { worker: 'Select the jobs that this worker holds.' },
      responses: ({ jobSummary }) => ({
        200: z.object({ jobs: z.array(jobSummary), cursor }),
      }),
    },
    'GET /v1/jobs/{id}': {
      id: 'getJob',
      summary: 'Get a job',
      permission: 'queues:read',
      params: jobParamsSchema,
      query: readQuery({
        wait: integerParam({ min: 0, max: waitMaxSeconds }).default(0),
      }),
      inputs: { wait: 'Wait up to this many seconds for a terminal state.' },
      responses: ({ job }) => ({ 200: job }),
      errors: ['jobNotFound'],
    },
    'DELETE /v1/jobs/{id}': changeState('cancelJob', 'Cancel a job, even if it is claimed'),
    'POST /v1/jobs/{id}/retry': {
      ...changeState('retryJob', 'Requeue a job that ended without success'),
      query: queueQuery.extend({ from: stepNameSchema.optional() }),
      inputs: {
        queue: queueInput,
        from: 'Run this step again. If it had not failed, also the steps that started after it.',
      },
      responses: ({ jobState, keptFailures }) => ({
        200: z.object({ id: text, state: jobState, kept_failures: keptFailures, leader }),
      }),
    },
    'POST /v1/jobs/{id}/promote': {
      ...changeState('promoteJob', 'End the delay of a job'),
      query: queueQuery.extend({ step: stepNameSchema.optional() }),
      inputs: {
        queue: queueInput,
        step: 'End this sleep or backoff, or time out this `receive`.',
      },
    },
    'POST /v1/jobs/{id}/remove': {
      id: 'removeJob',
      summary: 'Remove a job',
      isEssential: true,
      permission: 'queues:manage',
      params: jobParamsSchema,
      query: queueQuery,
      inputs: { queue: queueInput },
      isWrite: true,
      retryHint: 'Retry the request. A 404 means that the job is already removed.',
      responses: () => ({ 200: z.object({ id: text, leader }) }),
      errors: ['jobNotFound', 'wrongState'],
    },
    'GET /v1/jobs/{id}/logs': {
      id: 'getJobLog',
      summary: "Get a job's log",
      permission: 'queues:read',
      params: jobParamsSchema,
      query: readQuery({}),
      responses: () => ({
        200: z.object({
          lines: z.array(z.object({ at: time, attempt: integer, text })),
          dropped: integer.describe('The number of older lines that were discarded.'),
        }),
      }),
      errors: ['jobNotFound'],
    },
    'GET /v1/jobs/{id}/steps': {
      id: 'listJobSteps',
      summary: "List a job's steps by key, with their results",
      permission: 'queues:read',
      params: jobParamsSchema,
      query: readQuery({ start: stepKeySchema.optional(), limit: pageLimitParam() }),
      responses: ({ stepFields }) => ({
        200: z.object({
          steps: z.array(
            z.object({
              key: text,
              ...stepFields,
              order: integer.describe('Orders the outcomes as the handler got them. 0 until then.'),
              result: anyJson.optional(),
              error: anyJson.optional(),
            }),
          ),
          next: nextName,
        }),
      }),
      errors: ['jobNotFound'],
    },
    'POST /v1/jobs/{id}/messages': {
      id: 'sendJobMessage',
      summary: 'Send a message to an unfinished job',
      description: 'It is kept until the handler receives it.',
      permission: 'queues:submit',
      params: jobParamsSchema,
      body: jsonBody(messageSchema, '{"name":"approval","data":{"by":"ada"}}', { isLarge: true }),
      isWrite: true,
      retryHint: 'Without an Idempotency-Key, a retry can send the message twice.',
      inputs: {
        name: 'The name that the handler passes to `receive`.',
        data: 'Any JSON value. Defaults to null.',
        queue: queueInput,
      },
      responses: () => ({ 200: z.object({ id: text, name: text, leader }) }),
      errors: ['jobNotFound', 'wrongState', 'queueFull'],
    },
    'GET /v1/jobs/{id}/after': {
      id: 'listJobParents',
      summary: "List the states and results of a job's parents",
      permission: 'queues:read',
      params: jobParamsSchema,
      query: readQuery({
        from: integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER }).default(0),
      }),
      inputs: { from: 'The `next` of the previous page.' },
      responses: ({ parent }) => ({
        200: z.object({
          jobs: z.array(parent.extend({ result: anyJson.optional() })),
          next: integer.nullable(),
        }),
      }),
      errors: ['jobNotFound'],
    },
    'POST /v1/jobs/bulk': {
      id: 'changeJobs',
      summary: 'Retry, cancel, promote or remove the jobs in a state',
      isEssential: true,
      description:
        'It works in pages, skips jobs that enter the state meanwhile, and stops if the client disconnects.',
      permission: 'queues:manage',
      body: jsonBody(bulkSchema, '{"action":"retry","queue":"mail","state":"dead"}'),
      isWrite: true,
      retryHint:
        'Without an Idempotency-Key, a retry also changes the jobs that have entered the state since.',
      inputs: { action: 'What to do with each job.', dryRun: 'Only count the jobs.' },
      responses: () => ({ 200: z.object({ action: text, count: integer, dry_run: flag }) }),
    },
    'GET /v1/jobs/events': {
      id: 'watchJobs',
      summary: 'Stream job state changes',
      permission: 'queues:read',
      query: z.strictObject({
        queue: queueNameSchema.optional(),
        id: existingJobIdSchema.optional(),
        after: revisionSchema.optional(),
        details: booleanParam().default(false),
      }),
      headers: z.strictObject({ 'Last-Event-ID': revisionSchema.optional() }),
      inputs: {
        after: 'Start after this revision. By default, only new changes are sent.',
        details: 'Add `result`, `end` and `error`, and send `job_progress` events.',
      },
      responses: ({ jobEvent }) => ({
        200: eventStream(Object.fromEntries(eventNames.map(name => [name, jobEvent]))),
      }),
    },
    'POST /submit': {
      id: 'submitCommand',
      summary: 'Add a command as a job in the queue `submitted`',
      permission: 'queues:submit',
      headers: z.strictObject({ 'X-No-Forward': booleanParam().optional() }),
      body: jsonBody(
        z.strictObject({ id: commandIdSchema, command: commandSchema }),
        '{"id":1,"command":"SET x 1"}',
        {
          isLarge: true,
        },
      ),
      isWrite: true,
      retryHint: 'The request is safe to retry: commands are deduplicated by ID.',
      inputs: {
        command: 'Any JSON value.',
        'X-No-Forward': 'Fail unless the server of this gateway is the leader.',
      },
      responses: ({ addedOne }) => ({ 200: addedOne }),
      errors: ['notLeader', 'idConflict', 'reservedId', 'queueFull'],
    },
  },
} satisfies RouteGroup;
