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

/** Jobs that one request hands out, or settles; and claims of one entry. */
export const jobsPerClaimMax = 1000;
export const queuesPerClaimMax = 100;

/** What jobs that one request is given take together; a larger one still goes alone. */
const claimMaxBytes = mebibyte;

/** Somebody wants to work. */
export const takerShape = fields({
  /** Made up for this request: under the same one nobody gets jobs twice. */
  id: text({ min: 1, max: nameMaxBytes }),
  worker: workerName,
  /** The first one that has something. */
  queues: list(queueName, { max: queuesPerClaimMax }),
  max: count({ min: 1, max: jobsPerClaimMax }),
  /** Instead of what the jobs say. */
  leaseMs: optional(span),
});
export type TakerWanting = ValueOf<typeof takerShape>;

/** Hands out what is ready, in the order in which workers have come. */
export const claim = operation({
  code: 2,
  takes: { takers: list(takerShape, { max: jobsPerClaimMax }) },
  gives: { tokens: list(count(), { max: jobsPerClaimMax }) },
  apply: (draft, { takers }) => {
    const { table } = draft.get(jobsSlot);
    const tokens: number[] = [];
    for (const taker of takers) {
      // Asked for by two leaders, one after the other.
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

/** The job of a queue that may be handed out now. */
function nextOf(state: JobsState, queue: string, nowMs: number): JobRecord | undefined {
  const { table } = state;
  const settings = settingsOf(state, queue);
  if (settings !== undefined && roomIn(state, queue, nowMs).count === 0) return undefined;
  return table.get(table.queue(queue)?.next(settings?.groupConcurrency) ?? 0);
}

const result = optional(byteString({ max: resultMaxBytes }));
const held = { id: jobId, token: count() };

/** What a worker says of a job that it has. */
const wordOfWorker = {
  complete: fields({ ...held, result }),
  fail: fields({
    ...held,
    error: errorText,
    isFinal: flag,
    /** Until the next attempt, instead of what the job says. */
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

/** `cancelled`: somebody has cancelled it; `stale`: another worker has it, or had it since. */
const outcomeShape = fields({
  type: word('accepted', 'cancelled', 'stale', 'notFound'),
  state: optional(stateShape),
});
type Outcome = ValueOf<typeof outcomeShape>;

/** Each by itself, in their order: a stale token changes nothing, and hinders no other. */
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

/** The token was the last one, and is over: the same word again has its first answer. */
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

/** Nothing of the transaction happens unless the job is held under this token. */
export const holds = condition({
  code: 1,
  takes: held,
  holds: (draft, { id, token }) => isHeldUnder(draft.get(jobsSlot).table.find(id), token),
});

/** Like `complete`, or the whole transaction has no effect: so what it writes is written once. */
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

/** `lost`: another worker has it, or had it since, or it is gone. */
const standingShape = word('held', 'cancelled', 'lost');

/** Whether workers still have their jobs: so they may ask often, without an entry of the log. */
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
