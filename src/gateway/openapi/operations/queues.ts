import { z } from 'zod';
import { jobStates, terminalStates } from '../../../machines/jobs/job.ts';
import type { OperationGroup } from '../operation.ts';
import {
  anyJson,
  cursor,
  flag,
  integer,
  json,
  leader,
  named,
  nextName,
  text,
  texts,
  time,
} from './fields.ts';
import { jobInputs, retryPolicyFields } from './job-fields.ts';

const countBy = (states: readonly string[]) =>
  z.object(Object.fromEntries(states.map(state => [state, integer])));

const rateLimit = z.object({ count: integer, per_ms: integer }).nullable();
const settingsFields = {
  paused: flag,
  concurrency: integer.nullable(),
  group_concurrency: integer.nullable(),
  group_ordered: flag.optional(),
  rate: rateLimit,
  group_rate: rateLimit.optional(),
  max_jobs: integer.nullable(),
  keep: countBy(terminalStates).nullable(),
  keep_ms: integer.nullable(),
  defaults: z.object({ priority: integer.nullable(), ...retryPolicyFields }),
};
const rate = named('Rate', z.object({ last_second: z.number(), last_minute: z.number() }));
const queue = named(
  'Queue',
  z.object({
    queue: text,
    jobs: countBy(jobStates),
    oldest_ready_at: time.nullable(),
    ...settingsFields,
    per_second: z.object({ added: rate, claimed: rate, done: rate }),
    waiting_workers: integer,
  }),
);

const schedule = named(
  'Schedule',
  z.object({
    id: text,
    every_ms: integer.optional(),
    cron: text.optional(),
    timezone: text.optional(),
    next_at: time.nullable(),
    fires: z.array(z.object({ at: time, job: text.nullable() })).describe('Newest first.'),
    missed: z.enum(['skip', 'one', 'all']),
    overlap: z.enum(['allow', 'skip']),
    queue: text,
    type: text,
    group: text.nullable(),
    priority: integer.nullable(),
    ttl_ms: integer.nullable(),
    ...retryPolicyFields,
    payload: anyJson,
  }),
);
const changedSchedule = z.object({ id: text, leader });

export const queues: OperationGroup = {
  tag: 'Queues and schedules',
  description: 'Queue settings, counts and rates, and recurring jobs.',
  inputs: { ...jobInputs, id: 'The schedule ID.' },
  operations: {
    'GET /v1/queues': {
      id: 'listQueues',
      summary: 'List queues by name',
      description: '`cluster:monitor` also allows it.',
      inputs: {
        prefix: 'Select the queues whose names have this prefix.',
        limit: 'The page size. Without `limit`, `start` and `prefix`, the list is not paged.',
      },
      responses: {
        200: z.object({
          queues: z.array(queue),
          bytes: integer.describe('The size of all jobs.'),
          bytes_max: integer,
          count: integer.optional(),
          next: nextName.optional(),
        }),
      },
    },
    'GET /v1/queues/{queue}': {
      id: 'getQueue',
      summary: 'Get a queue',
      description: 'An unused name returns an empty queue. `cluster:monitor` also allows it.',
      responses: { 200: queue },
    },
    'PATCH /v1/queues/{queue}': {
      id: 'configureQueue',
      summary: 'Change queue settings',
      description: 'Null resets a setting. Omitted settings are unchanged.',
      inputs: {
        paused: 'Stop workers from claiming jobs.',
        concurrency: 'The maximum number of claimed jobs.',
        groupConcurrency: 'The maximum number of claimed jobs per group.',
        rate: 'At most `count` claims in `perMs` milliseconds.',
        groupOrdered: 'Run the jobs of each group one at a time, in order, also across retries.',
        groupRate: 'Like `rate`, for each group.',
        maxJobs: 'Reject new jobs beyond this number.',
        keep: 'How many jobs to retain in each terminal state.',
        keepMs: 'How long to retain jobs in a terminal state.',
        defaults: 'Options for jobs that do not set their own.',
      },
      responses: { 200: z.object({ queue: text, ...settingsFields, leader }) },
    },
    'POST /v1/queues/{queue}/clean': {
      id: 'cleanQueue',
      summary: 'Remove one page of the jobs in a state',
      responses: { 200: z.object({ ids: texts, cursor, leader }) },
    },
    'DELETE /v1/queues/{queue}/deduplication/{id}': {
      id: 'releaseDeduplicationId',
      summary: 'Free a deduplication ID',
      inputs: { id: 'The deduplication ID.' },
      responses: { 200: z.object({ released: flag, leader }) },
    },
    'PUT /v1/schedules/{id}': {
      id: 'putSchedule',
      summary: 'Create or replace a schedule',
      description: 'It also needs `queues:submit`.',
      inputs: {
        cron: 'A cron pattern. Either `cron` or `everyMs` is required.',
        timezone: 'The IANA time zone of `cron`. Defaults to UTC.',
        everyMs: 'A fixed interval.',
        missed: 'How many of the occurrences missed during an outage to run.',
        overlap: 'Whether to add a job while the previous one is unfinished.',
      },
      responses: { 200: json('Replaced', changedSchedule), 201: changedSchedule },
      errors: ['tooManySchedules'],
    },
    'GET /v1/schedules': {
      id: 'listSchedules',
      summary: 'List schedules',
      responses: {
        200: z.object({ schedules: z.array(schedule), count: integer, next: nextName }),
      },
    },
    'GET /v1/schedules/{id}': {
      id: 'getSchedule',
      summary: 'Get a schedule',
      responses: { 200: schedule },
      errors: ['scheduleNotFound'],
    },
    'DELETE /v1/schedules/{id}': {
      id: 'removeSchedule',
      summary: 'Remove a schedule but keep its jobs',
      responses: { 200: changedSchedule },
      errors: ['scheduleNotFound'],
    },
  },
};
