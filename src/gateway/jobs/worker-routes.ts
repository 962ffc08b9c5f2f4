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
/** Who has what is the affair of the leader. */
const byLease = { consistency: 'lease' } as const;

const claimShape = z.strictObject({
  worker: workerName,
  queues: z
    .array(queueName)
    .min(1, { error: 'which is empty: expected the name of a queue' })
    .max(queuesPerClaimMax)
    .default(['default']),
  max: claimMax.default(1),
  leaseMs: milliseconds(1).optional(),
  waitMs: milliseconds(0, waitMaxMs).default(0),
});

/** Answers as soon as there is something to do, or with nothing when the time is over. */
const claim = route({
  method: 'post',
  path: '/v1/jobs/claim',
  body: jsonBody(claimShape, '{"worker":"w1","queues":["mail"],"waitMs":30000}'),
  ifUnknown:
    'Claim again: what did not reach you is taken back, at the latest when its lease ends.',
  async answer(ctx, { claims }, { body: { waitMs, leaseMs, ...wanted } }) {
    const signal = goneWith(ctx, waitMs);
    const claim = await claims.claim({ ...wanted, leaseMs }, { waitMs, signal });
    if (claim.length > 0) handOver(ctx, claims, claim);
    ctx.type = 'application/json';
    ctx.body = `{"jobs":[${claim.map(claimedJobText).join(',')}]}`;
  },
});

/** Who has hung up does not get them: the next worker does, at once. */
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

/** Many words at once, each with its own answer. */
const settle = route({
  method: 'post',
  path: '/v1/jobs/settle',
  body: jsonBody(
    z.strictObject({ jobs: z.array(workerWord).min(1).max(jobsPerClaimMax) }),
    '{"jobs":[{"id":"j-17","token":18,"action":"complete"}]}',
    { isLarge: true },
  ),
  isWrite: true,
  ifUnknown: 'Send it again: what was accepted has its first answer.',
  async answer(ctx, context, { body: { jobs }, bytes, ...sending }) {
    const texts = splitJsonArray(jsonMember(bytes, 'jobs') ?? bytes);
    const words = jobs.map((said, at) =>
      wordOf(said, writtenIn(texts[at] ?? bytes, `jobs.${at}.`)),
    );
    const { answer, leader } = await operate(ctx, context, { op: 'jobs.settle', words }, sending);
    ctx.body = { jobs: answer.outcomes.map((one, at) => settled(jobs[at]?.id, one)), leader };
  },
});

/** Whether a worker still has its jobs; to ask costs no entry of the log. */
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

/** Getting work, and telling what has become of it. */
export const jobWorkRoutes: readonly Route[] = [
  claim,
  settle,
  held,
  say('heartbeat', 'Send it again: nothing is counted.'),
  say('complete', 'Send it again: the same result is accepted once, and answered as before.'),
  say('fail', 'Send it again: the same failure is counted once, and answered as before.'),
  say('release', 'Send it again: the job is given back once.'),
];
