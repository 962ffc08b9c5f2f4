import type { ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { count, fields, list, optional, word } from '../../common/codec/codecs.ts';
import { quoted } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation, query } from '../contract/machine.ts';
import { isAtRest, type JobRecord, jobId, queueName, stateShape } from './job.ts';
import type { JobTable } from './job-table.ts';
import { cancel, makeReady, remove, tryAnew } from './lifecycle.ts';
import type { JobPlace } from './queue-index.ts';
import { type JobsState, jobsSlot } from './state.ts';

/** Maximum number of jobs that one admin operation handles. Clients paginate beyond that. */
export const jobsPerSteerMax = 1000;

/**
 * Admin actions on jobs. `retry` requeues a job that ended without success, `promote` skips a delay
 * or backoff, and `remove` deletes a job in a terminal state.
 */
export const steeringShape = word('cancel', 'retry', 'promote', 'remove');
export type Steering = ValueOf<typeof steeringShape>;

/** For each action, whether the job's current state allows it. */
export const isFit: Readonly<Record<Steering, (job: Pick<JobRecord, 'state'>) => boolean>> = {
  cancel: job => !isAtRest(job),
  retry: job => isAtRest(job) && job.state !== 'done',
  promote: ({ state }) => state === 'scheduled' || state === 'failed',
  remove: isAtRest,
};
const carryOut: Readonly<Record<Steering, (draft: Draft, job: JobRecord) => void>> = {
  cancel,
  retry: tryAnew,
  promote: makeReady,
  remove,
};

/** Like `isActionAllowed`, but also forbids removing a job whose children still need its result. */
const fitFor =
  (action: Steering, table: JobTable) =>
  (job: JobRecord): boolean =>
    isFit[action](job) && (action !== 'remove' || table.childrenOf(job.number) === undefined);

const outcomeShape = fields({
  /** `unfit` means that the job's state does not allow the action. */
  type: word('done', 'unfit', 'notFound'),
  /** The job's state after the action. Undefined if the job does not exist. */
  state: optional(stateShape),
});

/** Applies an admin action to the given jobs. Each job succeeds or fails independently. */
export const steer = operation({
  code: 4,
  takes: { action: steeringShape, ids: list(jobId, { max: jobsPerSteerMax }) },
  gives: { outcomes: list(outcomeShape, { max: jobsPerSteerMax }) },
  apply: (draft, { action, ids }) => ({
    outcomes: ids.map(id => outcomeOf(draft, action, id)),
  }),
  text: ({ action, ids }) => `JOBS ${action.toUpperCase()} ${ids.map(quoted).join(' ')}`,
});

function outcomeOf(draft: Draft, action: Steering, id: string): ValueOf<typeof outcomeShape> {
  const { table } = draft.get(jobsSlot);
  const job = table.find(id);
  if (job === undefined) return { type: 'notFound', state: undefined };
  if (!fitFor(action, table)(job)) return { type: 'unfit', state: job.state };
  carryOut[action](draft, job);
  return { type: 'done', state: table.get(job.number)?.state };
}

export const placeShape = fields({ line: count(), place: count() });

/** Selects the jobs of a queue that have been in a state for at least `olderThanMs`. */
const choice = {
  queue: queueName,
  state: stateShape,
  olderThanMs: count(),
  /** The cursor returned by the previous page. */
  from: placeShape,
};
type Choice = ValuesOf<typeof choice>;

/** Scans one page of jobs. Returns those that match the selector, and the next cursor. */
export function chosen(
  { table }: JobsState,
  { queue, state, olderThanMs, from }: Choice,
  wallMs: number,
): { readonly jobs: readonly JobRecord[]; readonly next: JobPlace | undefined } {
  const jobs: JobRecord[] = [];
  let looked = 0;
  for (const [at, number] of table.queue(queue)?.jobsIn(state, from) ?? []) {
    if (looked === jobsPerSteerMax) return { jobs, next: at };
    looked += 1;
    const job = table.get(number);
    if (job !== undefined && wallMs - job.changedAtMs >= olderThanMs) jobs.push(job);
  }
  return { jobs, next: undefined };
}

/** Applies an admin action to one page of matching jobs. Repeat from `next` to cover them all. */
export const steerMany = operation({
  code: 5,
  takes: { action: steeringShape, ...choice },
  gives: { count: count(), next: optional(placeShape) },
  apply: (draft, { action, ...choice }) => {
    const state = draft.get(jobsSlot);
    const { jobs, next } = chosen(state, choice, draft.at.wallMs);
    const fit = jobs.filter(fitFor(action, state.table));
    for (const job of fit) carryOut[action](draft, job);
    return { count: fit.length, next };
  },
  text: ({ action, queue, state }) => `JOBS ${action.toUpperCase()}_ALL ${quoted(queue)} ${state}`,
});

/** Counts the jobs that `steerMany` would affect, with the same pagination. */
export const countMany = query({
  takes: { action: steeringShape, ...choice },
  gives: { count: count(), next: optional(placeShape) },
  answer: (state: JobsState, { action, ...choice }, { wallMs }) => {
    const { jobs, next } = chosen(state, choice, wallMs);
    return { count: jobs.filter(fitFor(action, state.table)).length, next };
  },
});
