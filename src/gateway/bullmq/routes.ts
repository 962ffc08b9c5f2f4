import { z } from 'zod';
import { operationsPerRequestMax, queriesPerRequestMax } from '../../api/bullmq/requests.ts';
import { eventPollSchema, parseOperations, runQueries } from '../../api/bullmq/run-requests.ts';
import { toSchedulerBody } from '../../api/bullmq/scheduler-body.ts';
import { pageLimitParam } from '../../api/core/fields.ts';
import { boundedLabelSchema, queueNameSchema } from '../../api/jobs/job-fields.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { schedulerKeyMaxBytes } from '../../machines/bullmq/queries.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { requireTimeLeftMs } from '../http/request-state.ts';
import { type Route, route } from '../http/route.ts';
import { transact } from '../http/transact.ts';

const callsSchema = (max: number) => z.array(z.unknown()).min(1).max(max);

/** The routes that `gossip-raft/bullmq` calls, and the list of its schedulers. */
export const bullmqRoutes: readonly Route[] = [
  route({
    method: 'post',
    path: '/v1/bullmq/write',
    permission: 'perOperation',
    body: jsonBody(
      z.strictObject({ operations: callsSchema(operationsPerRequestMax) }),
      '{"operations":[{"op":"bullmq.recover","queue":"mail","stallsMax":1}]}',
      { isLarge: true },
    ),
    isWrite: true,
    retryHint: 'Without an Idempotency-Key, a retry can apply the operations twice.',
    async handle(ctx, context, { body, bytes, idempotency }) {
      const transaction = await computeInSlices(
        ctx,
        bytes.length,
        parseOperations(body.operations),
      );
      const options = { deadlineMs: requireTimeLeftMs(ctx), idempotency };
      const { answers } = await transact(ctx, context, transaction, options);
      ctx.body = { outcomes: answers };
    },
  }),
  route({
    method: 'post',
    path: '/v1/bullmq/read',
    isRead: true,
    permission: 'queues:read',
    body: jsonBody(
      z.strictObject({ queries: callsSchema(queriesPerRequestMax) }),
      '{"queries":[{"query":"bullmq.queue","queue":"mail"}]}',
      { isLarge: true },
    ),
    async handle(ctx, { client }, { body, deadlineMs }) {
      ctx.body = { outcomes: await runQueries(client, body.queries, deadlineMs) };
    },
  }),
  route({
    method: 'post',
    path: '/v1/bullmq/events',
    isRead: true,
    permission: 'queues:read',
    body: jsonBody(eventPollSchema, '{"queue":"mail","after":0,"waitMs":0}'),
    async handle(ctx, { client, eventPoller }, { body }) {
      ctx.body = await eventPoller.poll(client, body, disconnectSignal(ctx, body.waitMs));
    },
  }),
  route({
    method: 'get',
    path: '/v1/bullmq/schedulers',
    permission: 'queues:read',
    query: z
      .strictObject({
        queue: queueNameSchema.optional(),
        start: boundedLabelSchema(schedulerKeyMaxBytes).optional(),
        limit: pageLimitParam(),
        ...readOptionFields,
      })
      .superRefine(checkReadOptions),
    async handle(ctx, { client }, { query: { queue, start, limit, ...options }, deadlineMs }) {
      const page = { queue, start, limit };
      const { answer, view } = await client.query(
        'bullmq.schedulerPage',
        page,
        options,
        deadlineMs,
      );
      setReadHeaders(ctx, view);
      ctx.body = { schedulers: answer.schedulers.map(toSchedulerBody), next: answer.next ?? null };
    },
  }),
];
