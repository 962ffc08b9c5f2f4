import { fetchWaitHeader } from '../../api/bullmq/requests.ts';
import { toSchedulerBody } from '../../api/bullmq/scheduler-body.ts';
import { bullmqGroup } from '../../api/routes/bullmq.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { mapInSteps, type Steps } from '../../common/steps.ts';
import { isPage, parseOperations, runQueries } from '../../requests/bullmq/run-requests.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { requireTimeLeftMs } from '../http/request-state.ts';
import { setRoleHeader } from '../http/role-header.ts';
import { gatewayRoute, type Route, route } from '../http/route.ts';
import { transact } from '../http/transact.ts';
import { awaitJob } from './await-job.ts';

/** One outcome per step, because the pages of one request can add up to many megabytes. */
function* serializeOutcomes(outcomes: readonly object[]): Steps<Buffer> {
  const parts = yield* mapInSteps(outcomes, (outcome, index) =>
    Buffer.from(`${index > 0 ? ',' : ''}${JSON.stringify(outcome)}`),
  );
  return Buffer.concat([Buffer.from('{"outcomes":['), ...parts, Buffer.from(']}')]);
}

/** The routes that `gossip-raft/bullmq` calls, and the list of its schedulers. */
export const bullmqRoutes: readonly Route[] = [
  gatewayRoute(
    bullmqGroup,
    'POST /v1/bullmq/write',
    async (ctx, context, { body, bytes, idempotency }) => {
      const parsed = await computeInSlices(ctx, bytes.length, parseOperations(body.operations));
      const { transaction, page } = ctx.get(fetchWaitHeader)
        ? await awaitJob(ctx, context, parsed)
        : { transaction: parsed };
      if (transaction === undefined) {
        setRoleHeader(ctx, context);
        ctx.body = { outcomes: [], page };
        return;
      }
      const options = { deadlineMs: requireTimeLeftMs(ctx), idempotency };
      const applied = transact(ctx, context, transaction, options);
      context.waitingFetches.announce(transaction);
      ctx.body = { outcomes: (await applied).answers, page };
    },
  ),
  route(bullmqGroup, 'POST /v1/bullmq/read', async (ctx, { client }, { body, deadlineMs }) => {
    const outcomes = await runQueries(client, body.queries, deadlineMs);
    if (body.queries.filter(isPage).length <= 1) ctx.body = { outcomes };
    else {
      ctx.body = await scheduler.run('responses', serializeOutcomes(outcomes));
      ctx.type = 'application/json; charset=utf-8';
    }
  }),
  gatewayRoute(
    bullmqGroup,
    'POST /v1/bullmq/events',
    async (ctx, { client, eventPoller }, { body }) => {
      ctx.body = await eventPoller.poll(client, body, disconnectSignal(ctx, body.waitMs));
    },
  ),
  route(
    bullmqGroup,
    'GET /v1/bullmq/schedulers',
    async (ctx, { client }, { query: { queue, start, limit, ...options }, deadlineMs }) => {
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
  ),
];
