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

/** Jobs that are added together. */
export const jobsPerAddMax = 10_000;

/** A job as somebody wants it. */
export const newJobShape = fields({
  name: optional(jobId),
  queue: queueName,
  type: queueName,
  /** Empty: that of all who name none. */
  group: text({ max: nameMaxBytes }),
  payload: byteString({ min: 1, max: payloadMaxBytes }),
  priority: optional(count({ max: priorityMax })),
  /** It waits so long first; or until a date, for one of the two is 0. */
  delayMs: count({ max: spanMaxMs }),
  startsAtMs: count(),
  /** Nobody wants it any more then, unless a worker has it. */
  ttlMs: optional(span),
  rules: optional(rulesGivenShape),
  /** It begins when all of these are done: jobs that are there, or stand before it here. */
  after: optional(
    fields({ ids: list(jobId, { max: parentsMax }), ifDead: word('wait', 'cancel', 'run') }),
  ),
});
export type NewJob = ValueOf<typeof newJobShape>;

/** What has become of one of them; a duplicate was there already, under its name. */
const addedShape = fields({ number: count(), state: stateShape, isDuplicate: flag });

/** All of them or none. */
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

/** The job that has the name; undefined when it is free. */
function named(draft: Draft, { name = '', queue, type, payload }: NewJob, place: number) {
  draft.demand(numberOfId(name) === undefined, 'reservedId');
  const known = draft.get(jobsSlot).table.find(name);
  const isSame = known?.queue === queue && known.type === type && known.payload === payload;
  // Whoever sends many wants to know which one it is.
  if (known !== undefined && !isSame) throw new Aborted(`idConflict ${place}`);
  return known;
}

/** Its number; `place` is that among those which came with it. Throws Aborted. */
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

/** Jobs of the queue that are not at rest. */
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

/** For which jobs it waits. Throws when there is no such job, the new one itself included. */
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

/** It is at rest, and nothing has come of it. */
function hasFailed({ table }: JobsState, number: number): boolean {
  const job = table.get(number);
  return job !== undefined && isAtRest(job) && job.state !== 'done';
}
