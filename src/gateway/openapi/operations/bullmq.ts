import { z } from 'zod';
import type { OperationGroup } from '../operation.ts';
import { anyJson, flag, integer, nextName, text, time } from './fields.ts';

const outcomes = z.object({ outcomes: z.array(anyJson).describe('One for each call, in order.') });

export const bullmq: OperationGroup = {
  tag: 'BullMQ',
  description: 'The protocol of `gossip-raft/bullmq`. Other clients use the job routes.',
  operations: {
    'POST /v1/bullmq/write': {
      id: 'writeBullmq',
      summary: 'Apply operations of the BullMQ backend',
      inputs: { operations: 'They run as one transaction.' },
      responses: { 200: outcomes },
      errors: ['aborted', 'queueFull'],
    },
    'POST /v1/bullmq/read': {
      id: 'readBullmq',
      summary: 'Run queries of the BullMQ backend',
      inputs: { queries: 'Each is linearizable.' },
      responses: { 200: outcomes },
    },
    'GET /v1/bullmq/schedulers': {
      id: 'listBullmqSchedulers',
      summary: "List BullMQ's job schedulers",
      inputs: {
        queue: 'Only the schedulers of this queue.',
        start: 'The `next` of the previous page.',
      },
      responses: {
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
      },
    },
    'POST /v1/bullmq/events': {
      id: 'pollBullmqEvents',
      summary: 'Wait for the events of a BullMQ queue',
      inputs: {
        queue: 'The queue name.',
        after: 'The cursor after which to start.',
        waitMs: 'How long to wait for an event.',
        names:
          'Selects events by name, and leaves out their details. With `waiting`, an event about one job goes to only one such request.',
      },
      responses: {
        200: z.object({
          events: z.array(z.object({ cursor: integer, atMs: integer, fields: z.array(text) })),
          through: integer.describe('The cursor for the next request.'),
          isCompacted: flag.describe('The cluster has dropped the events up to `through`.'),
        }),
      },
    },
  },
};
