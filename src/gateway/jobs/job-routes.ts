import { z } from 'zod';
import { pageLimit, wholeNumber } from '../../api/core/fields.ts';
import { listedJob, parentsText, wholeJobText } from '../../api/jobs/job-body.ts';
import {
  jobCursor,
  jobCursorText,
  jobId,
  jobType,
  milliseconds,
  queueName,
  workerName,
} from '../../api/jobs/job-fields.ts';
import { fitFor, jobNotFound, wrongState } from '../../api/jobs/job-problems.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { isFit, type Steering } from '../../machines/jobs/admin-operations.ts';
import { jobStates, parentsMax } from '../../machines/jobs/job.ts';
import type { JobPlace } from '../../machines/jobs/queue-index.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { goneWith } from '../http/long-poll.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route, type Sending } from '../http/route.ts';
import { operate } from '../http/transact.ts';
import { checkReadDemand, readDemandFields } from '../kv/key-parameters.ts';
import { addJobs } from './add-jobs.ts';
import { postedJobs } from './parse-jobs.ts';

const path = '/v1/jobs';
const onePath = '/v1/jobs/:id';
const params = z.strictObject({ id: jobId });
const state = z.enum(jobStates);
const waitMaxSeconds = 600;
const firstPlace: JobPlace = { line: 0, place: 0 };

const add = route({
  method: 'post',
  path,
  body: postedJobs,
  isWrite: true,
  ifUnknown:
    'The request is safe to retry if every job has an "id": existing jobs are not added again.',
  async answer(ctx, context, { body, ...sending }) {
    const { added, ...where } = await addJobs(ctx, context, body, sending);
    ctx.status = added.every(job => 'duplicate' in job) ? 200 : 201;
    ctx.body = { ...(body.isOne ? added[0] : { jobs: added }), ...where };
  },
});

const list = route({
  method: 'get',
  path,
  query: z
    .strictObject({
      queue: queueName.optional(),
      state: state.optional(),
      type: jobType.optional(),
      worker: workerName.optional(),
      limit: pageLimit(),
      cursor: jobCursor.default(firstPlace),
      ...readDemandFields,
    })
    .superRefine(checkReadDemand),
  async answer(ctx, { client }, { query, deadlineMs }) {
    const { queue, state, type, worker, limit, cursor: from, ...demand } = query;
    const asked = { queue, state, type, worker, limit, from };
    const { answer, view } = await client.query('jobs.list', asked, demand, deadlineMs);
    describeRead(ctx, view);
    const cursor = answer.next === undefined ? null : jobCursorText(answer.next);
    ctx.body = { jobs: answer.jobs.map(listedJob), cursor };
  },
});

const show = route({
  method: 'get',
  path: onePath,
  params,
  query: z
    .strictObject({
      wait: wholeNumber({ min: 0, max: waitMaxSeconds }).default(0),
      ...readDemandFields,
    })
    .superRefine(checkReadDemand),
  async answer(ctx, context, { params: { id }, query: { wait, ...demand }, deadlineMs }) {
    if (wait > 0) await untilAtRest(ctx, context, id, 1000 * wait);
    const { answer, view } = await context.client.query('jobs.get', { id }, demand, deadlineMs);
    if (answer.found === undefined) throw jobNotFound(id);
    describeRead(ctx, view);
    ctx.type = 'application/json';
    ctx.body = wholeJobText(answer.found);
  },
});

/** Returns the results of a job's parents, paginated if they are large. */
const parents = route({
  method: 'get',
  path: `${onePath}/after`,
  params,
  query: z
    .strictObject({
      from: wholeNumber({ min: 0, max: parentsMax }).default(0),
      ...readDemandFields,
    })
    .superRefine(checkReadDemand),
  async answer(ctx, { client }, { params: { id }, query: { from, ...demand }, deadlineMs }) {
    const { answer, view } = await client.query('jobs.parents', { id, from }, demand, deadlineMs);
    if (answer.found === undefined) throw jobNotFound(id);
    describeRead(ctx, view);
    ctx.type = 'application/json';
    ctx.body = parentsText(answer.found);
  },
});

function untilAtRest(
  ctx: Exchange,
  { jobWaiters }: GatewayContext,
  id: string,
  waitMs: number,
): Promise<unknown> {
  const over = AbortSignal.any([goneWith(ctx, waitMs), AbortSignal.timeout(waitMs)]);
  return jobWaiters.wait(id, over);
}

/** Creates the route that cancels, retries or promotes a single job. */
const steer = (method: 'post' | 'delete', path: string, action: Steering): Route =>
  route({
    method,
    path,
    params,
    isWrite: true,
    ifUnknown: "Check the job's state with GET /v1/jobs/{id}.",
    async answer(ctx, context, { params: { id }, ...sending }) {
      const operation = { op: 'jobs.steer', action, ids: [id] } as const;
      const { answer, leader } = await operate(ctx, context, operation, sending);
      const [{ type, state } = { type: 'notFound', state: undefined }] = answer.outcomes;
      if (type === 'notFound') throw jobNotFound(id);
      // Cancelling is idempotent.
      if (type === 'unfit' && !(action === 'cancel' && state === 'cancelled')) {
        throw wrongState(state, action);
      }
      ctx.body = { id, state, leader };
    },
  });

const manyShape = z
  .strictObject({
    action: z.enum(['retry', 'cancel', 'remove', 'promote']),
    queue: queueName,
    state,
    olderThanMs: milliseconds(0).default(0),
    dryRun: z.boolean({ error: 'expected true or false' }).default(false),
  })
  .superRefine(({ action, state }, context) => {
    if (isFit[action]({ state })) return;
    const message = `expected a state that allows "${action}": ${fitFor(action)}`;
    context.addIssue({ code: 'custom', path: ['state'], message });
  });
type Many = z.output<typeof manyShape>;

const steerMany = route({
  method: 'post',
  path: '/v1/jobs/bulk',
  body: jsonBody(manyShape, '{"action":"retry","queue":"mail","state":"dead"}'),
  ifUnknown: 'The request is safe to retry: jobs already processed have left the selected state.',
  async answer(ctx, context, { body, deadlineMs }) {
    const gone = goneWith(ctx, 0);
    const sending = { deadlineMs, idempotency: undefined };
    let count = 0;
    for (let from: JobPlace | undefined = firstPlace; from !== undefined && !gone.aborted; ) {
      const piece: Piece = await nextPiece(ctx, context, { ...body, from }, sending).catch(
        error => {
          throw body.dryRun || count === 0 ? error : stoppedAfter(count, error as Error);
        },
      );
      count += piece.count;
      from = piece.next;
    }
    ctx.body = { action: body.action, count, dry_run: body.dryRun };
  },
});

type Piece = { readonly count: number; readonly next: JobPlace | undefined };

const stoppedAfter = (count: number, { message }: Error): ClusterError =>
  new ClusterError('outcomeUnknown', `the bulk action stopped after ${count} jobs: ${message}`);

/** Processes one bounded chunk of a bulk action, so that it does not block other requests. */
async function nextPiece(
  ctx: Exchange,
  context: GatewayContext,
  { dryRun, ...choice }: Many & { readonly from: JobPlace },
  sending: Sending,
): Promise<Piece> {
  if (!dryRun) {
    return (await operate(ctx, context, { op: 'jobs.steerMany', ...choice }, sending)).answer;
  }
  const demand = { consistency: 'lease' } as const;
  const { client } = context;
  return (await client.query('jobs.countMany', choice, demand, sending.deadlineMs)).answer;
}

/** Routes to add, inspect, cancel, retry and promote jobs. */
export const jobRoutes: readonly Route[] = [
  add,
  list,
  steerMany,
  show,
  parents,
  steer('delete', onePath, 'cancel'),
  steer('post', `${onePath}/retry`, 'retry'),
  steer('post', `${onePath}/promote`, 'promote'),
];
