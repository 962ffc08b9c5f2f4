import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { mapRows } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { stepwiseOperation } from '../contract/machine.ts';
import { resultWeights } from '../contract/memory-estimate.ts';
import type { Permission } from '../contract/permission.ts';
import { refused } from '../contract/when-full.ts';
import { getQueueSettings, mergeRules } from './configure.ts';
import { findDoneId } from './done-ids.ts';
import {
  defaultPriority,
  defaultRetryRules,
  durationCodec,
  durationMaxMs,
  initialRunState,
  isUnsuccessful,
  type JobDependencies,
  type JobRecord,
  jobIdCodec,
  jobStateCodec,
  nameMaxBytes,
  parentsMax,
  parseJobNumber,
  payloadMaxBytes,
  priorityMax,
  queueNameCodec,
  ruleOverridesCodec,
  terminalStates,
  updateJob,
} from './job.ts';
import { cancelJob } from './lifecycle.ts';
import { needsSubmit, needsToFollow } from './permissions.ts';
import type { QueueConfig } from './settings.ts';
import { type JobsState, jobsSlot, replaceJob } from './state.ts';

/** Maximum number of jobs in one `add` operation. */
export const jobsPerAddMax = 10_000;

/** A job as submitted by a client. */
export const newJobFields = {
  name: optional(jobIdCodec),
  queue: queueNameCodec,
  type: queueNameCodec,
  /** The fairness group. Empty for ungrouped jobs. */
  group: text({ max: nameMaxBytes }),
  payload: byteString({ min: 1, max: payloadMaxBytes }),
  priority: optional(count({ max: priorityMax })),
  /** Delay before the job becomes ready. Mutually exclusive with `startsAtMs`; 0 means unset. */
  delayMs: count({ max: durationMaxMs }),
  startsAtMs: count(),
  /** The job expires after this time, unless a worker is running it. */
  ttlMs: optional(durationCodec),
  rules: optional(ruleOverridesCodec),
  /** Jobs that must finish first. They must exist or come earlier in the same batch. */
  after: optional(
    fields({
      ids: list(jobIdCodec, { max: parentsMax }),
      ifDead: enumeration('wait', 'cancel', 'run'),
    }),
  ),
};
export const newJobCodec = fields(newJobFields);
export type NewJob = ValueOf<typeof newJobCodec> & {
  /** Only `addTraced` carries it. */
  readonly trace?: string | undefined;
};

/**
 * The result for one submitted job. `isDuplicate` means that a job with its name already existed.
 */
const addResultCodec = fields({ number: count(), state: jobStateCodec, isDuplicate: flag });

/** Adds a batch of jobs atomically. */
export const addJobsOperation = stepwiseOperation({
  code: 1,
  since: featureLevels.jobs,
  input: { jobs: list(newJobCodec, { max: jobsPerAddMax }) },
  output: { jobs: list(addResultCodec, { max: jobsPerAddMax }) },
  permission: ({ jobs }, states) => needsSubmit(jobs, states),
  permissionToRun: ({ jobs }, draft) => needsPrerequisites(draft, jobs),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: ({ jobs }) => jobs.length * resultWeights.jobOutcome,
  cost: ({ jobs }) => jobs.length,
  *apply(draft, { jobs }) {
    return { jobs: yield* mapRows(jobs, (spec, index) => addUnlessDuplicate(draft, spec, index)) };
  },
  text: ({ jobs }) => `JOBS ADD ${jobs.map(formatJob).join(' ')}`,
});

/** The prerequisites that a batch adds under its own IDs are the caller's, and need no further grant. */
export const needsPrerequisites = (draft: Draft, jobs: readonly NewJob[]): Permission =>
  needsToFollow(draft.level, () => {
    const { table } = draft.get(jobsSlot);
    const links = jobs.flatMap(job => {
      const { name = '', queue, after } = job;
      if (after === undefined || table.find(name) || findDoneId(draft, name, job)) return [];
      return after.ids.map(id => ({ id, queue, source: table.find(id)?.queue }));
    });
    const sources = links.flatMap(({ queue, source = queue }) => (source === queue ? [] : source));
    // A guessed ID can be that of any job in the batch, even one that another user may overwrite.
    const isGuessing = links.some(({ id, source }) => !source && parseJobNumber(id) !== undefined);
    const queues = new Set(isGuessing ? jobs.map(({ queue }) => queue) : []);
    return queues.size > 1 ? [...sources, ...queues] : sources;
  });

/** Adds a job, unless one with its name exists. `index` is its index in the batch. */
export function addUnlessDuplicate(
  draft: Draft,
  spec: NewJob,
  index: number,
): ValueOf<typeof addResultCodec> {
  const existingJob = spec.name === undefined ? undefined : findDuplicate(draft, spec, index);
  if (existingJob !== undefined)
    return { number: existingJob.number, state: existingJob.state, isDuplicate: true };
  const jobNumber = addJob(draft, spec, index);
  const { state } = draft.get(jobsSlot).table.get(jobNumber) ?? { state: 'ready' };
  return { number: jobNumber, state, isDuplicate: false };
}

export const formatJob = ({ queue, type, name }: NewJob): string =>
  quoteToken([queue, type, ...(name === undefined ? [] : [name])].join('/'));

/** Returns the existing or remembered job with the same name, if any. Aborts if its content differs. */
function findDuplicate(
  draft: Draft,
  spec: NewJob,
  index: number,
): Pick<JobRecord, 'number' | 'state'> | undefined {
  const { name = '', queue, type, payload } = spec;
  draft.require(parseJobNumber(name) === undefined, 'reservedId');
  const existingJob = draft.get(jobsSlot).table.find(name);
  const doneId = existingJob ? undefined : findDoneId(draft, name, spec);
  const hasSameContent =
    doneId?.isSame ??
    (existingJob?.queue === queue && existingJob.type === type && existingJob.payload === payload);
  const duplicate = doneId ? ({ number: doneId.number, state: 'done' } as const) : existingJob;
  if (duplicate === undefined || hasSameContent) return duplicate;
  // The index identifies the conflicting job within the batch. A remembered ID adds its remaining time.
  const remaining = doneId ? ` ${Math.max(1, Math.ceil(doneId.expiresAtMs - draft.at.nowMs))}` : '';
  throw new Aborted(`idConflict ${index}${remaining}`);
}

/** Adds a job and returns its number. `index` is its index in the batch. May throw `Aborted`. */
export function addJob(draft: Draft, spec: NewJob, index = 0, continuesWork = false): number {
  const jobNumber = draft.nextToken();
  insertJob(draft, jobNumber, spec, index);
  checkCapacity(draft, continuesWork);
  return jobNumber;
}

/** Replaces a delayed job with a new delayed job of the same queue, and keeps its number. */
export function overwriteJob(draft: Draft, jobNumber: number, spec: NewJob): void {
  draft.require(spec.after === undefined, 'delayAndAfter');
  const { table, configured } = draft.get(jobsSlot);
  const queueConfig = configured.get(spec.queue);
  const job = createJob(draft, jobNumber, spec, { queueConfig, flow: undefined });
  const before = table.get(jobNumber);
  // A BullMQ parent may wait for the job.
  replaceJob(draft, before, updateJob(job, { bull: before?.bull }));
  checkCapacity(draft);
}

/**
 * Aborts if the jobs exceed their size limit or the memory quota. The size limit spares a change that
 * continues existing work, which would otherwise be lost or repeated.
 */
export function checkCapacity(draft: Draft, continuesWork = false): void {
  const { table, bytesMax } = draft.get(jobsSlot);
  const isSpared =
    draft.completesJob || (continuesWork && draft.level >= featureLevels.outcomeRoom);
  if (table.bytes > bytesMax && !isSpared) throw new Aborted(`queueFull ${bytesMax}`);
  // Check the memory quota after each job, because a single batch can create enough queues to
  // exhaust a small heap.
  draft.checkQuota();
}

function insertJob(draft: Draft, jobNumber: number, spec: NewJob, index: number): void {
  const state = draft.get(jobsSlot);
  const queueConfig = state.configured.size > 0 ? state.configured.get(spec.queue) : undefined;
  checkJobLimit(state, spec.queue);
  const flow = resolvePrerequisites(draft, spec, index);
  const job = createJob(draft, jobNumber, spec, { queueConfig, flow });
  replaceJob(draft, undefined, job);
  const shouldCancel =
    flow?.ifDead === 'cancel' && flow.open.some(number => hasFailed(state, number));
  if (shouldCancel) cancelJob(draft, job);
}

/** Aborts unless the queue's `maxJobs` allows another job. */
export function checkJobLimit(state: JobsState, queue: string): void {
  const { maxJobs = Number.POSITIVE_INFINITY } = getQueueSettings(state, queue) ?? {};
  if (countUnfinishedJobs(state, queue) >= maxJobs) throw new Aborted(`queueAtLimit ${maxJobs}`);
}

/** Counts the queue's jobs that are not in a terminal state. */
function countUnfinishedJobs({ table }: JobsState, queue: string): number {
  const queueIndex = table.queue(queue);
  if (queueIndex === undefined) return 0;
  const terminalCount = terminalStates.reduce((sum, state) => sum + queueIndex.countOf(state), 0);
  return queueIndex.size - terminalCount;
}

function createJob(
  draft: Draft,
  jobNumber: number,
  spec: NewJob,
  {
    queueConfig,
    flow,
  }: { readonly queueConfig: QueueConfig | undefined; readonly flow: JobDependencies | undefined },
): JobRecord {
  const { name, queue, type, group, payload, delayMs, startsAtMs, ttlMs } = spec;
  const { nowMs, wallMs } = draft.at;
  draft.require(delayMs === 0 || startsAtMs === 0, 'delayAndDate');
  const startsInFuture = startsAtMs > wallMs;
  const isBlocked = flow !== undefined && flow.open.length > 0;
  return {
    number: jobNumber,
    name,
    queue,
    type,
    group,
    payload,
    priority: spec.priority ?? queueConfig?.settings.priority ?? defaultPriority,
    rules: mergeRules(queueConfig?.rules ?? defaultRetryRules, spec.rules),
    state: isBlocked ? 'blocked' : delayMs > 0 || startsInFuture ? 'scheduled' : 'ready',
    sortKey: jobNumber,
    addedAtMs: wallMs,
    changedAtMs: wallMs,
    dueAtMs: delayMs > 0 ? nowMs + delayMs : 0,
    startsAtMs: startsInFuture ? startsAtMs : 0,
    expiresAtMs: ttlMs === undefined ? 0 : nowMs + ttlMs,
    run: initialRunState,
    flow,
    nextDependent: 0,
    notes: spec.trace === undefined ? undefined : { trace: spec.trace, errors: [] },
    bull: undefined,
  };
}

/** Aborts if a prerequisite does not exist, which also rules out self-reference. */
function resolvePrerequisites(
  draft: Draft,
  { after, delayMs, startsAtMs }: NewJob,
  index: number,
): JobDependencies | undefined {
  if (after === undefined) return undefined;
  draft.require(delayMs + startsAtMs === 0, 'delayAndAfter');
  const { table } = draft.get(jobsSlot);
  const numbers = [...new Set(after.ids)].map(id => {
    const prerequisite = table.find(id);
    if (prerequisite === undefined) throw new Aborted(`parentNotFound ${index}`);
    return prerequisite.number;
  });
  const { ifDead } = after;
  const state = draft.get(jobsSlot);
  const open = numbers.filter(
    jobNumber =>
      table.get(jobNumber)?.state !== 'done' && !(ifDead === 'run' && hasFailed(state, jobNumber)),
  );
  return { parents: numbers, open, ifDead };
}

/** Whether the job has ended without success. */
function hasFailed({ table }: JobsState, jobNumber: number): boolean {
  const job = table.get(jobNumber);
  return job !== undefined && isUnsuccessful(job);
}
