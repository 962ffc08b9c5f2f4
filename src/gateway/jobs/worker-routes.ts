import { z } from 'zod';
import { writtenMember } from '../../api/core/raw-json.ts';
import { claimedJobText } from '../../api/jobs/job-body.ts';
import {
  claimMax,
  jobId,
  milliseconds,
  queueName,
  jobToken as token,
  workerName,
} from '../../api/jobs/job-fields.ts';
import { jobNotFound, staleJobToken } from '../../api/jobs/job-problems.ts';
import {
  type Said,
  type WorkerAction,
  wordOf,
  workerWord,
  workerWords,
} from '../../api/jobs/settle-request.ts';
import type { Claim, JobClaims } from '../../client/jobs/claims.ts';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { jsonMember } from '../../common/codec/json-member.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { jobsPerClaimMax, queuesPerClaimMax } from '../../machines/jobs/worker-operations.ts';
import type { Answer } from '../../machines/runtime/registry.ts';
import type { Exchange } from '../http/exchange.ts';
import { goneWith } from '../http/long-poll.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { operate } from '../http/transact.ts';

const waitMaxMs = 60_000;
/** Only the leader is sure to know the current claims. */
const byLease = { consistency: 'lease' } as const;

const claimShape = z.strictObject({
  worker: workerName,
  queues: z
    .array(queueName)
    .min(1, { error: 'which is empty: specify at least one queue' })
    .max(queuesPerClaimMax)
    .default(['default']),
  max: claimMax.default(1),
  leaseMs: milliseconds(1).optional(),
  waitMs: milliseconds(0, waitMaxMs).default(0),
});

/** Long-polls for jobs. Returns an empty list if none is available within `waitMs`. */
const claim = route({
  method: 'post',
  path: '/v1/jobs/claim',
  body: jsonBody(claimShape, '{"worker":"w1","queues":["mail"],"waitMs":30000}'),
  ifUnknown: 'Claim again. Undelivered jobs are requeued, at the latest when their leases expire.',
  async answer(ctx, { claims }, { body: { waitMs, leaseMs, ...wanted } }) {
    const signal = goneWith(ctx, waitMs);
    const claim = await claims.claim({ ...wanted, leaseMs }, { waitMs, signal });
    if (claim.length > 0) handOver(ctx, claims, claim);
    ctx.type = 'application/json';
    ctx.body = `{"jobs":[${claim.map(claimedJobText).join(',')}]}`;
  },
});

/** Releases the jobs for other workers if the client disconnects before the response is sent. */
function handOver({ res }: Exchange, claims: JobClaims, claim: Claim): void {
  const giveBack = (): void => {
    if (!res.writableFinished) claims.giveBack(claim);
  };
  if (res.closed) giveBack();
  else res.once('close', giveBack);
}

type Outcome = Extract<Answer, { readonly op: 'jobs.settle' }>['outcomes'][number];

const writtenIn =
  (text: Uint8Array, at = '') =>
  (name: string, maxBytes: number): ByteString | undefined =>
    writtenMember(text, name, { maxBytes, place: `"${at}${name}"` });

const say = (action: WorkerAction, ifUnknown: string): Route =>
  route({
    method: 'post',
    path: `/v1/jobs/:id/${action}`,
    params: z.strictObject({ id: jobId }),
    body: jsonBody<z.ZodType>(workerWords[action], '{"token":9}', { isLarge: true }),
    isWrite: true,
    ifUnknown,
    async answer(ctx, context, { params: { id }, body, bytes, ...sending }) {
      const said = { action, id, ...(body as object) } as Said;
      const operation = { op: 'jobs.settle', words: [wordOf(said, writtenIn(bytes))] } as const;
      const { answer, leader } = await operate(ctx, context, operation, sending);
      const [{ type, state } = unknownJob] = answer.outcomes;
      if (type === 'notFound') throw jobNotFound(id);
      const isCancelled = type === 'cancelled';
      const isHeartbeat = action === 'heartbeat';
      if (type === 'stale' || (isCancelled && !isHeartbeat)) throw staleJobToken(id, isCancelled);
      ctx.body = { id, state, ...(isHeartbeat ? { cancelled: isCancelled } : {}), leader };
    },
  });
const unknownJob: Outcome = { type: 'notFound', state: undefined };

/** Completes, fails, releases or heartbeats a batch of jobs, with a separate result for each. */
const settle = route({
  method: 'post',
  path: '/v1/jobs/settle',
  body: jsonBody(
    z.strictObject({ jobs: z.array(workerWord).min(1).max(jobsPerClaimMax) }),
    '{"jobs":[{"id":"j-17","token":18,"action":"complete"}]}',
    { isLarge: true },
  ),
  isWrite: true,
  ifUnknown: 'The request is safe to retry: accepted actions return their original result.',
  async answer(ctx, context, { body: { jobs }, bytes, ...sending }) {
    const texts = splitJsonArray(jsonMember(bytes, 'jobs') ?? bytes);
    const words = jobs.map((said, at) =>
      wordOf(said, writtenIn(texts[at] ?? bytes, `jobs.${at}.`)),
    );
    const { answer, leader } = await operate(ctx, context, { op: 'jobs.settle', words }, sending);
    ctx.body = { jobs: answer.outcomes.map((one, at) => settled(jobs[at]?.id, one)), leader };
  },
});

/** Checks whether a worker still holds its jobs, without writing to the log. */
const held = route({
  method: 'post',
  path: '/v1/jobs/held',
  body: jsonBody(
    z.strictObject({
      jobs: z
        .array(z.strictObject({ id: jobId, token }))
        .min(1)
        .max(jobsPerClaimMax),
    }),
    '{"jobs":[{"id":"j-17","token":18}]}',
    { isLarge: true },
  ),
  async answer(ctx, { client }, { body: { jobs }, deadlineMs }) {
    const { answer, view } = await client.query('jobs.held', { jobs }, byLease, deadlineMs);
    describeRead(ctx, view);
    ctx.body = { jobs: jobs.map(({ id }, at) => ({ id, standing: answer.standings[at] })) };
  },
});

const settled = (id: string | undefined, { type, state }: Outcome) => ({
  id,
  accepted: type === 'accepted',
  cancelled: type === 'cancelled',
  state: state ?? null,
  ...(type === 'accepted' ? {} : { code: type === 'notFound' ? 'jobNotFound' : 'staleToken' }),
});

/** Routes that workers use to claim jobs and report their results. */
export const jobWorkRoutes: readonly Route[] = [
  claim,
  settle,
  held,
  say('heartbeat', 'The heartbeat is safe to retry.'),
  say('complete', 'The request is safe to retry: the same result is recorded only once.'),
  say('fail', 'The request is safe to retry: the same failure is counted only once.'),
  say('release', 'The request is safe to retry: the job is released only once.'),
];
