import { unreachable } from '../../common/assert.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  flag,
  list,
  oneOf,
  optional,
  text,
  word,
} from '../../common/codec/codecs.ts';
import { quoted } from '../../common/tokenize.ts';
import { mebibyte } from '../../common/types.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { condition, operation, query } from '../contract/machine.ts';
import { roomIn, settingsOf } from './configure.ts';
import {
  bytesOfJob,
  errorText,
  type JobRecord,
  jobId,
  nameMaxBytes,
  progressMaxBytes,
  queueName,
  resultMaxBytes,
  span,
  spanMaxMs,
  stateShape,
  workerName,
} from './job.ts';
import { complete, fail, giveBack, hand, renew, type Taker } from './lifecycle.ts';
import { type JobsState, jobsSlot } from './state.ts';

/** Maximum jobs per claim or settle operation, and maximum claim requests per operation. */
export const jobsPerClaimMax = 1000;
export const queuesPerClaimMax = 100;

/** A claim stops taking jobs once it reaches this size, so a larger job can still be claimed. */
const claimMaxBytes = mebibyte;

/** A worker's request to claim jobs. */
export const takerShape = fields({
  /** Unique request ID, which prevents a retry from claiming a second set of jobs. */
  id: text({ min: 1, max: nameMaxBytes }),
  worker: workerName,
  /** The queues to claim from, in order of preference. */
  queues: list(queueName, { max: queuesPerClaimMax }),
  max: count({ min: 1, max: jobsPerClaimMax }),
  /** Overrides each job's own lease duration. */
  leaseMs: optional(span),
});
export type TakerWanting = ValueOf<typeof takerShape>;

/** Assigns ready jobs to claim requests (`takers`), in request order. */
export const claim = operation({
  code: 2,
  takes: { takers: list(takerShape, { max: jobsPerClaimMax }) },
  gives: { tokens: list(count(), { max: jobsPerClaimMax }) },
  apply: (draft, { takers }) => {
    const { table } = draft.get(jobsSlot);
    const tokens: number[] = [];
    for (const taker of takers) {
      // Two successive leaders may have proposed the same request.
      if (table.claimed(taker.id).length > 0) continue;
      const max = Math.min(taker.max, jobsPerClaimMax - tokens.length);
      tokens.push(...handOut(draft, taker, max));
    }
    return { tokens };
  },
  text: ({ takers }) => `JOBS CLAIM ${takers.map(({ worker }) => quoted(worker)).join(' ')}`,
});

function handOut(draft: Draft, taker: Taker & Pick<TakerWanting, 'queues'>, max: number): number[] {
  const tokens: number[] = [];
  let bytes = 0;
  for (const name of taker.queues) {
    while (tokens.length < max && bytes < claimMaxBytes) {
      const job = nextOf(draft.get(jobsSlot), name, draft.at.nowMs);
      if (job === undefined) break;
      bytes += bytesOfJob(job);
      tokens.push(hand(draft, job, taker));
    }
  }
  return tokens;
}

/** Returns the next job that the queue's limits allow to be claimed. */
function nextOf(state: JobsState, queue: string, nowMs: number): JobRecord | undefined {
  const { table } = state;
  const settings = settingsOf(state, queue);
  if (settings !== undefined && roomIn(state, queue, nowMs).count === 0) return undefined;
  return table.get(table.queue(queue)?.next(settings?.groupConcurrency) ?? 0);
}

const result = optional(byteString({ max: resultMaxBytes }));
const held = { id: jobId, token: count() };

/** The requests that a worker can make for a job it holds. */
const wordOfWorker = {
  complete: fields({ ...held, result }),
  fail: fields({
    ...held,
    error: errorText,
    isFinal: flag,
    /** Delay before the next attempt. Overrides the job's backoff policy. */
    delayMs: optional(count({ max: spanMaxMs })),
  }),
  release: fields(held),
  heartbeat: fields({ ...held, progress: optional(byteString({ max: progressMaxBytes })) }),
};
type WordOfWorker = {
  [Kind in keyof typeof wordOfWorker]: { readonly type: Kind } & ValueOf<
    (typeof wordOfWorker)[Kind]
  >;
}[keyof typeof wordOfWorker];
const wordShape = oneOf<WordOfWorker>('type', {
  complete: { code: 1, shape: wordOfWorker.complete },
  fail: { code: 2, shape: wordOfWorker.fail },
  release: { code: 3, shape: wordOfWorker.release },
  heartbeat: { code: 4, shape: wordOfWorker.heartbeat },
});

/** The outcome of a settle request. `stale` means that the token no longer holds the job. */
const outcomeShape = fields({
  type: word('accepted', 'cancelled', 'stale', 'notFound'),
  state: optional(stateShape),
});
type Outcome = ValueOf<typeof outcomeShape>;

/** Applies settle requests (`words`) in order. A stale token fails only its own request. */
export const settle = operation({
  code: 3,
  takes: { words: list(wordShape, { max: jobsPerClaimMax }) },
  gives: { outcomes: list(outcomeShape, { max: jobsPerClaimMax }) },
  apply: (draft, { words }) => ({ outcomes: words.map(one => outcomeOf(draft, one)) }),
  text: ({ words }) => `JOBS ${words.map(wordText).join(' ')}`,
});

const wordText = ({ type, id, token }: WordOfWorker): string =>
  `${type.toUpperCase()} ${quoted(id)} ${token}`;

function outcomeOf(draft: Draft, said: WordOfWorker): Outcome {
  const { table } = draft.get(jobsSlot);
  const job = table.find(said.id);
  if (job === undefined) return { type: 'notFound', state: undefined };
  const { token, claim: isHeld } = job.run;
  if (token !== said.token || token === 0) return { type: 'stale', state: job.state };
  if (isHeld === undefined) return { type: outcomeAgain(job, said), state: job.state };
  obey(draft, job, said);
  return { type: 'accepted', state: table.get(job.number)?.state };
}

function obey(draft: Draft, job: JobRecord, said: WordOfWorker): void {
  switch (said.type) {
    case 'complete':
      complete(draft, job, said.result);
      break;
    case 'fail':
      fail(draft, job, { ...said, end: 'failed' });
      break;
    case 'release':
      giveBack(draft, job);
      break;
    case 'heartbeat':
      renew(draft, job, said.progress);
      break;
    default:
      unreachable(said);
  }
}

/** Handles the token of an attempt that just ended: an identical retry is accepted again. */
function outcomeAgain({ run }: JobRecord, said: WordOfWorker): Outcome['type'] {
  const last = run.attempts.at(-1);
  const end = last?.token === run.token ? last.end : 'released';
  if (end === 'cancelled') return 'cancelled';
  const isSame =
    (said.type === 'complete' && end === 'done' && said.result === run.result) ||
    (said.type === 'fail' && end === 'failed' && said.error === last?.error) ||
    (said.type === 'release' && end === 'released');
  return isSame ? 'accepted' : 'stale';
}

/** True if the job is currently claimed under this token. */
export const holds = condition({
  code: 1,
  takes: held,
  holds: (draft, { id, token }) => isHeldUnder(draft.get(jobsSlot).table.find(id), token),
});

/** Completes a job or aborts the transaction, so its other writes take effect exactly once. */
export const finish = operation({
  code: 8,
  takes: { ...held, result },
  gives: {},
  apply: (draft, { id, token, result }) => {
    const job = draft.get(jobsSlot).table.find(id);
    if (job === undefined || !isHeldUnder(job, token)) throw new Aborted('jobNotHeld');
    complete(draft, job, result);
    return {};
  },
  text: ({ id, token }) => `JOBS FINISH ${quoted(id)} ${token}`,
});

/** `lost` means that the claim has ended or the job no longer exists. */
const standingShape = word('held', 'cancelled', 'lost');

/** Checks whether claims are still held. Workers can poll this without writing to the log. */
export const heldBy = query({
  takes: { jobs: list(fields(held), { max: jobsPerClaimMax }) },
  gives: { standings: list(standingShape) },
  answer: ({ table }: JobsState, { jobs }) => ({
    standings: jobs.map(({ id, token }) => standingOf(table.find(id), token)),
  }),
});

function standingOf(job: JobRecord | undefined, token: number): ValueOf<typeof standingShape> {
  if (isHeldUnder(job, token)) return 'held';
  const last = job?.run.attempts.at(-1);
  return last?.token === token && last.end === 'cancelled' ? 'cancelled' : 'lost';
}

const isHeldUnder = (job: JobRecord | undefined, token: number): boolean =>
  job?.run.claim !== undefined && job.run.token === token;
