import { z } from 'zod';
import { readHeaders } from '../headers.ts';
import type { OperationDescription, OperationGroup } from '../operation.ts';
import { anyJson, flag, integer, leader, named, nextName, text, texts } from './fields.ts';
import { jobFields, jobInputs, jobState, trace } from './job-fields.ts';

const claimedJob = named(
  'ClaimedJob',
  z.object({
    ...jobFields,
    token: integer.describe('Send it with every request about this attempt.'),
    lease_ms: integer,
    timeout_ms: integer.nullable(),
    payload: anyJson,
    progress: anyJson.optional(),
    trace,
  }),
);

const worker = named(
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

const claimInputs = {
  worker: 'The name of the worker.',
  queues: 'The queues to claim from. Earlier ones are preferred.',
  max: 'The maximum number of jobs.',
};

const settled = z.object({ id: text, state: jobState, leader });
const errors = ['jobNotFound', 'staleToken'] as const;
const settle = (
  id: string,
  summary: string,
  schema: z.ZodType = settled,
): OperationDescription => ({
  id,
  summary,
  responses: { 200: schema },
  errors,
});

export const workers: OperationGroup = {
  tag: 'Workers',
  description: 'Claim jobs and report their results.',
  inputs: {
    ...jobInputs,
    token: 'The token of the claim.',
    jobs: 'One element per job.',
    result: 'Any JSON value.',
    progress: 'Any JSON value.',
    error: 'The error message.',
    stack: 'The stack trace. With `causes`, at most 8 KiB as JSON. Dropped below feature level 13.',
    causes: 'The errors that caused this one, as text.',
    retry: 'False makes the job `dead`.',
    delayMs: 'The delay before the retry, instead of the backoff.',
  },
  operations: {
    'POST /v1/jobs/claim': {
      id: 'claimJobs',
      summary: 'Claim jobs',
      inputs: {
        ...claimInputs,
        waitMs: 'How long to wait if no job is ready.',
        'X-Settle-Follows':
          'The worker sends results next. The claim waits up to 5 ms to be replicated with them.',
      },
      responses: { 200: z.object({ jobs: z.array(claimedJob) }) },
    },
    'POST /v1/jobs/{id}/complete': settle('completeJob', 'Complete a job'),
    'POST /v1/jobs/{id}/fail': settle('failJob', 'Fail an attempt'),
    'POST /v1/jobs/{id}/release': settle(
      'releaseJob',
      'Requeue a job without counting the attempt',
    ),
    'POST /v1/jobs/{id}/postpone': {
      ...settle('postponeJob', 'Delay a job without counting the attempt'),
      description: 'Requires feature level 13.',
      inputs: { delayMs: 'The job is ready again after this time.' },
    },
    'POST /v1/jobs/{id}/heartbeat': settle(
      'heartbeatJob',
      'Renew a claim and report progress',
      settled.extend({ cancelled: flag }),
    ),
    'POST /v1/jobs/settle': {
      id: 'settleJobs',
      summary: 'Complete, fail, release, postpone or renew several jobs',
      inputs: {
        action: 'What to do with the job.',
        claim:
          'Also claims jobs, in the same log entry. It never waits for one, and a retry claims again.',
        ...claimInputs,
      },
      responses: {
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
      },
    },
    'POST /v1/jobs/{id}/logs': {
      id: 'appendJobLog',
      summary: "Append to a job's log",
      inputs: { lines: 'The lines to append.' },
      responses: {
        200: z.object({ id: text, total: integer.describe('Lines ever written.'), leader }),
      },
      errors,
    },
    'POST /v1/jobs/held': {
      id: 'checkClaims',
      summary: 'Check claims without renewing them',
      responses: {
        200: z.object({
          jobs: z.array(z.object({ id: text, standing: z.enum(['held', 'cancelled', 'lost']) })),
        }),
      },
      headers: readHeaders,
    },
    'GET /v1/workers': {
      id: 'listWorkers',
      summary: 'List workers by name',
      description: '`cluster:monitor` also allows it.',
      inputs: {
        idle: 'Include the workers that wait for jobs at any gateway, and page the list.',
        limit: 'The page size, with `idle=true`. Defaults to 100.',
      },
      responses: {
        200: z.object({
          workers: z.array(worker),
          waiting_here: integer.describe('Claim requests waiting at this gateway.'),
          count: integer.optional(),
          next: nextName.optional(),
        }),
      },
    },
  },
};
