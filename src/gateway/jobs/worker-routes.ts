import type { z } from 'zod';
import { extractRawMember } from '../../api/core/raw-json.ts';
import { serializeClaimedJob } from '../../api/jobs/job-body.ts';
import { jobNotFoundProblem, staleTokenProblem } from '../../api/jobs/job-problems.ts';
import {
  type SettleRequest,
  toSettleInput,
  type WorkerAction,
} from '../../api/jobs/settle-request.ts';
import { type nextClaimSchema, workersGroup } from '../../api/routes/workers.ts';
import type { Claim, JobClaims } from '../../client/jobs/claims.ts';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { splitJsonMember } from '../../common/codec/json-member.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { mapInSteps, type Steps } from '../../common/steps.ts';
import type { JobState } from '../../machines/jobs/job.ts';
import type { OperationResult } from '../../machines/runtime/registry.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { setRoleHeader } from '../http/role-header.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** A worker measures a lease from the response, so claimed jobs wait only this long for results. */
const claimHoldMaxMs = 250;

/** Releases the jobs for other workers if the client disconnects before the response is sent. */
function releaseOnDisconnect({ res }: Exchange, claims: JobClaims, claim: Claim): void {
  const release = (): void => {
    if (!res.writableFinished) claims.release(claim);
  };
  if (res.closed) release();
  else res.once('close', release);
}

type SettleOutcome = Extract<OperationResult, { readonly op: 'jobs.settle' }>['outcomes'][number];

const rawFieldReader =
  (text: Uint8Array, prefix = '') =>
  (name: string, maxBytes: number): ByteString | undefined =>
    extractRawMember(text, name, { maxBytes, fieldName: `"${prefix}${name}"` });

const createJobActionRoute = (action: WorkerAction): Route =>
  route(
    workersGroup,
    `POST /v1/jobs/{id}/${action}`,
    async (ctx, context, { params: { id }, body, bytes, ...options }) => {
      const request = { action, id, ...(body as object) } as SettleRequest;
      const operation = {
        op: 'jobs.settle',
        words: [toSettleInput(request, rawFieldReader(bytes))],
      } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      const [{ type, state } = notFoundOutcome] = answer.outcomes;
      if (type === 'notFound') throw jobNotFoundProblem(id);
      const isCancelled = type === 'cancelled';
      const isHeartbeat = action === 'heartbeat';
      if (type === 'stale' || (isCancelled && !isHeartbeat))
        throw staleTokenProblem(id, isCancelled);
      ctx.body = {
        id,
        state: state as JobState,
        ...(isHeartbeat ? { cancelled: isCancelled } : {}),
        leader,
      };
    },
  );
const notFoundOutcome: SettleOutcome = { type: 'notFound', state: undefined };

/** Responds with the results of `write` and the claimed jobs, or the error of the claim. */
async function settleAndClaim(
  ctx: Exchange,
  { claims, client }: RouteContext,
  { leaseMs, ...request }: z.output<typeof nextClaimSchema>,
  write: () => Promise<object>,
): Promise<void> {
  const options = { waitMs: 0, signal: disconnectSignal(ctx, 0), client };
  const { claim, written } = claims.claimWithWrite({ ...request, leaseMs }, options, write);
  const claimed = claim.then(
    jobs => ({ jobs, atMs: performance.now() }),
    (error: unknown) => ({ error }),
  );
  const results = await written.catch((error: unknown) => {
    claim.then(jobs => claims.release(jobs)).catch(() => undefined);
    throw error;
  });
  const outcome = await claimed;
  if ('error' in outcome) {
    if (!(outcome.error instanceof ClusterError)) throw outcome.error;
    // The results are committed, so the request as a whole must not fail.
    const { code, message: detail } = outcome.error;
    ctx.body = { ...results, claim_error: { code, detail } };
    return;
  }
  const isLate = performance.now() - outcome.atMs > claimHoldMaxMs;
  if (isLate) claims.release(outcome.jobs);
  const jobs = isLate ? [] : outcome.jobs;
  if (jobs.length > 0) releaseOnDisconnect(ctx, claims, jobs);
  ctx.type = 'application/json';
  ctx.body = `${JSON.stringify(results).slice(0, -1)},"claimed":[${jobs.map(serializeClaimedJob).join(',')}]}`;
}

const toSettleResult = (id: string, { type, state }: SettleOutcome) => ({
  id,
  accepted: type === 'accepted',
  cancelled: type === 'cancelled',
  state: state ?? null,
  ...(type === 'accepted'
    ? {}
    : ({ code: type === 'notFound' ? 'jobNotFound' : 'staleToken' } as const)),
});

/** Routes that workers use to claim jobs and report their results. */
export const jobWorkRoutes: readonly Route[] = [
  // Long-polls for jobs. Returns an empty list if none is available within `waitMs`.
  route(
    workersGroup,
    'POST /v1/jobs/claim',
    async (ctx, context, { body: { waitMs, leaseMs, ...request }, headers }) => {
      const { claims, client } = context;
      const signal = disconnectSignal(ctx, waitMs);
      const settleFollows = headers['X-Settle-Follows'] ?? false;
      const options = { waitMs, signal, client, settleFollows };
      const claim = await claims.claim({ ...request, leaseMs }, options);
      if (claim.length > 0) releaseOnDisconnect(ctx, claims, claim);
      setRoleHeader(ctx, context);
      ctx.type = 'application/json';
      ctx.body = `{"jobs":[${claim.map(serializeClaimedJob).join(',')}]}`;
    },
  ),

  // Applies workers' reports to a batch of jobs, with a separate result for each. With
  // `claim`, the same entry claims the worker's next jobs.
  route(
    workersGroup,
    'POST /v1/jobs/settle',
    async (ctx, context, { body: { jobs, claim }, bytes, ...options }) => {
      function* parse(): Steps<ReturnType<typeof toSettleInput>[]> {
        const texts = yield* splitJsonMember(bytes, 'jobs');
        return yield* mapInSteps(jobs, (request, index) =>
          toSettleInput(request, rawFieldReader(texts[index] ?? bytes, `jobs.${index}.`)),
        );
      }
      const requests = await computeInSlices(ctx, bytes.length, parse());
      const write = async () => {
        const operation = { op: 'jobs.settle', words: requests } as const;
        const { answer, leader } = await runOperation(ctx, context, operation, options);
        const { outcomes } = answer;
        return {
          jobs: outcomes.map((outcome, at) => toSettleResult(jobs[at]?.id ?? '', outcome)),
          leader,
        };
      };
      if (claim === undefined) ctx.body = await write();
      else await settleAndClaim(ctx, context, claim, write);
    },
  ),

  // Checks whether a worker still holds its jobs, without writing to the log.
  route(
    workersGroup,
    'POST /v1/jobs/held',
    async (ctx, { client }, { body: { jobs }, deadlineMs }) => {
      const { answer, view } = await client.query(
        'jobs.held',
        { jobs },
        leaseReadOptions,
        deadlineMs,
      );
      setReadHeaders(ctx, view);
      ctx.body = {
        jobs: jobs.map(({ id }, index) => ({ id, standing: answer.standings[index] ?? 'lost' })),
      };
    },
  ),
  ...(['heartbeat', 'complete', 'fail', 'postpone', 'release'] as const).map(createJobActionRoute),
];
