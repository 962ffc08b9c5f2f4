import { z } from 'zod';
import { schedulerKeyMaxBytes } from '../../machines/bullmq/queries.ts';
import { eventPollSchema } from '../bullmq/event-poll.ts';
import { operationsPerRequestMax, queriesPerRequestMax } from '../bullmq/requests.ts';
import { pageLimitParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import { boundedLabelSchema, queueNameSchema } from '../jobs/job-fields.ts';
import { readQuery } from '../kv/key-parameters.ts';
import { flag, integer, nextName, text, time } from '../schemas/fields.ts';
import type { RouteGroup } from './definition.ts';

const callsSchema = (max: number) => z.array(z.unknown()).min(1).max(max);

const createPageSchema = () =>
  z.object({
    events: z.array(z.object({ cursor: integer, atMs: integer, fields: z.array(text) })),
    through: integer.describe('The cursor for the next request.'),
    isCompacted: flag.describe('The cluster has dropped the events up to `through`.'),
  });

export const bullmqGroup = {
  tag: 'BullMQ',
  description: 'The protocol of `gossip-raft/bullmq`. Other clients use the job routes.',
  routes: {
    'POST /v1/bullmq/write': {
      id: 'writeBullmq',
      summary: 'Apply operations of the BullMQ backend',
      isEssential: 'perOperation',
      description:
        'With the header `X-Fetch-Wait: CURSOR,MILLISECONDS`, a single `bullmq.fetch` waits for a job after that event cursor, and `page` has the events that ended the wait. If they only announce delayed jobs, `outcomes` is empty. A wait of 0 returns the result of an earlier request with the same Idempotency-Key, or else cancels it.',
      permission: 'perOperation',
      body: jsonBody(
        z.strictObject({ operations: callsSchema(operationsPerRequestMax) }),
        '{"operations":[{"op":"bullmq.recover","queue":"mail","stallsMax":1}]}',
        { isLarge: true },
      ),
      isWrite: true,
      retryHint: 'Without an Idempotency-Key, a retry can apply the operations twice.',
      inputs: { operations: 'They run as one transaction.' },
      responses: ({ outcomes }) => ({
        200: outcomes.extend({ page: createPageSchema().optional() }),
      }),
      errors: ['aborted', 'queueFull'],
    },
    'POST /v1/bullmq/read': {
      id: 'readBullmq',
      summary: 'Run queries of the BullMQ backend',
      isRead: true,
      permission: 'queues:read',
      body: jsonBody(
        z.strictObject({ queries: callsSchema(queriesPerRequestMax) }),
        '{"queries":[{"query":"bullmq.queue","queue":"mail"}]}',
        { isLarge: true },
      ),
      inputs: { queries: 'Each is linearizable.' },
      responses: ({ outcomes }) => ({ 200: outcomes }),
    },
    'GET /v1/bullmq/schedulers': {
      id: 'listBullmqSchedulers',
      summary: "List BullMQ's job schedulers",
      permission: 'queues:read',
      query: readQuery({
        queue: queueNameSchema.optional(),
        start: boundedLabelSchema(schedulerKeyMaxBytes).optional(),
        limit: pageLimitParam(),
      }),
      inputs: {
        queue: 'Only the schedulers of this queue.',
        start: 'The `next` of the previous page.',
      },
      responses: () => ({
        200: z.object({
          schedulers: z.array(
            z.object({
              id: text,
              queue: text,
              type: text.describe('The name of its jobs.'),
              every_ms: integer.optional(),
              cron: text.optional(),
              timezone: text.optional(),
              next_at: time.describe('The time of its newest job.'),
              next_job: text.nullable(),
            }),
          ),
          next: nextName,
        }),
      }),
    },
    'POST /v1/bullmq/events': {
      id: 'pollBullmqEvents',
      summary: 'Wait for the events of a BullMQ queue',
      isRead: true,
      permission: 'queues:read',
      body: jsonBody(eventPollSchema, '{"queue":"mail","after":0,"waitMs":0}'),
      inputs: {
        queue: 'The queue name.',
        after: 'The cursor after which to start.',
        waitMs: 'How long to wait for an event.',
        names:
          'Selects events by name, and leaves out their details. With `waiting`, an event about one job goes to only one such request, and to none if the job has already started and `active` is not selected.',
      },
      responses: () => ({ 200: createPageSchema() }),
    },
  },
} satisfies RouteGroup;
