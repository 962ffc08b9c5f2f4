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

/** Jobs that one operation steers; somebody who wants more asks again. */
export const jobsPerSteerMax = 1000;

/**
 * What people want of jobs: `retry` begins anew with one that has come to nothing, `promote` waits
 * no longer, `remove` forgets what is at rest.
 */
export const steeringShape = word('cancel', 'retry', 'promote', 'remove');
export type Steering = ValueOf<typeof steeringShape>;

/** Whether it can be done with a job as it is. */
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

/** What others still have to read the result of stays. */
const fitFor =
  (action: Steering, table: JobTable) =>
  (job: JobRecord): boolean =>
    isFit[action](job) && (action !== 'remove' || table.childrenOf(job.number) === undefined);

const outcomeShape = fields({
  /** `unfit`: its state does not allow it. */
  type: word('done', 'unfit', 'notFound'),
  /** Afterwards; undefined when there is no such job. */
  state: optional(stateShape),
});

/** Each by itself. */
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

/** Jobs of a queue that are in one state, and have been for a while. */
const choice = {
  queue: queueName,
  state: stateShape,
  olderThanMs: count(),
  /** Where the last piece of the work has ended. */
  from: placeShape,
};
type Choice = ValuesOf<typeof choice>;

/** The next jobs of the choice, out of as many as are looked at in one go; and where it goes on. */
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

/** The same with many, in pieces: whoever repeats it from `next` on until there is none had all. */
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

/** How many it would be, in such pieces. */
export const countMany = query({
  takes: { action: steeringShape, ...choice },
  gives: { count: count(), next: optional(placeShape) },
  answer: (state: JobsState, { action, ...choice }, { wallMs }) => {
    const { jobs, next } = chosen(state, choice, wallMs);
    return { count: jobs.filter(fitFor(action, state.table)).length, next };
  },
});
