import { z } from 'zod';
import { jobsPerClaimMax } from '../../machines/jobs/limits.ts';
import { queuesPerClaimMax } from '../../machines/jobs/operations/worker-operations.ts';
import { overviewPageMax } from '../../machines/jobs/overview-queries.ts';
import { reportsPerOperationMax } from '../../machines/jobs/steps/step.ts';
import { stepOutcomeTypes } from '../../machines/jobs/steps/step-reports.ts';
import { booleanParam, integerParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import {
  claimMaxSchema,
  existingJobIdSchema,
  millisecondsSchema,
  queueNameSchema,
  jobTokenSchema as token,
  workerNameSchema,
} from '../jobs/job-fields.ts';
import { appendLogSchema } from '../jobs/job-log.ts';
import { settleRequestSchema, settleSchemas, type WorkerAction } from '../jobs/settle-request.ts';
import { stepRequestSchema } from '../jobs/steps.ts';
import { readQuery } from '../kv/key-parameters.ts';
import { flag, integer, leader, nextName, text } from '../schemas/fields.ts';
import { readHeaders } from '../schemas/headers.ts';
import type { RouteDefinition, RouteGroup } from './definition.ts';
import { jobInputs } from './inputs.ts';

const jobParamsSchema = z.strictObject({ id: existingJobIdSchema });
const limitParam = integerParam({ min: 1, max: overviewPageMax }).optional();

const workersQuerySchema = readQuery({
  idle: booleanParam().default(false),
  start: workerNameSchema.optional(),
  limit: limitParam,
}).superRefine(({ idle, start, limit, consistency }, context) => {
  const reject = (field: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [field], message });
  if (idle && (consistency === 'local' || consistency === 'bounded')) {
    reject('consistency', 'but only the leader knows the idle workers: use lease or quorum');
  }
  if (!idle && (start ?? limit) !== undefined) {
    reject(start === undefined ? 'limit' : 'start', 'but the list is paged only with idle=true');
  }
});

export const nextClaimSchema = z.strictObject({
  worker: workerNameSchema,
  queues: z
    .array(queueNameSchema)
    .min(1, { error: 'which is empty: specify at least one queue' })
    .max(queuesPerClaimMax)
    .default(['default']),
  max: claimMaxSchema.default(1),
  leaseMs: millisecondsSchema(1).optional(),
});

const waitMaxMs = 60_000;
const claimSchema = nextClaimSchema.extend({ waitMs: millisecondsSchema(0, waitMaxMs).default(0) });

const claimInputs = {
  worker: 'The name of the worker.',
  queues: 'The queues to claim from. Earlier ones are preferred.',
  max: 'The maximum number of jobs.',
};
const errors = ['jobNotFound', 'staleToken'] as const;

const settle = <Action extends WorkerAction>(
  action: Action,
  summary: string,
  example = '{"token":9}',
) =>
  ({
    id: `${action}Job`,
    summary,
    isEssential: true,
    permission: 'queues:work',
    params: jobParamsSchema,
    body: jsonBody(settleSchemas[action], example, { isLarge: true }),
    isWrite: true,
    responses: ({ settled }) => ({ 200: settled }),
    errors,
  }) satisfies RouteDefinition;

export const workersGroup = {
  tag: 'Workers',
  description: 'Claim jobs and report their results.',
  inputs: {
    ...jobInputs,
    token: 'The token of the claim.',
    jobs: 'One element per job.',
    result: 'Any JSON value.',
    progress: 'Any JSON value.',
    error: 'The error message.',
    stack: 'The stack trace. With `causes`, at most 8 KiB as JSON.',
    causes: 'The errors that caused this one, as text.',
    retry: 'False makes the job `dead`.',
    delayMs: 'The delay before the retry, instead of the backoff.',
  },
  routes: {
    'POST /v1/jobs/claim': {
      id: 'claimJobs',
      summary: 'Claim jobs',
      permission: 'queues:work',
      headers: z.strictObject({ 'X-Settle-Follows': booleanParam().optional() }),
      body: jsonBody(claimSchema, '{"worker":"w1","queues":["mail"],"waitMs":30000}'),
      retryHint:
        'Claim again. Undelivered jobs are requeued, at the latest when their leases expire.',
      inputs: {
        ...claimInputs,
        waitMs: 'How long to wait if no job is ready.',
        'X-Settle-Follows':
          'The worker sends results next. The claim waits up to 5 ms to be replicated with them.',
      },
      responses: ({ claimedJob }) => ({ 200: z.object({ jobs: z.array(claimedJob) }) }),
      responseHeaders: ['X-Raft-Gateway'],
    },
    'POST /v1/jobs/{id}/complete': {
      ...settle('complete', 'Complete a job'),
      retryHint: 'The request is safe to retry: the same result is recorded only once.',
    },
    'POST /v1/jobs/{id}/fail': {
      ...settle('fail', 'Fail an attempt', '{"token":9,"error":"timed out"}'),
      retryHint: 'The request is safe to retry: the same failure is counted only once.',
    },
    'POST /v1/jobs/{id}/release': {
      ...settle('release', 'Requeue a job without counting the attempt'),
      retryHint: 'The request is safe to retry: the job is released only once.',
    },
    'POST /v1/jobs/{id}/postpone': {
      ...settle(
        'postpone',
        'Delay a job without counting the attempt',
        '{"token":9,"delayMs":60000}',
      ),
      retryHint: 'The request is safe to retry: the job is postponed only once.',
      inputs: { delayMs: 'The job is ready again after this time.' },
    },
    'POST /v1/jobs/{id}/heartbeat': {
      ...settle('heartbeat', 'Renew a claim and report progress'),
      retryHint: 'The heartbeat is safe to retry.',
      responses: ({ settled }) => ({ 200: settled.extend({ cancelled: flag }) }),
    },
    'POST /v1/jobs/settle': {
      id: 'settleJobs',
      summary: 'Complete, fail, release, postpone or renew several jobs',
      isEssential: true,
      permission: 'queues:work',
      body: jsonBody(
        z.strictObject({
          jobs: z.array(settleRequestSchema).min(1).max(jobsPerClaimMax),
          claim: nextClaimSchema.optional(),
        }),
        '{"jobs":[{"id":"j-17","token":18,"action":"complete"}]}',
        { isLarge: true },
      ),
      isWrite: true,
      retryHint: 'The request is safe to retry: accepted actions return their original result.',
      inputs: {
        action: 'What to do with the job.',
        claim:
          'Also claims jobs, in the same log entry. It never waits for one, and a retry claims again.',
        ...claimInputs,
      },
      responses: ({ jobState, claimedJob }) => ({
        200: z.object({
          jobs: z.array(
            z.object({
              id: text,
              accepted: flag,
              cancelled: flag,
              state: jobState.nullable(),
              code: z.enum(errors).optional(),
            }),
          ),
          leader,
          claimed: z.array(claimedJob).optional().describe('The jobs that `claim` got.'),
          claim_error: z
            .object({ code: text, detail: text })
            .optional()
            .describe('Replaces `claimed` if only the claim failed.'),
        }),
      }),
    },
    'POST /v1/jobs/{id}/logs': {
      id: 'appendJobLog',
      summary: "Append to a job's log",
      permission: 'queues:work',
      params: jobParamsSchema,
      body: jsonBody(appendLogSchema, '{"token":9,"lines":["started"]}', { isLarge: true }),
      isWrite: true,
      retryHint: 'Without an Idempotency-Key, a retry can append the lines twice.',
      inputs: { lines: 'The lines to append.' },
      responses: () => ({
        200: z.object({ id: text, total: integer.describe('Lines ever written.'), leader }),
      }),
      errors,
    },
    'POST /v1/steps': {
      id: 'reportSteps',
      summary: 'Start and end the steps of claimed jobs, or suspend those jobs',
      isEssential: true,
      permission: 'queues:work',
      body: jsonBody(
        z.strictObject({ steps: z.array(stepRequestSchema).min(1).max(reportsPerOperationMax) }),
        '{"steps":[{"action":"start","id":"j-17","token":18,"name":"charge","maxAttempts":3}]}',
        { isLarge: true },
      ),
      isWrite: true,
      retryHint: 'The request is safe to retry: each report takes effect only once.',
      inputs: {
        steps: 'The reports, which are applied in order.',
        action: 'What to do with the step.',
        name: 'The name of the step, message or error.',
        maxAttempts: 'The step fails if the last of this many attempts ends with its worker.',
        attempt: 'The `attempt` that `start` returned.',
        error: 'The error that later runs of the handler get.',
        delayMs:
          'The length of a sleep, or the delay before a retry. A failure without it is final.',
        index: 'The number of earlier `receive` calls with this name in the handler.',
        timeoutMs: 'How long to wait for the message. By default, there is no limit.',
        keys: 'The waiting steps. The job is ready as soon as one of them can go on.',
      },
      responses: ({ stepState }) => ({
        200: z.object({
          steps: z.array(
            z.object({
              outcome: z
                .enum(stepOutcomeTypes)
                .describe(
                  '`full`: repeat the report later. `limit`: the job can have no further step.',
                ),
              state: stepState.nullable(),
              attempt: integer,
              order: integer,
              due_in_ms: integer.nullable(),
            }),
          ),
          leader,
        }),
      }),
    },
    'POST /v1/jobs/held': {
      id: 'checkClaims',
      summary: 'Check claims without renewing them',
      isEssential: true,
      permission: 'queues:read',
      body: jsonBody(
        z.strictObject({
          jobs: z
            .array(z.strictObject({ id: existingJobIdSchema, token }))
            .min(1)
            .max(jobsPerClaimMax),
        }),
        '{"jobs":[{"id":"j-17","token":18}]}',
        { isLarge: true },
      ),
      responses: () => ({
        200: z.object({
          jobs: z.array(z.object({ id: text, standing: z.enum(['held', 'cancelled', 'lost']) })),
        }),
      }),
      responseHeaders: readHeaders,
    },
    'GET /v1/workers': {
      id: 'listWorkers',
      summary: 'List workers by name',
      description: '`cluster:monitor` also allows it.',
      permission: 'queues:read',
      query: workersQuerySchema,
      inputs: {
        idle: 'Include the workers that wait for jobs at any gateway, and page the list.',
        limit: 'The page size, with `idle=true`. Defaults to 100.',
      },
      responses: ({ worker }) => ({
        200: z.object({
          workers: z.array(worker),
          waiting_here: integer.describe('Claim requests waiting at this gateway.'),
          count: integer.optional(),
          next: nextName.optional(),
        }),
      }),
    },
  },
} satisfies RouteGroup;
