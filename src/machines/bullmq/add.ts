import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, integer, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { mapRows, type Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { resultWeights, stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import type { Permission } from '../contract/permission.ts';
import { refused } from '../contract/when-full.ts';
import { checkCapacity, checkJobLimit, jobsPerAddMax } from '../jobs/add.ts';
import { bullIdCodec } from '../jobs/bull/bull-fields.ts';
import type { JobRecord } from '../jobs/job.ts';
import { needsQueues, needsToFollow } from '../jobs/permissions.ts';
import { getClaimQuotaFactor } from '../jobs/quota-rules.ts';
import { jobsSlot, replaceJob } from '../jobs/state.ts';
import { isSameJob, releaseIfChildrenEnded, setLink } from './children.ts';
import { findHolder, findKey, putKey, takeKey } from './deduplication.ts';
import { emit, emitRemoval } from './events.ts';
import { followedOperation, followJobChanges } from './follow.ts';
import {
  type Code,
  codes,
  getBullFields,
  getBullState,
  getJob,
  getResult,
  isRunning,
  withBullFields,
} from './job-view.ts';
import { delayJob, insertJob, takeNextId } from './placement.ts';
import { type DeduplicationKey, type NewBullJob, newBullJobCodec } from './records.ts';
import { dropJob, isNeeded } from './removal.ts';
import { ensureQueue, type JobRef, toRefKey } from './state.ts';

/** `id` is set if it differs from the request's: a generated ID, or that of the original job. */
export const outcomeFields = { code: integer, id: optional(bullIdCodec) };
const outcomeCodec = fields(outcomeFields);
type Outcome = ValueOf<typeof outcomeCodec>;

/** Adds jobs to any queues. A job that BullMQ refuses does not stop the others. */
export const add = followedOperation({
  code: 1,
  since: featureLevels.bullmq,
  input: {
    atMs: count(),
    jobs: list(newBullJobCodec, { max: jobsPerAddMax }),
    /** Whether parents stay blocked until all jobs are added. */
    isFlow: flag,
  },
  output: { jobs: list(outcomeCodec, { max: jobsPerAddMax }) },
  permission: ({ jobs }) => needsQueues('submit', listQueues(jobs)),
  permissionToRun: ({ jobs }, draft) => needsAdoptions(draft, jobs),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    ...refused,
    quotaFactor: ({ jobs }, draft) =>
      extendsRunningJob(draft, jobs) ? getClaimQuotaFactor(draft) : 1,
  },
  resultBytes: ({ jobs }) => sumBytes(jobs, ({ id }) => resultWeights.jobOutcome + stringBytes(id)),
  cost: ({ jobs }) => jobs.length,
  *apply(draft, request) {
    return { jobs: yield* addJobs(draft, request) };
  },
  text: ({ jobs }) =>
    `BULLMQ ADD ${jobs.map(({ queue, name }) => quoteToken(`${queue}/${name}`)).join(' ')}`,
});

/** A parent receives the results of its children, so its queue counts too. */
export const listQueues = (jobs: readonly NewBullJob[]): string[] =>
  jobs.flatMap(({ queue, parent }) => (parent ? [queue, parent.queue] : queue));

/** A request with the ID of an existing job gives that job a parent, which receives its result. */
export const needsAdoptions = (draft: Draft, jobs: readonly NewBullJob[]): Permission =>
  needsToFollow(draft.level, () =>
    jobs.flatMap(({ queue, id, parent }) => {
      if (id === undefined || parent === undefined || parent.queue === queue) return [];
      const job = getJob(draft, { queue, id });
      return job === undefined || job.bull?.spec.parent?.queue === parent.queue ? [] : queue;
    }),
  );

/** Whether a handler adds children to its own job. A refusal would fail that job. */
const extendsRunningJob = (draft: Draft, [first]: readonly NewBullJob[]): boolean =>
  draft.level >= featureLevels.outcomeRoom && isRunning(draft, first?.parent);

export function* addJobs(
  draft: Draft,
  {
    atMs,
    jobs,
    isFlow,
  }: { readonly atMs: number; readonly jobs: readonly NewBullJob[]; readonly isFlow: boolean },
): Steps<Outcome[]> {
  const continuesWork = extendsRunningJob(draft, jobs);
  const outcomes = yield* mapRows(jobs, request => {
    const outcome = addJob(draft, request);
    if (!isFlow) releaseParents(draft, [request], [outcome], atMs);
    followJobChanges(draft);
    checkCapacity(draft, continuesWork);
    return outcome;
  });
  if (isFlow) releaseParents(draft, jobs, outcomes, atMs);
  return outcomes;
}

/** Releases the parents whose children had all completed before, unless one was refused. */
function releaseParents(
  draft: Draft,
  requests: readonly NewBullJob[],
  outcomes: readonly Outcome[],
  atMs: number,
): void {
  if (!requests.some(({ parent }) => parent !== undefined)) return;
  const parents = new Map<string, JobRef>();
  for (const { parent } of requests)
    if (parent !== undefined) parents.set(toRefKey(parent), parent);
  for (const [index, { parent }] of requests.entries())
    if (parent !== undefined && outcomes[index]?.code !== codes.ok)
      parents.delete(toRefKey(parent));
  for (const ref of parents.values()) {
    const parent = getJob(draft, ref);
    if (parent !== undefined) releaseIfChildrenEnded(draft, parent, atMs);
  }
}

function addJob(draft: Draft, request: NewBullJob): Outcome {
  const { queue } = request;
  if (request.parent !== undefined && getJob(draft, request.parent) === undefined)
    return { code: codes.noParent, id: undefined };
  const generatedId = takeNextId(draft, queue);
  const id = request.id ?? generatedId;
  const existingJob = request.id === undefined ? undefined : getJob(draft, { queue, id });
  if (existingJob !== undefined)
    return { code: addAgain(draft, existingJob, request), id: undefined };
  const originalId = deduplicate(draft, request, id);
  if (originalId !== undefined) return { code: codes.ok, id: originalId };
  checkJobLimit(draft.get(jobsSlot), queue);
  insertJob(draft, request, id);
  linkToParent(draft, request, id, undefined);
  return { code: codes.ok, id: request.id === undefined ? id : undefined };
}

function linkToParent(
  draft: Draft,
  request: NewBullJob,
  id: string,
  result: string | undefined,
): void {
  const parent = request.parent && getJob(draft, request.parent);
  if (parent === undefined) return;
  ensureQueue(draft, parent.queue);
  const link =
    result === undefined
      ? { status: 'unprocessed' as const }
      : { status: 'processed' as const, value: result };
  setLink(draft, parent, { queue: request.queue, id }, link);
}

/** The existing job stays as it is, but takes the request's parent if it has no other. */
function addAgain(draft: Draft, job: JobRecord, request: NewBullJob): Code {
  const { spec } = getBullFields(draft.get(jobsSlot).table, job);
  const { parent } = request;
  if (parent !== undefined) {
    const hasOtherParent =
      spec.parent !== undefined && !isSameJob(spec.parent, parent) && getJob(draft, spec.parent);
    if (hasOtherParent) return codes.otherParent;
    replaceJob(draft, job, withBullFields(draft, job, { spec: { ...spec, parent } }));
    linkToParent(draft, request, spec.id, job.state === 'done' ? getResult(job) : undefined);
  }
  emit(draft, job.queue, 'duplicated', 'jobId', spec.id);
  return codes.ok;
}

/** Returns the ID of the job that the request duplicates. Otherwise `id` now holds the key. */
function deduplicate(draft: Draft, request: NewBullJob, id: string): string | undefined {
  const { queue, deduplication: options, timestampMs: atMs, delayMs } = request;
  if (options === undefined) return undefined;
  const key = findKey(draft, { queue, id: options.id });
  if (key === undefined) {
    takeKey(draft, request, id);
    return undefined;
  }
  const announce = (keptId: string, droppedId: string): void =>
    emit(
      draft,
      queue,
      'deduplicated',
      'jobId',
      keptId,
      'deduplicationId',
      options.id,
      'deduplicatedJobId',
      droppedId,
    );
  const holder = findHolder(draft, key);
  const delayedHolder = holder && getBullState(holder) === 'delayed' ? holder : undefined;
  const hasTtl = options.ttlMs > 0 && !options.keepsLast;
  if (options.replaces && delayedHolder && !isNeeded(draft, delayedHolder)) {
    dropJob(draft, delayedHolder, { keepsKey: true });
    emitRemoval(draft, delayedHolder);
    announce(id, key.jobId);
    handOverKey(draft, key, request, id);
    return undefined;
  }
  const isKept = options.keepsLast && holder?.state === 'claimed';
  if (isKept) putKey(draft, { ...key, endsAtMs: 0, next: { ...request, id } });
  else if (hasTtl && options.extends && !options.replaces && key.next === undefined)
    takeKey(draft, request, key.jobId);
  // BullMQ emits nothing for a replacement that comes too late.
  if (!options.replaces || isKept || delayedHolder) announce(key.jobId, id);
  if (options.reschedules && delayedHolder !== undefined)
    delayJob(draft, delayedHolder, { atMs, delayMs });
  return key.jobId;
}

/** A job that replaces the key's holder keeps the key's time limit, unless it extends it. */
function handOverKey(draft: Draft, key: DeduplicationKey, request: NewBullJob, id: string): void {
  const { ttlMs = 0, extends: restarts, keepsLast } = request.deduplication ?? {};
  if (ttlMs === 0 || restarts || keepsLast) takeKey(draft, request, id);
  else putKey(draft, { ...key, jobId: id, next: undefined });
}
