import { z } from 'zod';
import { integerParam, pageLimitParam } from '../../api/core/fields.ts';
import { serializeJob, serializeParents, toJobSummary } from '../../api/jobs/job-body.ts';
import {
  existingJobIdSchema,
  formatJobCursor,
  jobCursorSchema,
  jobTypeSchema,
  millisecondsSchema,
  queueNameSchema,
  workerNameSchema,
} from '../../api/jobs/job-fields.ts';
import {
  formatAllowedStates,
  jobNotFoundProblem,
  partialBulkError,
  requireJobInQueue,
  wrongStateProblem,
} from '../../api/jobs/job-problems.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { type AdminAction, isActionAllowed } from '../../machines/jobs/admin-operations.ts';
import { jobStates } from '../../machines/jobs/job.ts';
import type { JobCursor } from '../../machines/jobs/queue-index.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route, type WriteOptions } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { addJobs } from './add-jobs.ts';
import { jobsBody } from './parse-jobs.ts';

const jobsPath = '/v1/jobs';
const jobPath = '/v1/jobs/:id';
const jobParamsSchema = z.strictObject({ id: existingJobIdSchema });
const jobStateSchema = z.enum(jobStates);
const waitMaxSeconds = 600;
const firstPageCursor: JobCursor = { line: 0, place: 0 };

const addJobsRoute = route({
  method: 'post',
  path: jobsPath,
  permission: 'queues:submit',
  body: jobsBody,
  isWrite: true,
  retryHint:
    'The request is safe to retry if every job has an "id": existing jobs are not added again.',
  async handle(ctx, context, { body, ...options }) {
    const { added, ...commitInfo } = await addJobs(ctx, context, body, options);
    ctx.status = added.every(job => 'duplicate' in job) ? 200 : 201;
    ctx.body = { ...(body.isSingle ? added[0] : { jobs: added }), ...commitInfo };
  },
});

const listJobsRoute = route({
  method: 'get',
  path: jobsPath,
  permission: 'queues:read',
  query: z
    .strictObject({
      queue: queueNameSchema.optional(),
      state: jobStateSchema.optional(),
      type: jobTypeSchema.optional(),
      worker: workerNameSchema.optional(),
      limit: pageLimitParam(),
      cursor: jobCursorSchema.default(firstPageCursor),
      ...readOptionFields,
    })
    .superRefine(checkReadOptions),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { queue, state, type, worker, limit, cursor: from, ...readOptions } = query;
    const args = { queue, state, type, worker, limit, from };
    const { answer, view } = await client.query('jobs.list', args, readOptions, deadlineMs);
    setReadHeaders(ctx, view);
    const cursor = answer.next === undefined ? null : formatJobCursor(answer.next);
    ctx.body = { jobs: answer.jobs.map(toJobSummary), cursor };
  },
});

const getJobRoute = route({
  method: 'get',
  path: jobPath,
  permission: 'queues:read',
  params: jobParamsSchema,
  query: z
    .strictObject({
      wait: integerParam({ min: 0, max: waitMaxSeconds }).default(0),
      ...readOptionFields,
    })
    .superRefine(checkReadOptions),
  async handle(ctx, context, { params: { id }, query: { wait, ...readOptions }, deadlineMs }) {
    if (wait > 0) await waitUntilFinished(ctx, context, id, 1000 * wait);
    const { answer, view } = await context.client.query(
      'jobs.get',
      { id },
      readOptions,
      deadlineMs,
    );
    if (answer.found === undefined) throw jobNotFoundProblem(id);
    setReadHeaders(ctx, view);
    ctx.type = 'application/json';
    ctx.body = serializeJob(answer.found);
  },
});

/** Returns the results of a job's parents, paginated if they are large. */
const jobParentsRoute = route({
  method: 'get',
  path: `${jobPath}/after`,
  permission: 'queues:read',
  params: jobParamsSchema,
  query: z
    .strictObject({
      from: integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER }).default(0),
      ...readOptionFields,
    })
    .superRefine(checkReadOptions),
  async handle(ctx, { client }, { params: { id }, query: { from, ...readOptions }, deadlineMs }) {
    const { answer, view } = await client.query(
      'jobs.parents',
      { id, from },
      readOptions,
      deadlineMs,
    );
    if (answer.found === undefined) throw jobNotFoundProblem(id);
    setReadHeaders(ctx, view);
    ctx.type = 'application/json';
    ctx.body = serializeParents(answer.found);
  },
});

function waitUntilFinished(
  ctx: Exchange,
  { jobWaiters, client }: GatewayContext,
  id: string,
  waitMs: number,
): Promise<unknown> {
  const signal = AbortSignal.any([disconnectSignal(ctx, waitMs), AbortSignal.timeout(waitMs)]);
  return jobWaiters.wait(id, signal, client);
}

/** Creates the route that cancels, retries or promotes a single job. */
const jobActionRoute = (method: 'post' | 'delete', path: string, action: AdminAction): Route =>
  route({
    method,
    path,
    permission: 'queues:manage',
    params: jobParamsSchema,
    query: z.strictObject({ queue: queueNameSchema.optional() }),
    isWrite: true,
    retryHint: "Check the job's state with GET /v1/jobs/{id}.",
    async handle(ctx, context, { params: { id }, query: { queue }, ...options }) {
      if (queue !== undefined) {
        const read = await context.client.query(
          'jobs.get',
          { id },
          leaseReadOptions,
          options.deadlineMs,
        );
        requireJobInQueue(id, read.answer.found, queue);
      }
      const operation = { op: 'jobs.steer', action, ids: [id] } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      const [{ type, state } = { type: 'notFound', state: undefined }] = answer.outcomes;
      if (type === 'notFound') throw jobNotFoundProblem(id);
      // Cancelling is idempotent.
      if (type === 'unfit' && !(action === 'cancel' && state === 'cancelled')) {
        throw wrongStateProblem(state, action);
      }
      ctx.body = { id, state, leader };
    },
  });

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
type BulkRequest = z.output<typeof bulkSchema>;

const bulkActionRoute = route({
  method: 'post',
  path: '/v1/jobs/bulk',
  permission: 'queues:manage',
  body: jsonBody(bulkSchema, '{"action":"retry","queue":"mail","state":"dead"}'),
  retryHint: 'The request is safe to retry: jobs already processed have left the selected state.',
  async handle(ctx, context, { body, deadlineMs }) {
    const clientGoneSignal = disconnectSignal(ctx, 0);
    const options = { deadlineMs, idempotency: undefined };
    let count = 0;
    for (
      let from: JobCursor | undefined = firstPageCursor;
      from !== undefined && !clientGoneSignal.aborted;
    ) {
      const chunk: ChunkResult = await processChunk(ctx, context, { ...body, from }, options).catch(
        error => {
          throw body.dryRun || count === 0 ? error : partialBulkError(count, error as Error);
        },
      );
      count += chunk.count;
      from = chunk.next;
    }
    ctx.body = { action: body.action, count, dry_run: body.dryRun };
  },
});

type ChunkResult = { readonly count: number; readonly next: JobCursor | undefined };

/** Processes one bounded chunk of a bulk action, so that it does not block other requests. */
async function processChunk(
  ctx: Exchange,
  context: GatewayContext,
  { dryRun, ...filter }: BulkRequest & { readonly from: JobCursor },
  options: WriteOptions,
): Promise<ChunkResult> {
  if (!dryRun) {
    return (await runOperation(ctx, context, { op: 'jobs.steerMany', ...filter }, options)).answer;
  }
  const readOptions = { consistency: 'lease' } as const;
  const { client } = context;
  return (await client.query('jobs.countMany', filter, readOptions, options.deadlineMs)).answer;
}

/** Routes to add, inspect, cancel, retry and promote jobs. */
export const jobRoutes: readonly Route[] = [
  addJobsRoute,
  listJobsRoute,
  bulkActionRoute,
  getJobRoute,
  jobParentsRoute,
  jobActionRoute('delete', jobPath, 'cancel'),
  jobActionRoute('post', `${jobPath}/retry`, 'retry'),
  jobActionRoute('post', `${jobPath}/promote`, 'promote'),
];
