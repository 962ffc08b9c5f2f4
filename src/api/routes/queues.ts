import { z } from 'zod';
import { overviewPageMax } from '../../machines/jobs/overview-queries.ts';
import { integerParam, pageLimitParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import { deduplicationId } from '../jobs/deduplication.ts';
import { queueBoundSchema, queueNameSchema } from '../jobs/job-fields.ts';
import { queueSettingsSchema } from '../jobs/queue-settings.ts';
import { cleanSchema } from '../jobs/removal.ts';
import { scheduleNameSchema, scheduleSchema } from '../jobs/schedule-fields.ts';
import { readQuery } from '../kv/key-parameters.ts';
import { cursor, flag, integer, json, leader, nextName, text, texts } from '../schemas/fields.ts';
import type { RouteGroup } from './definition.ts';
import { jobInputs } from './inputs.ts';

const limitParam = integerParam({ min: 1, max: overviewPageMax }).optional();
const queueParamsSchema = z.strictObject({ queue: queueNameSchema });
const scheduleParamsSchema = z.strictObject({ id: scheduleNameSchema });

export const queuesGroup = {
  tag: 'Queues and schedules',
  description: 'Queue settings, counts and rates, and recurring jobs.',
  inputs: { ...jobInputs, id: 'The schedule ID.' },
  routes: {
    'GET /v1/queues': {
      id: 'listQueues',
      summary: 'List queues by name',
      description: '`cluster:monitor` also allows it.',
      permission: 'queues:read',
      query: readQuery({
        prefix: queueBoundSchema.optional(),
        start: queueBoundSchema.optional(),
        limit: limitParam,
      }),
      inputs: {
        prefix: 'Select the queues whose names have this prefix.',
        limit: 'The page size. Without `limit`, `start` and `prefix`, the list is not paged.',
      },
      responses: ({ queue }) => ({
        200: z.object({
          queues: z.array(queue),
          bytes: integer.describe('The size of all jobs.'),
          bytes_max: integer,
          count: integer.optional(),
          next: nextName.optional(),
        }),
      }),
    },
    'GET /v1/queues/{queue}': {
      id: 'getQueue',
      summary: 'Get a queue',
      description: 'An unused name returns an empty queue. `cluster:monitor` also allows it.',
      permission: 'queues:read',
      params: z.strictObject({ queue: queueNameSchema }),
      query: readQuery({}),
      responses: ({ queue }) => ({ 200: queue }),
    },
    'PATCH /v1/queues/{queue}': {
      id: 'configureQueue',
      summary: 'Change queue settings',
      isEssential: true,
      description:
        'Null resets a setting, or a field of `keep` or `defaults`. Omitted ones are unchanged.',
      permission: 'queues:manage',
      params: queueParamsSchema,
      body: jsonBody(queueSettingsSchema, '{"paused":true}'),
      isWrite: true,
      retryHint: 'The request is safe to retry: applying the same settings twice has no effect.',
      inputs: {
        paused: 'Stop workers from claiming jobs.',
        concurrency: 'The maximum number of claimed jobs.',
        groupConcurrency: 'The maximum number of claimed jobs per group.',
        rate: 'At most `count` claims in `perMs` milliseconds.',
        groupOrdered:
          'Run the jobs of each group one at a time, in order, also across retries. A dead job holds its group.',
        groupRate: 'Like `rate`, for each group.',
        maxJobs: 'Reject new jobs beyond this number.',
        keep: 'How many jobs to retain in each terminal state.',
        keepMs: 'How long to retain jobs in a terminal state.',
        defaults: 'Options for jobs that do not set their own.',
      },
      responses: ({ settingsFields }) => ({
        // The group rules are absent if they are unchanged and could not be read after the write.
        200: z
          .object({ queue: text, ...settingsFields, leader })
          .partial({ group_ordered: true, group_rate: true }),
      }),
    },
    'POST /v1/queues/{queue}/clean': {
      id: 'cleanQueue',
      summary: 'Remove one page of the jobs in a state',
      isEssential: true,
      permission: 'queues:manage',
      params: z.strictObject({ queue: queueNameSchema }),
      body: jsonBody(cleanSchema, '{"state":"done","olderThanMs":3600000}'),
      isWrite: true,
      retryHint: 'Without an Idempotency-Key, a retry can remove up to "limit" further jobs.',
      responses: () => ({ 200: z.object({ ids: texts, cursor, leader }) }),
    },
    'DELETE /v1/queues/{queue}/deduplication/{id}': {
      id: 'releaseDeduplicationId',
      summary: 'Free a deduplication ID',
      permission: 'queues:manage',
      params: z.strictObject({ queue: queueNameSchema, id: deduplicationId }),
      isWrite: true,
      retryHint: 'The request is safe to retry.',
      inputs: { id: 'The deduplication ID.' },
      responses: () => ({ 200: z.object({ released: flag, leader }) }),
    },
    'PUT /v1/schedules/{id}': {
      id: 'putSchedule',
      summary: 'Create or replace a schedule',
      description: 'It also needs `queues:submit`.',
      permission: 'queues:manage',
      params: scheduleParamsSchema,
      body: jsonBody(scheduleSchema, '{"cron":"0 8 * * *","payload":{"report":"daily"}}', {
        isLarge: true,
      }),
      isWrite: true,
      retryHint: 'The request is safe to retry: it replaces the schedule with the same ID.',
      inputs: {
        cron: 'A cron pattern. Either `cron` or `everyMs` is required.',
        timezone: 'The IANA time zone of `cron`. Defaults to UTC.',
        everyMs: 'A fixed interval.',
        missed: 'How many of the occurrences missed during an outage to run.',
        overlap: 'Whether to add a job while the previous one is unfinished.',
      },
      responses: ({ changedSchedule }) => ({
        200: json('Replaced', changedSchedule),
        201: changedSchedule,
      }),
      errors: ['idConflict', 'tooManySchedules'],
    },
    'GET /v1/schedules': {
      id: 'listSchedules',
      summary: 'List schedules',
      permission: 'queues:read',
      query: readQuery({
        queue: queueNameSchema.optional(),
        start: scheduleNameSchema.optional(),
        limit: pageLimitParam(),
      }),
      responses: ({ schedule }) => ({
        200: z.object({ schedules: z.array(schedule), count: integer, next: nextName }),
      }),
    },
    'GET /v1/schedules/{id}': {
      id: 'getSchedule',
      summary: 'Get a schedule',
      permission: 'queues:read',
      params: scheduleParamsSchema,
      query: readQuery({}),
      responses: ({ schedule }) => ({ 200: schedule }),
      errors: ['scheduleNotFound'],
    },
    'DELETE /v1/schedules/{id}': {
      id: 'removeSchedule',
      summary: 'Remove a schedule but keep its jobs',
      permission: 'queues:manage',
      params: scheduleParamsSchema,
      query: z.strictObject({ queue: queueNameSchema.optional() }),
      inputs: { queue: 'Fail with `scheduleNotFound` unless the schedule is of this queue.' },
      isWrite: true,
      retryHint: 'Retry the request. A 404 means that the schedule is already deleted.',
      responses: ({ changedSchedule }) => ({ 200: changedSchedule }),
      errors: ['scheduleNotFound'],
    },
  },
} satisfies RouteGroup;
