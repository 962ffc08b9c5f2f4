import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  flag,
  list,
  optional,
  text,
  word,
} from '../../common/codec/codecs.ts';
import { quoted } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { rulesWith } from './configure.ts';
import {
  type Flow,
  isAtRest,
  type JobRecord,
  jobId,
  nameMaxBytes,
  neverRun,
  numberOfId,
  parentsMax,
  payloadMaxBytes,
  priorityMax,
  queueName,
  restingStates,
  rulesGivenShape,
  span,
  spanMaxMs,
  stateShape,
  usualPriority,
  usualRules,
} from './job.ts';
import { cancel } from './lifecycle.ts';
import type { Configured } from './settings.ts';
import { type JobsState, jobsSlot, replaceJob } from './state.ts';

/** Maximum number of jobs in one `add` operation. */
export const jobsPerAddMax = 10_000;

/** A job as submitted by a client. */
export const newJobShape = fields({
  name: optional(jobId),
  queue: queueName,
  type: queueName,
  /** The fairness group. Empty for ungrouped jobs. */
  group: text({ max: nameMaxBytes }),
  payload: byteString({ min: 1, max: payloadMaxBytes }),
  priority: optional(count({ max: priorityMax })),
  /** Delay before the job becomes ready. Mutually exclusive with `startsAtMs`; 0 means unset. */
  delayMs: count({ max: spanMaxMs }),
  startsAtMs: count(),
  /** The job expires after this time, unless a worker is running it. */
  ttlMs: optional(span),
  rules: optional(rulesGivenShape),
  /** Parent jobs that must finish first. They must exist or come earlier in the same batch. */
  after: optional(
    fields({ ids: list(jobId, { max: parentsMax }), ifDead: word('wait', 'cancel', 'run') }),
  ),
});
export type NewJob = ValueOf<typeof newJobShape>;

/**
 * The result for one submitted job. `isDuplicate` means that a job with its name already existed.
 */
const addedShape = fields({ number: count(), state: stateShape, isDuplicate: flag });

/** Adds a batch of jobs atomically. */
export const add = operation({
  code: 1,
  takes: { jobs: list(newJobShape, { max: jobsPerAddMax }) },
  gives: { jobs: list(addedShape, { max: jobsPerAddMax }) },
  apply: (draft, { jobs }) => ({ jobs: jobs.map((wanted, place) => addOne(draft, wanted, place)) }),
  text: ({ jobs }) => `JOBS ADD ${jobs.map(jobText).join(' ')}`,
});

function addOne(draft: Draft, wanted: NewJob, place: number): ValueOf<typeof addedShape> {
  const known = wanted.name === undefined ? undefined : named(draft, wanted, place);
  if (known !== undefined) return { number: known.number, state: known.state, isDuplicate: true };
  const number = addJob(draft, wanted, place);
  const { state } = draft.get(jobsSlot).table.get(number) ?? { state: 'ready' };
  return { number, state, isDuplicate: false };
}

const jobText = ({ queue, type, name }: NewJob): string =>
  quoted([queue, type, ...(name === undefined ? [] : [name])].join('/'));

/** Returns the existing job with the same name, if any. Aborts if its content differs. */
function named(draft: Draft, { name = '', queue, type, payload }: NewJob, place: number) {
  draft.demand(numberOfId(name) === undefined, 'reservedId');
  const known = draft.get(jobsSlot).table.find(name);
  const isSame = known?.queue === queue && known.type === type && known.payload === payload;
  // The index identifies the conflicting job within the batch.
  if (known !== undefined && !isSame) throw new Aborted(`idConflict ${place}`);
  return known;
}

/** Adds a job and returns its number. `index` is its index in the batch. May throw `Aborted`. */
export function addJob(draft: Draft, wanted: NewJob, place = 0): number {
  const number = draft.nextToken();
  insert(draft, number, wanted, place);
  const { table, bytesMax } = draft.get(jobsSlot);
  if (table.bytes > bytesMax) throw new Aborted(`queueFull ${bytesMax}`);
  // Stop early: one operation can create enough queues to exhaust a small heap.
  draft.checkQuota();
  return number;
}

function insert(draft: Draft, number: number, wanted: NewJob, place: number): void {
  const state = draft.get(jobsSlot);
  const known = state.configured.size > 0 ? state.configured.get(wanted.queue) : undefined;
  const { maxJobs = Number.POSITIVE_INFINITY } = known?.settings ?? {};
  if (countLive(state, wanted.queue) >= maxJobs) throw new Aborted(`queueAtLimit ${maxJobs}`);
  const flow = flowOf(draft, wanted, place);
  const job = newJob(draft, number, wanted, { known, flow });
  replaceJob(draft, undefined, job);
  const isLost = flow?.ifDead === 'cancel' && flow.open.some(parent => hasFailed(state, parent));
  if (isLost) cancel(draft, job);
}

/** Counts the queue's jobs that are not in a terminal state. */
function countLive({ table }: JobsState, queue: string): number {
  const lines = table.queue(queue);
  if (lines === undefined) return 0;
  const atRest = restingStates.reduce((sum, state) => sum + lines.countOf(state), 0);
  return lines.size - atRest;
}

function newJob(
  draft: Draft,
  number: number,
  wanted: NewJob,
  { known, flow }: { readonly known: Configured | undefined; readonly flow: Flow | undefined },
): JobRecord {
  const { name, queue, type, group, payload, delayMs, startsAtMs, ttlMs } = wanted;
  const { nowMs, wallMs } = draft.at;
  draft.demand(delayMs === 0 || startsAtMs === 0, 'delayAndDate');
  const isLater = startsAtMs > wallMs;
  const isBlocked = flow !== undefined && flow.open.length > 0;
  return {
    number,
    name,
    queue,
    type,
    group,
    payload,
    priority: wanted.priority ?? known?.settings.priority ?? usualPriority,
    rules: rulesWith(known?.rules ?? usualRules, wanted.rules),
    state: isBlocked ? 'blocked' : delayMs > 0 || isLater ? 'scheduled' : 'ready',
    place: number,
    addedAtMs: wallMs,
    changedAtMs: wallMs,
    dueAtMs: delayMs > 0 ? nowMs + delayMs : 0,
    startsAtMs: isLater ? startsAtMs : 0,
    expiresAtMs: ttlMs === undefined ? 0 : nowMs + ttlMs,
    run: neverRun,
    flow,
    tellsFrom: 0,
  };
}

/**
 * Resolves the job's parents. Aborts if one does not exist, which also rules out self-reference.
 */
function flowOf(
  draft: Draft,
  { after, delayMs, startsAtMs }: NewJob,
  place: number,
): Flow | undefined {
  if (after === undefined) return undefined;
  draft.demand(delayMs + startsAtMs === 0, 'delayAndAfter');
  const { table } = draft.get(jobsSlot);
  const parents = [...new Set(after.ids)].map(id => {
    const parent = table.find(id);
    if (parent === undefined) throw new Aborted(`parentNotFound ${place}`);
    return parent.number;
  });
  const { ifDead } = after;
  const state = draft.get(jobsSlot);
  const open = parents.filter(
    number =>
      table.get(number)?.state !== 'done' && !(ifDead === 'run' && hasFailed(state, number)),
  );
  return { parents, open, ifDead };
}

/** Whether the job has ended without success. */
function hasFailed({ table }: JobsState, number: number): boolean {
  const job = table.get(number);
  return job !== undefined && isAtRest(job) && job.state !== 'done';
}
